/** The settings of a name server. */
import * as z from 'zod';
import { proxyFromSetting } from './access-settings.ts';
import {
  filePath,
  isLocalAddress,
  logLevel,
  peerAddress,
  supervised,
  tlsProblems,
  tlsSettings,
} from './common-settings.ts';
import { type Problem, problem } from './problem.ts';
import { type ServerSettings, setting, type ValuesOf } from './setting.ts';

const table = {
  listen: setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress,
    standard: '127.0.0.1:9876',
    help: 'listen address for brokers and clients',
    more: 'Brokers and clients use it as their namesrv address. Name servers are stateless: run two or three, and restart them one at a time.',
    example: '0.0.0.0:9876',
  }),
  ...tlsSettings,
  'access-key-file': setting({
    form: 'text',
    value: 'file',
    schema: filePath,
    standard: null,
    standardText: 'none',
    help: 'accept registrations only from brokers that have this cluster key',
    more: 'Give the key to the brokers first. Route lookups stay open to all clients.',
    example: '/etc/mq-raft/access.key',
  }),
  'access-mode': setting({
    form: 'text',
    value: 'off',
    schema: z
      .literal('off', { error: 'can only be off; access-key-file restricts who registers' })
      .nullable(),
    standard: null,
    standardText: 'none',
    help: 'let any program that reaches this port register as a broker',
    more: 'A name server that listens beyond loopback needs this, `access-key-file`, or `tls-client-auth: nodes`. Use it only in a network that you trust: clients send their messages wherever the routes point.',
    example: 'off',
  }),
  'proxy-from': proxyFromSetting('this port'),
  'classic-relay': setting({
    form: 'switch',
    value: 'true|false',
    schema: z.boolean('must be true or false'),
    standard: true,
    help: 'give RocketMQ 4 producers a second broker name for retries',
    more: 'With `true`, sends survive a leader failure, but producers see each queue twice, and that of a fixed topic again for each further broker group. With `false` they see each queue once, and after a leader failure their sends fail until they refresh the route, by default within 30 s. Use the same value on all name servers.',
    example: 'false',
  }),
  'serve-only': setting({
    form: 'list',
    value: 'group=cluster,...',
    schema: z
      .array(z.string().regex(/^[\w@-]{1,64}=[\w.-]{1,64}$/, 'must be group-id=cluster-id'))
      .refine(
        (pairs) => new Set(pairs.map((pair) => pair.split('=')[0])).size === pairs.length,
        'must name each broker group once',
      ),
    standard: [],
    standardText: 'none: the cluster id that is served already',
    help: 'serve these broker groups only from these cluster ids',
    more: 'A restore or a recovery gives a broker group a new cluster id. This selects [which one is served](operations/backup.md#which-history-is-served). Use the same value on all name servers.',
    example: 'broker-a=payments-2',
  }),
  supervised,
  'log-level': logLevel,
} as const;

export type NamesrvTable = typeof table;
export type NamesrvValues = ValuesOf<NamesrvTable>;

/** Conflicts between settings. A name server opens no port to other machines by default (ADR-12). */
export function namesrvProblems(values: NamesrvValues): readonly Problem[] {
  const isGuarded = values['access-key-file'] !== null || values['tls-client-auth'] === 'nodes';
  if (isGuarded || values['access-mode'] !== null || isLocalAddress(values.listen))
    return tlsProblems(values);
  const what = `any program that reaches ${values.listen} could register as a broker`;
  const hint = 'give access-key-file, or in a network that you trust, access-mode off';
  return [problem('access-mode', what, hint)];
}

export const NAMESRV_SETTINGS: ServerSettings<NamesrvTable> = {
  program: 'mq-raft-namesrv',
  description: 'Route registry: tracks the leader of each broker group. Run two or three.',
  variablePrefix: 'MQ_RAFT_NAMESRV_',
  table,
};
