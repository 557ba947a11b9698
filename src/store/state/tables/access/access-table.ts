/**
 * Users with their rules, all in memory: each request asks for one. A user is a new object after every change, so that
 * what others have worked out about the old one is not found any more.
 */

import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import type { RowOf } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import type { Change } from '../values.ts';
import { accessRules, oldSecrets, users } from './access-forms.ts';

export type AccessRule = RowOf<typeof accessRules.keyColumns & typeof accessRules.valueColumns>;
export type OldSecret = RowOf<typeof oldSecrets.keyColumns & typeof oldSecrets.valueColumns>;
type UserRow = RowOf<typeof users.keyColumns & typeof users.valueColumns>;

export interface User extends UserRow {
  readonly rules: readonly AccessRule[];
  /** Replaced secrets, oldest first; some may have expired. Absent if there are none. */
  readonly oldSecrets?: readonly OldSecret[];
}

export interface AccessView {
  user(name: string): User | null;
  /** The users, sorted by name. */
  users(): readonly User[];
}

/** Selects the rules of one resource, or of all resources if the pattern is empty. */
export interface RuleChoice {
  readonly user: string;
  readonly resource: number;
  readonly pattern: string;
}

export class AccessTable implements AccessView {
  readonly #users: RowTable<typeof users.keyColumns, typeof users.valueColumns>;
  readonly #rules: RowTable<typeof accessRules.keyColumns, typeof accessRules.valueColumns>;
  readonly #oldSecrets: RowTable<typeof oldSecrets.keyColumns, typeof oldSecrets.valueColumns>;
  readonly #byName = new Map<string, User>();
  readonly #changes: Change[];

  constructor(overlay: Overlay, rows: RowWriter, changes: Change[]) {
    this.#changes = changes;
    this.#users = new RowTable(users, overlay, rows);
    this.#rules = new RowTable(accessRules, overlay, rows);
    this.#oldSecrets = new RowTable(oldSecrets, overlay, rows);
    for (const row of [...this.#users.rows()]) this.#keep(row);
  }

  user(name: string): User | null {
    return this.#byName.get(name) ?? null;
  }

  users(): readonly User[] {
    return [...this.#byName.values()].sort((a, b) => (a.user < b.user ? -1 : 1));
  }

  put(row: UserRow): void {
    this.#users.put(row);
    this.#keep(row);
  }

  /** Sets the secret. No old secret stays valid. */
  putSecret(user: User, sealedSecret: string): void {
    this.#oldSecrets.clear({ user: user.user });
    this.put({ ...user, sealedSecret });
  }

  /** The present secret becomes an old one, and expired secrets are removed. */
  rotateSecret(user: User, sealedSecret: string, atMs: number, validUntilMs: number): void {
    const { oldSecrets: before = [] } = user;
    for (const old of before) if (old.validUntilMs <= atMs) this.#oldSecrets.delete(old);
    const number = (before.at(-1)?.number ?? 0) + 1;
    this.#oldSecrets.put({
      user: user.user,
      number,
      sealedSecret: user.sealedSecret,
      validUntilMs,
    });
    this.put({ ...user, sealedSecret });
  }

  /** A secret that was replaced or revoked meanwhile does not come back. */
  resealSecret(user: User, before: string, after: string): void {
    for (const old of user.oldSecrets ?? [])
      if (old.sealedSecret === before) this.#oldSecrets.put({ ...old, sealedSecret: after });
    this.put({ ...user, sealedSecret: user.sealedSecret === before ? after : user.sealedSecret });
  }

  /** Deletes the user and its rules. @returns whether the user existed */
  delete(name: string): boolean {
    const user = this.user(name);
    if (user === null) return false;
    for (const rule of user.rules) this.#rules.delete(rule);
    this.#oldSecrets.clear({ user: name });
    this.#users.delete(user);
    this.#byName.delete(name);
    this.#changes.push({ kind: 'user', name });
    return true;
  }

  /** Adds the actions. @returns whether the user is there */
  putRule(rule: AccessRule): boolean {
    const user = this.user(rule.user);
    if (user === null) return false;
    const known = this.#rules.get(rule)?.actions ?? 0;
    this.#rules.put({ ...rule, actions: known | rule.actions });
    this.#keep(user);
    return true;
  }

  /** Takes the actions away; a rule without any is gone. @returns how many rules were changed */
  takeFromRules(choice: RuleChoice, actions: number): number {
    const user = this.user(choice.user);
    if (user === null) return 0;
    const chosen = user.rules.filter(
      (rule) => isChosen(rule, choice) && (rule.actions & actions) !== 0,
    );
    for (const rule of chosen) {
      const left = rule.actions & ~actions;
      if (left === 0) this.#rules.delete(rule);
      else this.#rules.put({ ...rule, actions: left });
    }
    this.#keep(user);
    return chosen.length;
  }

  #keep({ user, sealedSecret, isSuper, isEnabled, createdAtMs }: UserRow): void {
    const old = [...this.#oldSecrets.rows({ user })];
    this.#changes.push({ kind: 'user', name: user });
    this.#byName.set(user, {
      user,
      sealedSecret,
      isSuper,
      isEnabled,
      createdAtMs,
      rules: [...this.#rules.rows({ user })],
      ...(old.length > 0 && { oldSecrets: old }),
    });
  }
}

function isChosen({ resource, pattern }: AccessRule, choice: RuleChoice): boolean {
  return choice.pattern === '' || (resource === choice.resource && pattern === choice.pattern);
}
