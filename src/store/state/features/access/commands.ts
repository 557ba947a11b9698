/** Commands that change users and their rules. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineCommand } from '../define-command.ts';

const userPutFormat = commandFormat(
  'userPut',
  110,
  {
    user: field(1, text),
    /** Whether the user may do everything. */
    isSuper: field(2, flag),
    isEnabled: field(3, flag),
    atMs: field(4, u64),
  },
  { since: 2 },
);

export interface UserPutResult {
  readonly kind: 'userPut';
  readonly created: boolean;
}

export const userPut = defineCommand(userPutFormat, {
  summary: 'creates or updates a user; the secret is set separately',
  apply: ({ access }, { user, isSuper, isEnabled, atMs }): UserPutResult => {
    const before = access.user(user);
    const { sealedSecret = '', createdAtMs = atMs } = before ?? {};
    access.put({ user, sealedSecret, isSuper, isEnabled, createdAtMs });
    return { kind: 'userPut', created: before === null };
  },
  digest: (words, { created }) => words.u32(created ? 111 : 110),
});

const userSecretPutFormat = commandFormat(
  'userSecretPut',
  111,
  { user: field(1, text), sealedSecret: field(2, text) },
  { since: 2 },
);

/** `existed`: whether the user existed before. */
export interface UserChangedResult {
  readonly kind: 'userChanged';
  readonly existed: boolean;
}

export const userSecretPut = defineCommand(userSecretPutFormat, {
  summary: 'sets the encrypted secret of a user',
  apply: ({ access }, { user, sealedSecret }): UserChangedResult => {
    const before = access.user(user);
    if (before !== null) access.putSecret(before, sealedSecret);
    return { kind: 'userChanged', existed: before !== null };
  },
  digest: (words, { existed }) => words.u32(existed ? 113 : 112),
});

const userSecretRotateFormat = commandFormat(
  'userSecretRotate',
  115,
  {
    user: field(1, text),
    sealedSecret: field(2, text),
    atMs: field(3, u64),
    /** Until when the replaced secret stays valid. */
    validUntilMs: field(4, u64),
  },
  { since: 3 },
);

export const userSecretRotate = defineCommand(userSecretRotateFormat, {
  summary: 'sets the encrypted secret of a user, and keeps the one before valid for a time',
  apply: ({ access }, { user, sealedSecret, atMs, validUntilMs }): UserChangedResult => {
    const before = access.user(user);
    if (before !== null) access.rotateSecret(before, sealedSecret, atMs, validUntilMs);
    return { kind: 'userChanged', existed: before !== null };
  },
  digest: (words, { existed }) => words.u32(existed ? 113 : 112),
});

const userSecretResealFormat = commandFormat(
  'userSecretReseal',
  116,
  { user: field(1, text), before: field(2, text), after: field(3, text) },
  { since: LEVEL_OF.keyRotation },
);

export const userSecretReseal = defineCommand(userSecretResealFormat, {
  summary: 'replaces an encrypted secret with its form under another key, if the user still has it',
  apply: ({ access }, { user, before, after }): UserChangedResult => {
    const found = access.user(user);
    if (found !== null) access.resealSecret(found, before, after);
    return { kind: 'userChanged', existed: found !== null };
  },
  digest: (words, { existed }) => words.u32(existed ? 113 : 112),
});

const userDeleteFormat = commandFormat('userDelete', 112, { user: field(1, text) }, { since: 2 });

export interface UserDeletedResult {
  readonly kind: 'userDeleted';
  readonly existed: boolean;
}

export const userDelete = defineCommand(userDeleteFormat, {
  summary: 'removes a user and their rules',
  apply: ({ access }, { user }): UserDeletedResult => ({
    kind: 'userDeleted',
    existed: access.delete(user),
  }),
  digest: (words, { existed }) => words.u32(existed ? 115 : 114),
});

const ruleFields = {
  user: field(1, text),
  /** A number from RESOURCE_NUMBERS in protocol/security/access.ts. */
  resource: field(2, u32),
  /** A name, `prefix*` or `*`. */
  pattern: field(3, text),
  /** A set of ACTION_BITS. */
  actions: field(4, u32),
};

const accessRulePutFormat = commandFormat(
  'accessRulePut',
  113,
  {
    ...ruleFields,
    /** false: the actions are allowed. */
    isDenied: field(5, flag),
    /** Addresses and networks, separated by commas; empty means any source. */
    sources: field(6, text),
  },
  { since: 2 },
);

export const accessRulePut = defineCommand(accessRulePutFormat, {
  summary: 'adds actions to an allow or deny rule of a user',
  apply: ({ access }, { kind: _, ...rule }): UserChangedResult => ({
    kind: 'userChanged',
    existed: access.putRule(rule),
  }),
  digest: (words, { existed }) => words.u32(existed ? 117 : 116),
});

const accessRuleTakeFormat = commandFormat('accessRuleTake', 114, ruleFields, { since: 2 });

export interface RulesChangedResult {
  readonly kind: 'rulesChanged';
  readonly ruleCount: number;
}

export const accessRuleTake = defineCommand(accessRuleTakeFormat, {
  summary:
    'removes actions from the rules of a user for one resource, or for all if the pattern is empty',
  apply: ({ access }, { actions, ...choice }): RulesChangedResult => ({
    kind: 'rulesChanged',
    ruleCount: access.takeFromRules(choice, actions),
  }),
  digest: (words, { ruleCount }) => {
    words.u32(118);
    words.u32(ruleCount);
  },
});
