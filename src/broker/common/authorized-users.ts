/** Identifies the version of a user by which a request was authorized, so that the leader can tell when it is outdated. */
import { crc32 } from 'node:zlib';
import type { AuthorizedUser, CallContext } from './broker-api.ts';
import { markOfSecret } from './secret-seal.ts';
import type { AccessRule, User } from './views.ts';

const known = new WeakMap<User, Map<string, AuthorizedUser>>();

/**
 * Returns the same object for the same arguments.
 * @param sealedSecret the secret that the caller has proved; empty for a certificate
 */
export function authorizedUserOf(user: User, sealedSecret: string): AuthorizedUser {
  const bySecret = known.get(user) ?? new Map<string, AuthorizedUser>();
  const before = bySecret.get(sealedSecret);
  if (before !== undefined) return before;
  const rules = crc32(JSON.stringify([user.isSuper, user.rules.map(ruleText)]));
  const authorizedUser = { user: user.user, rules, secret: markOfSecret(sealedSecret) };
  known.set(user, bySecret.set(sealedSecret, authorizedUser));
  return authorizedUser;
}

/** The text is the same on every replica. */
export function userText({ user, sealedSecret, isSuper, isEnabled, rules, oldSecrets = [] }: User) {
  const old = oldSecrets.map((each) => [each.sealedSecret, each.validUntilMs]);
  return JSON.stringify([user, sealedSecret, isSuper, isEnabled, rules.map(ruleText), old]);
}

/** Whether `after` certainly allows all that `before` does. */
export function keepsRights(before: User, after: User): boolean {
  if (after.isSuper || before.isSuper) return after.isSuper;
  const allows = before.rules.filter(({ isDenied }) => !isDenied);
  const denials = after.rules.filter(({ isDenied }) => isDenied);
  return areCovered(allows, after.rules) && areCovered(denials, before.rules);
}

function areCovered(rules: readonly AccessRule[], by: readonly AccessRule[]): boolean {
  const scopeOf = (rule: AccessRule) => ruleText({ ...rule, actions: 0 });
  const actions = new Map(by.map((rule) => [scopeOf(rule), rule.actions]));
  return rules.every((rule) => (rule.actions & ~(actions.get(scopeOf(rule)) ?? 0)) === 0);
}

function ruleText({ resource, pattern, isDenied, sources, actions }: AccessRule): string {
  return JSON.stringify([resource, pattern, isDenied, sources, actions]);
}

/** The users of a call that is made for several callers; undefined if no caller needed authorization. */
export function distinctAuthorizedUsers(
  contexts: readonly Pick<CallContext, 'authorizedUsers'>[],
): readonly AuthorizedUser[] | undefined {
  let distinct: Map<string, AuthorizedUser> | undefined;
  let last: AuthorizedUser | undefined;
  for (const { authorizedUsers } of contexts) {
    for (const each of authorizedUsers ?? []) {
      if (each === last) continue;
      last = each;
      distinct ??= new Map();
      distinct.set(`${each.rules} ${each.secret} ${each.user}`, each);
    }
  }
  return distinct && [...distinct.values()];
}
