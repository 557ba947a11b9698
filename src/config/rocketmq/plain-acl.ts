/**
 * Turns the accounts of RocketMQ's `plain_acl.yml` (ACL 1.0) into users and rules. No user gets a permission that the
 * file does not give, and whatever is not understood refuses the whole file.
 */

import * as z from 'zod';
import { TRACE_TOPIC } from '../../protocol/reserved-topics.ts';
import { ACTIONS, type Action, type ResourceKind } from '../../protocol/security/access.ts';
import { nearestWord } from '../nearest-word.ts';
import { lineProblemText, parseYaml } from '../yaml-file.ts';

export interface ImportedRule {
  readonly effect: 'allow' | 'deny';
  readonly resource: ResourceKind;
  readonly pattern: string;
  readonly actions: readonly Action[];
}

export interface ImportedUser {
  readonly name: string;
  readonly secret: string;
  readonly isSuper: boolean;
  readonly rules: readonly ImportedRule[];
}

export type ImportedAcl =
  | {
      readonly kind: 'users';
      readonly users: readonly ImportedUser[];
      /** What will work differently. */
      readonly notes: readonly string[];
    }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

/** The broker's minimum. RocketMQ also accepts seven characters. */
const SECRET_LENGTH_MIN = 8;
const MESSAGING: readonly Action[] = ['pub', 'sub'];
const ADMINISTRATION = ACTIONS.filter((action) => !MESSAGING.includes(action));

/** RocketMQ's Permission#parsePermFromString takes any other word for DENY. */
const PERMISSIONS: ReadonlyMap<string, readonly Action[]> = new Map([
  ['DENY', []],
  ['PUB', ['pub']],
  ['SUB', ['sub']],
  ['PUB|SUB', MESSAGING],
  ['SUB|PUB', MESSAGING],
]);

function optional<Schema extends z.ZodType>(schema: Schema) {
  const isEmpty = (value: unknown) => value === null || ['', '~', 'null'].includes(value as string);
  return z.preprocess((value) => (isEmpty(value) ? undefined : value), schema.optional());
}

function mapOf<Shape extends z.ZodRawShape>(shape: Shape) {
  const unknownKey = (key: string): string => {
    const near = nearestWord(key, Object.keys(shape));
    return `unknown key '${key}'${near === null ? '' : `: did you mean ${near}?`}`;
  };
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === 'unrecognized_keys' ? issue.keys.map(unknownKey).join('; ') : 'must be a map',
  });
}

const text = z.string({
  error: ({ input }) => (input === undefined ? 'is missing' : 'must be a single value'),
});

const permission = text.transform((word, context) => {
  const actions = PERMISSIONS.get(word.trim());
  if (actions !== undefined) return actions;
  context.addIssue(`'${word}' is not DENY, PUB, SUB or PUB|SUB; RocketMQ treats it as DENY`);
  return z.NEVER;
});

const entries = z.array(
  z
    .string('must be NAME=PERMISSION')
    .regex(/^[^=]+=[^=]+$/, 'must be NAME=PERMISSION')
    .transform((entry) => entry.split('=').map((part) => part.trim()))
    .pipe(z.tuple([text, permission])),
  'must be a list',
);

const account = mapOf({
  accessKey: text.regex(/^[\w.@-]{1,64}$/, 'must be 1 to 64 of A-Z a-z 0-9 _ - . @'),
  secretKey: text
    .min(1, 'is empty')
    .refine((secret) => secret === secret.trim(), 'begins or ends with a space')
    .refine((secret) => !secret.includes('\ufffd'), 'is not UTF-8 text'),
  whiteRemoteAddress: optional(text),
  admin: optional(z.stringbool({ error: 'must be true or false' })),
  defaultTopicPerm: optional(permission),
  defaultGroupPerm: optional(permission),
  topicPerms: optional(entries),
  groupPerms: optional(entries),
});

type Account = z.output<typeof account>;

const file = mapOf({
  globalWhiteRemoteAddresses: optional(z.array(text, 'must be a list')),
  accounts: optional(z.array(account, 'must be a list')),
  // RocketMQ writes this key when `mqadmin` changes the file.
  dataVersion: z.unknown().optional(),
});

export function isPlainAcl(source: string): boolean {
  return /^[\s{]*["']?(accounts|globalWhiteRemoteAddresses)["']?\s*[:\uff1a]/m.test(source);
}

export function importPlainAcl(source: string): ImportedAcl {
  const { value, errors, suspects } = parseYaml(source, 'failsafe');
  const refused = (problems: readonly string[]): ImportedAcl => ({
    kind: 'refused',
    problems: [...suspects.map(lineProblemText), ...problems],
  });
  if (errors.length > 0) return refused(errors.map(lineProblemText));
  const parsed = file.safeParse(value);
  if (!parsed.success)
    return refused(parsed.error.issues.map(({ path, message }) => `${placeOf(path)}: ${message}`));
  const { accounts = [], globalWhiteRemoteAddresses: trusted = [] } = parsed.data;
  if (accounts.length === 0) return refused(['it has no accounts']);
  const names = accounts.map(({ accessKey }) => accessKey);
  const twice = new Set(names.filter((name, i) => names.indexOf(name) !== i));
  if (twice.size > 0)
    return refused([...twice].map((name) => `the account ${name} is listed twice`));
  const notes = trusted.length === 0 ? [] : [whitelistNote(trusted.join(', '))];
  const users = accounts.map((each) =>
    userOf(each, (note) => notes.push(`${each.accessKey}: ${note}`)),
  );
  if (users.some(({ isSuper }) => !isSuper))
    notes.push(`clients that send message traces now need pub on the topic ${TRACE_TOPIC}`);
  return { kind: 'users', users, notes };
}

/** Formats a path such as `accounts > item 2 > topicPerms > item 1`. */
function placeOf(path: readonly PropertyKey[]): string {
  const parts = path.slice(0, 4).map((key) => (typeof key === 'number' ? `item ${key + 1}` : key));
  return parts.map(String).join(' > ') || 'the file';
}

function whitelistNote(addresses: string): string {
  return `the whitelist ${addresses} is left out: clients there now need a secret and rules like all others`;
}

function userOf(account: Account, note: (text: string) => void): ImportedUser {
  const { accessKey: name, secretKey: secret, admin = false, whiteRemoteAddress } = account;
  const { topicPerms = [], groupPerms = [] } = account;
  if (whiteRemoteAddress !== undefined) note(whitelistNote(whiteRemoteAddress));
  if (secret.length < SECRET_LENGTH_MIN)
    note(
      `the secret has fewer than ${SECRET_LENGTH_MIN} characters: change it before you apply the file`,
    );
  // RocketMQ's PlainPermissionManager#checkPerm holds an administrator to its lists if it has any.
  if (admin && topicPerms.length + groupPerms.length === 0)
    return { name, secret, isSuper: true, rules: [] };
  if (admin)
    note(
      'it has lists of permissions, so it may manage topics and consumer groups but is not a super user',
    );
  const rules = [
    ...rulesOf('topic', account.defaultTopicPerm ?? [], topicPerms, note),
    ...rulesOf('group', account.defaultGroupPerm ?? [], groupPerms, note),
    ...(admin ? ADMINISTRATOR_RULES : []),
  ];
  return { name, secret, isSuper: false, rules };
}

const ADMINISTRATOR_RULES: readonly ImportedRule[] = [
  { effect: 'allow', resource: 'topic', pattern: '*', actions: ADMINISTRATION },
  { effect: 'allow', resource: 'group', pattern: '*', actions: ADMINISTRATION },
  { effect: 'allow', resource: 'cluster', pattern: '*', actions: ['get', 'list'] },
];

/**
 * A RocketMQ entry replaces the default permission, while a rule here covers only its own actions, so the others must
 * be denied.
 */
function rulesOf(
  resource: 'topic' | 'group',
  standard: readonly Action[],
  named: readonly (readonly [string, readonly Action[]])[],
  note: (text: string) => void,
): readonly ImportedRule[] {
  const relevant: readonly Action[] = resource === 'topic' ? MESSAGING : ['sub'];
  const rule = (effect: ImportedRule['effect'], pattern: string, given: readonly Action[]) => {
    const actions = relevant.filter((action) => given.includes(action));
    return actions.length === 0 ? [] : [{ effect, resource, pattern, actions }];
  };
  const byName = new Map(named);
  if (byName.size < named.length)
    note(`a ${resource} is listed twice: as in RocketMQ, the last one applies`);
  const own = [...byName].flatMap(([name, allowed]) => {
    if (!/^[%|\w-]{1,127}$/.test(name)) {
      note(`'${name}' is left out: no ${resource} has such a name, and RocketMQ has no patterns`);
      return [];
    }
    if (resource === 'topic' && /^%(DLQ|RETRY)%/.test(name)) {
      note(`${name} is left out: here the permission on the consumer group covers this topic`);
      return [];
    }
    const denied =
      allowed.length === 0 ? relevant : standard.filter((each) => !allowed.includes(each));
    return [...rule('allow', name, allowed), ...rule('deny', name, denied)];
  });
  return [...rule('allow', '*', standard), ...own];
}
