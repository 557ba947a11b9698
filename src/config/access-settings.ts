/** Access control settings of a broker. */

import * as z from 'zod';
import { ACCESS_MODES } from '../protocol/requests/access.ts';
import {
  ipOf,
  isInAnyRange,
  isLoopback,
  parseAddressRange,
} from '../protocol/security/address-range.ts';
import { type Problem, problem } from './problem.ts';
import { flagOf, setting, type ValuesOf } from './setting.ts';

/** Equals the time for which a node serves reads without a leader. */
const CATALOGUE_SILENCE_SECONDS_DEFAULT = 300;

/** Where the configurations that we write expect the cluster key. */
export const ACCESS_KEY_FILE = '/etc/mq-raft/access.key';

/** The word in `admin-from` that stands for the machines of the cluster's brokers. */
export const BROKERS = 'brokers';

/** Explains the modes in a refusal or a note. */
export const ACCESS_CHOICES =
  'enforce: every caller needs credentials. ' +
  'local-admin: anybody may send and consume, but administration from other machines needs a user. ' +
  'Both need access-key-file. ' +
  'off: only for a network that you trust, because nothing stops a program that poses as a broker.';

export function isAdminSource(text: string): boolean {
  return text === BROKERS || parseAddressRange(text) !== null;
}

export function proxyFromSetting(ports: string) {
  return setting({
    form: 'list',
    value: 'network,...',
    schema: z.array(
      z
        .string()
        .refine(
          (text) => parseAddressRange(text) !== null,
          'must be an IP address or a network, such as 10.0.0.7 or 10.0.0.0/8',
        ),
    ),
    standard: [],
    standardText: 'none',
    help: `load balancers that send the PROXY protocol to ${ports}`,
    more: 'Every connection from these addresses must begin with a header of version 1 or 2, and counts as coming from the address in it. List [only the load balancers](access.md#behind-a-load-balancer): they can claim any address.',
    example: '10.9.0.4,10.9.0.5',
  });
}

export const accessSettings = {
  'access-mode': setting({
    form: 'text',
    value: ACCESS_MODES.join('|'),
    schema: z.enum(ACCESS_MODES, { error: `must be one of ${ACCESS_MODES.join(', ')}` }),
    standard: 'off',
    standardText:
      'off on loopback. A broker that listens beyond it needs one, unless its broker group requires one',
    help: 'whether callers are authenticated and limited to their permissions',
    more: 'off: no credentials are needed, so the network must be trusted. observe: the same, and `mq-raft acl report` lists what enforce would refuse. enforce: every request needs an identity and a permission. local-admin: messaging is open, and administration from other machines needs a user. docs/access.md describes how to switch without an outage.',
    example: 'enforce',
  }),
  'access-key-file': setting({
    form: 'text',
    value: 'file',
    schema: z.string().min(1, 'must be a path').nullable(),
    standard: null,
    standardText: 'none',
    help: 'cluster key, which authenticates nodes and encrypts user secrets',
    more: 'Use the same key on all nodes: at least 32 characters, for example from `openssl rand -hex 32`. It grants full access. Keep it outside the data directory, back it up, and change it only with `mq-raft key rotate`.',
    example: ACCESS_KEY_FILE,
  }),
  'oidc-secret-file': setting({
    form: 'text',
    value: 'file',
    schema: z.string().min(1, 'must be a path').nullable(),
    standard: null,
    standardText: 'none',
    help: 'client secret with which the page signs people in',
    more: 'Only for an [identity provider](access.md#people) that demands one. A changed file counts from the next sign-in.',
    example: '/etc/mq-raft/oidc.secret',
  }),
  'require-security': setting({
    form: 'switch',
    value: 'true|false',
    schema: z.boolean('must be true or false'),
    standard: false,
    help: "require this node's access and TLS modes of its whole broker group",
    more: 'Applies only if the broker group has never had a requirement. It covers access-mode, tls-mode and tls-client-auth, and no node can be less strict afterwards. `mq-raft cluster require` shows and changes it.',
    example: 'true',
  }),
  'catalogue-silence-seconds': setting({
    form: 'number',
    value: 'seconds',
    schema: z.number('must be a number of seconds').min(0, 'must not be negative'),
    standard: CATALOGUE_SILENCE_SECONDS_DEFAULT,
    help: 'with access-mode enforce, how long users are served while the catalogue is unreachable; 0 for no limit',
    more: 'During that time the broker group does not learn of revoked permissions. Values below 10 count as 10.',
    example: '3600',
  }),
  'admin-from': setting({
    form: 'list',
    value: 'network,...',
    schema: z.array(
      z
        .string()
        .refine(
          isAdminSource,
          'must be "brokers", an IP address or a network, such as 10.0.0.7 or 10.0.0.0/8',
        ),
    ),
    standard: [],
    standardText:
      "this machine; with access-mode off or observe, also the brokers' machines on the raft port",
    help: 'networks that may administer this node without credentials',
    more: 'Networks apply to every port, and this machine is always included. The word `brokers` admits the machines of all brokers of the cluster on the raft port. A list without that word also restricts replication, so it must cover all brokers unless access-key-file is set. Ignored by access-mode enforce.',
    example: 'brokers,10.9.0.7',
  }),
  'proxy-from': proxyFromSetting('the grpc and remoting ports'),
} as const;

export type AccessValues = ValuesOf<typeof accessSettings>;

interface Members {
  readonly members: readonly { readonly raftAddress: string }[];
}

export function accessProblems(values: AccessValues & Members): readonly Problem[] {
  const { 'access-mode': mode, 'access-key-file': keyFile } = values;
  if (mode === 'off' || keyFile !== null) return adminFromProblems(values);
  const hint = `give ${flagOf('access-key-file')}`;
  return [problem('access-key-file', `access-mode ${mode} requires the cluster key`, hint)];
}

/** Without a cluster key, nodes know each other only by address: leaving one out would cut it off. */
function adminFromProblems(values: AccessValues & Members): readonly Problem[] {
  if (values['admin-from'].includes(BROKERS)) return [];
  const memberHosts = values.members.map(({ raftAddress }) => raftAddress.replace(/:\d+$/, ''));
  const networks = values['admin-from'].flatMap((text) => parseAddressRange(text) ?? []);
  if (networks.length === 0 || values['access-key-file'] !== null) return [];
  const excluded = memberHosts.filter(
    (host) => ipOf(host) !== null && !isLoopback(host) && !isInAnyRange(host, networks),
  );
  if (excluded.length === 0) return [];
  const what = `it excludes the members at ${excluded.join(', ')}, which could not replicate`;
  return [
    problem('admin-from', what, `add them or "${BROKERS}", or give ${flagOf('access-key-file')}`),
  ];
}
