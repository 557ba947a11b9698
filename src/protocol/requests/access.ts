/** Who may do what: users, their rules, and what was refused. */
import { LEVEL_OF } from '../level-of.ts';
import { ACTIONS, onCluster, RESOURCE_KINDS } from '../security/access.ts';
import { field, flag, list, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';
import { type AnswerOf, answer, defineRequest, type RequestOf } from './define-request.ts';
import { existedInAny, keepFirst, mergeByName } from './route-by.ts';

const rule = {
  resource: field(1, word(RESOURCE_KINDS)),
  /** A name, `prefix*` or `*`. */
  pattern: field(2, text),
  actions: field(3, listOf(word(ACTIONS))),
  /** If false, the actions are allowed. */
  isDenied: field(4, flag),
  /** Addresses and networks; empty: from everywhere. */
  sources: field(5, listOf(text)),
};

const user = {
  user: field(1, text),
  isSuper: field(2, flag),
  isEnabled: field(3, flag),
  createdAtMs: field(4, u64),
  rules: field(5, list(rule)),
  /** The expiry of the last old secret that a rotation has kept; absent if none is valid. */
  oldSecretUntilMs: field(6, optional(u64)),
};

const described = answer('user', 31, { user: field(1, message(user)) });

/** Omitted fields keep their values. A new user needs a secret. */
export const userChange = defineRequest('userChange', 31, {
  since: 2,
  needs: 'operator',
  fields: {
    user: field(1, text),
    mayCreate: field(2, flag),
    secret: field(3, optional(text)),
    isSuper: field(4, optional(flag)),
    isEnabled: field(5, optional(flag)),
    /** Only validates. The answer has the user unchanged. */
    isDryRun: field(6, optional(flag)),
    /** How long the replaced secret stays valid. 0, even without a new secret, revokes all old ones. */
    keepOldMs: field(7, optional(u64), { since: 3 }),
  },
  answer: described,
  routeBy: 'everyGroup',
  merge: keepFirst,
  catalogueItems: ({ user }) => [['user', user]],
});

export const userDelete = defineRequest('userDelete', 32, {
  since: 2,
  needs: 'operator',
  fields: { user: field(1, text) },
  answer: answer('userDeleted', 32, { existed: field(1, flag) }),
  routeBy: 'everyGroup',
  merge: existedInAny,
  catalogueItems: ({ user }) => [['user', user]],
});

/** Issues a token without storing anything: see access-token.ts. */
export const userToken = defineRequest('userToken', 78, {
  since: 2,
  needs: 'operator',
  fields: { user: field(1, text), validForMs: field(2, u64) },
  answer: answer('userToken', 78, { token: field(1, text), expiresAtMs: field(2, u64) }),
  routeBy: 'askedGroup',
});

/** Where people sign in. */
export const signInProvider = defineRequest('signInProvider', 2098, {
  since: LEVEL_OF.signIn,
  answeredBy: 'askedNode',
  needs: 'anybody',
  fields: {},
  answer: answer('signInProvider', 2098, {
    issuer: field(1, text),
    /** The client of the device flow. */
    clientId: field(2, text),
    claim: field(3, text),
    /** Public: the setting `oidc-device-client-secret`. */
    clientSecret: field(4, optional(text)),
  }),
  routeBy: 'askedGroup',
});

/** Exchanges an ID token of the provider for a token that names the person. */
export const signIn = defineRequest('signIn', 2099, {
  since: LEVEL_OF.signIn,
  answeredBy: 'askedNode',
  needs: 'anybody',
  fields: {
    idToken: field(1, text),
    /** The caller's address, for the audit trail. The asked node sets it. */
    from: field(2, optional(text)),
  },
  answer: answer('signedIn', 2099, {
    token: field(1, text),
    expiresAtMs: field(2, u64),
    person: field(3, text),
    user: field(4, text),
  }),
  routeBy: 'askedGroup',
});

export const userList = defineRequest('userList', 33, {
  since: 2,
  needs: 'operator',
  fields: {},
  answer: answer('users', 33, { users: field(1, list(user)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...a,
    users: mergeByName([...a.users, ...b.users], ({ user }) => user, keepFirst),
  }),
});

export const accessPut = defineRequest('accessPut', 34, {
  since: 2,
  needs: 'operator',
  fields: {
    user: field(1, text),
    rules: field(2, list(rule)),
    /** Replaces the user's rules for the same resources. If false, the actions are added to them. */
    isReplaced: field(3, flag),
    /** Only validates. The answer has the user unchanged. */
    isDryRun: field(4, optional(flag)),
  },
  answer: described,
  routeBy: 'everyGroup',
  merge: keepFirst,
  catalogueItems: ({ user }) => [['user', user]],
});

/** Removes actions from a user's rules for a resource. A rule with no actions left is deleted. */
export const accessTake = defineRequest('accessTake', 35, {
  since: 2,
  needs: 'operator',
  fields: {
    user: field(1, text),
    /** null: every resource. */
    resource: field(2, orNull(word(RESOURCE_KINDS))),
    pattern: field(3, text),
    actions: field(4, listOf(word(ACTIONS))),
    /** Only validates. The answer has the user unchanged. */
    isDryRun: field(5, optional(flag)),
  },
  answer: described,
  routeBy: 'everyGroup',
  merge: keepFirst,
  catalogueItems: ({ user }) => [['user', user]],
});

/** `superUser`: rules do not apply. `noRule`: none matches. `noUser`: the user is unknown or disabled. */
const REASONS = ['rule', 'superUser', 'noRule', 'noUser'] as const;

/** Whether a user may do something, and by which rule. */
export const accessExplain = defineRequest('accessExplain', 36, {
  since: 2,
  needs: 'operator',
  fields: {
    user: field(1, text),
    resource: field(2, word(RESOURCE_KINDS)),
    name: field(3, text),
    action: field(4, word(ACTIONS)),
    /** Address without a port; empty: any. */
    from: field(5, text),
  },
  answer: answer('explained', 36, {
    isAllowed: field(1, flag),
    why: field(2, word(REASONS)),
    rule: field(3, orNull(message(rule))),
  }),
  routeBy: 'askedGroup',
});

const refusal = {
  /** Empty: the request was not signed. */
  user: field(1, text),
  from: field(2, text),
  /** The name of the request or page. */
  request: field(3, text),
  /** The reason for the refusal. */
  sentence: field(4, text),
  count: field(5, u64),
  lastAtMs: field(6, u64),
};

const oldSecretUse = { user: field(1, text), from: field(2, text), lastAtMs: field(3, u64) };

/** `local-admin`: messaging is open to all; administration needs credentials, or must come from this machine. */
export const ACCESS_MODES = ['off', 'observe', 'enforce', 'local-admin'] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

/** The requests that the asked node has refused since its start, or would have refused. */
export const accessReport = defineRequest('accessReport', 37, {
  since: 2,
  answeredBy: 'askedNode',
  needs: [onCluster('get')],
  fields: {},
  answer: answer('accessReported', 37, {
    mode: field(1, word(ACCESS_MODES)),
    /** Newest first. */
    refusals: field(2, list(refusal)),
    /** Uses of old secrets that are still valid, newest first. */
    oldSecretUses: field(3, list(oldSecretUse)),
  }),
  routeBy: 'askedGroup',
});

/** What depends on which cluster key at the asked node. */
export const keyReport = defineRequest('keyReport', 2030, {
  since: LEVEL_OF.keyRotation,
  answeredBy: 'askedNode',
  needs: [onCluster('get')],
  fields: {},
  answer: answer('keysReported', 2030, {
    /** The first is in use. Each has the number of valid secrets that it opens. */
    keys: field(1, list({ id: field(1, text), secretCount: field(2, u32) })),
    /** Valid secrets that none of them opens. */
    unopenedCount: field(2, u32),
    /** The keys with which archivers have reported lately; empty text for other credentials. */
    archiverKeyIds: field(3, listOf(text)),
  }),
  routeBy: 'askedGroup',
});

/** Encrypts with the leader's key in use all secrets that its other key, or the given one, opens. */
export const secretsReseal = defineRequest('secretsReseal', 2031, {
  since: LEVEL_OF.keyRotation,
  needs: 'operator',
  fields: {
    /** The leader refuses if it uses another key. */
    keyId: field(1, text),
    /** For the secrets of an old backup, in hex digits; else empty. No key in use ever travels. */
    retiredSealKey: field(2, text),
  },
  answer: answer('secretsResealed', 2031, { count: field(1, u32) }),
  routeBy: 'askedGroup',
});

export type KeyReport = AnswerOf<typeof keyReport>;
export type SecretsResealRequest = RequestOf<typeof secretsReseal>;
export type AccessRuleDescription = ValueOf<typeof rule>;
export type UserDescription = ValueOf<typeof user>;
export type UserChangeRequest = RequestOf<typeof userChange>;
export type AccessPutRequest = RequestOf<typeof accessPut>;
export type AccessTakeRequest = RequestOf<typeof accessTake>;
export type AccessExplainRequest = RequestOf<typeof accessExplain>;
export type OldSecretUse = ValueOf<typeof oldSecretUse>;
export type AccessRefusal = ValueOf<typeof refusal>;
