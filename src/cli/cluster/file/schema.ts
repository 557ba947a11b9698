/** The keys of a cluster file, and the form of each value by itself. */
import * as z from 'zod';
import { PORT_MAX } from '../../../base/port.ts';
import { isNone, parseNumber, parsePeriod, parseSwitch } from '../../../base/quantities.ts';
import { settingValueOf } from '../../../config/cluster-settings.ts';
import { entriesOf, fieldsOf, listOf, optional, scalar } from '../../../config/yaml-schema.ts';
import {
  declarationOf,
  OBSOLETE_SETTING,
  SETTING_KEYS,
  type SettingKey,
  valueProblem,
} from '../../../protocol/cluster-settings.ts';
import { FAILURE_DOMAINS, SITE_KINDS } from '../../../protocol/requests/sites.ts';
import { ipOf } from '../../../protocol/security/address-range.ts';
import { KEY_GENERATION_MAX } from '../../../protocol/security/key-file.ts';
import { mapTopicSettings } from '../../../protocol/topic-settings.ts';
import { durationValue } from '../../definitions/model.ts';
import { isDataDir } from '../../production/bootstrap.ts';

export const WORD = /^[\w-]{1,64}$/;
export const WORD_RULE = '1 to 64 of A-Z a-z 0-9 _ -';
export const DATA_DIR_RULE =
  'an absolute path of A-Z a-z 0-9 _ . - outside of home and temporary directories';
/** Omits `name-servers`, for which the file has a key of its own. */
export const FILE_SETTING_KEYS = SETTING_KEYS.filter((key) => key !== 'name-servers');

/** @returns host and port, where the port may be empty */
export function splitAddress(text: string): readonly [string, string] | undefined {
  const isIPv6 = (ip: string) => ip.includes(':') && !ip.startsWith('[') && ipOf(ip) !== null;
  const [, host = '', port = ''] =
    /^(\[.*\]|[^:]*)(?::(\d{1,5}))?$/.exec(isIPv6(text) ? `[${text}]` : text) ?? [];
  const isHost = host.startsWith('[') ? isIPv6(host.slice(1, -1)) : /^\w[\w.-]{0,252}$/.test(host);
  const isPort = port === '' || (Number(port) >= 1 && Number(port) <= PORT_MAX);
  return isHost && isPort ? [host, port] : undefined;
}

export function numberUpTo(max: number, text: unknown): number | undefined {
  const count = (typeof text === 'string' ? parseNumber(text) : null) ?? 0;
  return count >= 1 && count <= max ? count : undefined;
}

const matching = (wanted: string, pattern: RegExp) =>
  scalar(wanted, (text) => pattern.exec(text)?.[0]);
const oneOf = <const Word extends string>(words: readonly Word[]) =>
  optional(scalar(words.join(' or '), (text) => words.find((each) => each === text)));
const word = matching(WORD_RULE, WORD);
const machine = scalar('a machine, as host or host:port', splitAddress);

const sites = fieldsOf({
  survives: oneOf([...FAILURE_DOMAINS, 'off']),
  'leader-zones': optional(listOf(word)),
  'commit-in-two': oneOf([...SITE_KINDS, 'off']),
  'standby-lag-max': optional(
    scalar('a number of messages, or off', (text) =>
      isNone(text) ? 0 : parseNumber(text) || undefined,
    ),
  ),
});

const group = fieldsOf({
  voters: entriesOf('n1: 10.0.0.1', machine),
  // Its range depends on the ports of the nodes.
  count: optional(z.unknown()),
  standbys: entriesOf('s1: 10.1.0.1', machine),
  sites,
  'shared-name': optional(matching('a host name without a port', /^[a-z0-9][a-z0-9.-]{0,252}$/i)),
});

function setting(key: SettingKey) {
  const example = `for example ${declarationOf(key).example}`;
  return scalar(`one value, ${example}`, String).transform((text = '', context) => {
    const value = settingValueOf(key, text);
    const problem = valueProblem(key, value);
    if (problem !== null) context.addIssue(`${problem}, ${example}`);
    return String(value);
  });
}

const topic = fieldsOf(
  mapTopicSettings('option', {
    duration: ({ minMs, maxMs }) =>
      scalar(
        `a duration from ${durationValue(minMs)} to ${durationValue(maxMs)}, or off`,
        (text) => {
          const ms = parsePeriod(text);
          return ms === 0 || (ms !== null && ms >= minMs && ms <= maxMs) ? ms : undefined;
        },
      ).optional(),
    switch: () => scalar('true or false', (text) => parseSwitch(text) ?? undefined).optional(),
  }),
  { example: 'once: 7d', kind: 'a topic setting of this file' },
);

export const CLUSTER_SCHEMA = fieldsOf({
  cluster: matching(`a name of ${WORD_RULE}`, WORD),
  'data-dir': optional(scalar(DATA_DIR_RULE, (path) => (isDataDir(path) ? path : undefined))),
  machines: entriesOf(
    '10.0.0.1: { region: east, zone: east-1 }',
    fieldsOf({ region: optional(word), zone: optional(word) }),
  ),
  'name-servers': listOf(machine),
  'broker-groups': entriesOf('broker-a: { count: 4, voters: ... }', group),
  sites,
  settings: fieldsOf(
    Object.fromEntries<z.ZodType<string | undefined>>([
      ...FILE_SETTING_KEYS.map((key) => [key, setting(key).optional()] as const),
      [OBSOLETE_SETTING.key, optional(matching('store or drop', /^(store|drop)$/))],
    ]),
    { example: 'retention-hours: 168', kind: 'a setting of the cluster' },
  ),
  topics: entriesOf('payments: { once: 7d }', topic),
  archiver: optional(scalar('a machine', splitAddress)),
  'key-generation': optional(
    scalar(`a number from 1 to ${KEY_GENERATION_MAX}`, (text) =>
      numberUpTo(KEY_GENERATION_MAX, text),
    ),
  ),
});

export type Written = z.output<typeof CLUSTER_SCHEMA>;
export type WrittenGroup = z.output<typeof group>;
