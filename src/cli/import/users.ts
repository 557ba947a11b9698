/** Converts the users of RocketMQ 5 (ACL 2.0), which each of its brokers stores separately. */
import { isDeepStrictEqual } from 'node:util';
import type { Json } from '../../client/rocketmq/java-json.ts';
import type { SourceAccess } from '../../client/rocketmq/source-cluster.ts';
import { normalizedRules } from '../definitions/model.ts';
import { secretProblem } from '../invocation/text-input.ts';
import { importRules, wordOf } from './rules.ts';
import type { ImportedUsers, UserWithSecret } from './users-file.ts';

/** The broker's bounds. */
const SECRET_LENGTH = { min: 8, max: 256 } as const;

interface Outcome {
  /** null if the user is left out. */
  readonly user: UserWithSecret | null;
  readonly notes: readonly string[];
}

export function importUsers(
  brokers: readonly SourceAccess[],
  clusterNames: readonly string[],
): ImportedUsers {
  const byBroker = brokers.map(({ users, acls }) => {
    const bySubject = new Map(acls.map((acl) => [acl['subject'], acl]));
    const outcomes = users.map((info) => {
      const name = typeof info['username'] === 'string' ? info['username'] : '';
      return [name, userOf(name, info, bySubject.get(`User:${name}`), clusterNames)] as const;
    });
    return new Map(outcomes);
  });
  const names = [...new Set(byBroker.flatMap((users) => [...users.keys()]))].sort();
  const outcomes = names.map((name): Outcome => {
    const all = byBroker.map((users) => users.get(name));
    // A user has one secret and one rule list here, so merging different ones would grant more than some broker does.
    const at = all.findIndex((each) => !isDeepStrictEqual(each?.user, all[0]?.user));
    const { user, notes } =
      at < 0
        ? { user: all[0]?.user ?? null, notes: all.flatMap((each) => each?.notes ?? []) }
        : leftOut(`it is not the same on ${brokers[0]?.broker} and ${brokers[at]?.broker}`);
    return { user, notes: [...new Set(notes)].map((note) => `user ${name}: ${note}`) };
  });
  return {
    users: outcomes.flatMap(({ user }) => user ?? []),
    notes: outcomes.flatMap(({ notes }) => notes),
  };
}

function leftOut(why: string): Outcome {
  return { user: null, notes: [`left out, ${why}`] };
}

function userOf(
  name: string,
  { password: secret, userType, userStatus }: Json,
  acl: Json | undefined,
  clusterNames: readonly string[],
): Outcome {
  if (!/^[\w.@-]{1,64}$/.test(name))
    return leftOut('a name must be 1 to 64 letters, digits or _ - . @');
  if (typeof secret !== 'string') return leftOut('the broker does not reveal its secret');
  const { min, max } = SECRET_LENGTH;
  if (secret.length < min || secret.length > max)
    return leftOut(`its secret must have ${min} to ${max} characters`);
  // Secret files are trimmed when they are read.
  const problem =
    secret === secret.trim() ? secretProblem(secret) : 'has leading or trailing whitespace';
  if (problem !== null) return leftOut(`its secret ${problem}`);
  const type = wordOf(userType ?? 'normal', ['normal', 'super']);
  if (type === null) return leftOut(`its type ${JSON.stringify(userType)} is unknown`);
  const status = wordOf(userStatus ?? 'enable', ['enable', 'disable']);
  if (status === null) return leftOut(`its status ${JSON.stringify(userStatus)} is unknown`);
  const { rules, notes } = importRules(acl?.['policies'] ?? [], clusterNames);
  const settings = { super: type === 'super', enabled: status === 'enable' };
  return { user: { name, secret, ...settings, rules: normalizedRules(rules) }, notes };
}
