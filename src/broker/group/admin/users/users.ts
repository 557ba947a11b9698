/** Operator requests on users and their rules. */

import { createSecretKey } from 'node:crypto';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import {
  ACTION_BITS,
  ALL_ACTIONS,
  actionsOf,
  bitsOf,
  RESOURCE_KINDS,
  RESOURCE_NUMBERS,
  type ResourceKind,
} from '../../../../protocol/security/access.ts';
import { createToken, TOKEN_VALIDITY_MS_MAX } from '../../../../protocol/security/access-token.ts';
import { parseAddressRange } from '../../../../protocol/security/address-range.ts';
import type { KeyRing } from '../../../../protocol/security/key-ring.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import type { AccessRule, User } from '../../../../store/state/tables/access/access-table.ts';
import { authorize } from '../../../common/authorize.ts';
import type {
  AccessExplainRequest,
  AccessPutRequest,
  AccessRuleDescription,
  AccessTakeRequest,
  AnswerTo,
  BrokerError,
  UserChangeRequest,
  UserDescription,
} from '../../../common/broker-api.ts';
import { USER_LIMITS as LIMITS } from '../../../common/limits/metadata.ts';
import { checkUserName, isReservedKind, quoted } from '../../../common/names.ts';
import { openSecret, sealSecret } from '../../../common/secret-seal.ts';
import { validOldSecrets } from '../../../common/views.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { keepingSuperUser } from '../../core/metadata/super-users.ts';

export class Users {
  readonly #context: GroupContext;
  /** null if this node has no cluster key. */
  readonly #keys: KeyRing | null;
  readonly #clusterId: string;

  constructor(context: GroupContext, keys: KeyRing | null, clusterId: string) {
    this.#context = context;
    this.#keys = keys;
    this.#clusterId = clusterId;
  }

  list(): readonly UserDescription[] {
    return this.#context.state.access.users().map((user) => this.#describe(user));
  }

  /** Applies all settings or none. */
  async change(change: UserChangeRequest): Promise<UserDescription> {
    const { user, secret, mayCreate } = change;
    checkUserName(user);
    const isDemotion = change.isSuper === false || change.isEnabled === false;
    const make = () =>
      this.#changing(change, (before) => {
        if (before === null && !mayCreate) throw userNotFound(user);
        if (before === null && secret === undefined) {
          throw brokerError('secretNeeded', { user });
        }
        this.#checkRoom(before);
        const { isSuper = before?.isSuper ?? false, isEnabled = before?.isEnabled ?? true } =
          change;
        const isSame = before?.isSuper === isSuper && before.isEnabled === isEnabled;
        const atMs = this.#context.time.nowMs();
        const facts = { kind: 'userPut', user, isSuper, isEnabled, atMs } as const;
        return [...(isSame ? [] : [facts]), ...this.#secretCommands(change, before, atMs)];
      });
    return isDemotion ? keepingSuperUser(this.#context, user, make) : make();
  }

  token(name: string, validForMs: number) {
    const { state, time } = this.#context;
    const user = state.access.user(name);
    if (user === null) throw userNotFound(name);
    if (validForMs <= 0 || validForMs > TOKEN_VALIDITY_MS_MAX) {
      throw brokerError('tokenValidity');
    }
    const expiresAtMs = time.nowMs() + validForMs;
    const keys = this.#keys;
    const secret = keys === null ? null : openSecret(keys.sealKeys, user.user, user.sealedSecret);
    if (keys !== null && secret !== null) {
      const secretKey = createSecretKey(Buffer.from(secret, 'utf8'));
      return {
        token: createToken({ user: user.user, expiresAtMs }, keys.inUse.token, secretKey),
        expiresAtMs,
      };
    }
    throw brokerError('secretUndecryptable', { user: name });
  }

  delete(user: string): Promise<boolean> {
    return keepingSuperUser(this.#context, user, async () => {
      if (this.#context.state.access.user(user) === null) return false;
      await this.#propose([{ kind: 'userDelete', user }]);
      return true;
    });
  }

  async put(request: AccessPutRequest): Promise<UserDescription> {
    const { user, rules, isReplaced } = request;
    const rows = rules.map((rule) => this.#rowOf(user, rule));
    return this.#changing(request, (before) => {
      if (before === null) throw userNotFound(user);
      const count = before.rules.length + rows.length;
      if (count > LIMITS.rulesPerUserMax) {
        throw brokerError('tooManyRules', { user, count, countMax: LIMITS.rulesPerUserMax });
      }
      return [
        ...(isReplaced ? rows.map((row) => takeOf(row, ALL_ACTIONS)) : []),
        ...rows.map((row) => ({ kind: 'accessRulePut', ...row }) as const),
      ];
    });
  }

  async take(request: AccessTakeRequest): Promise<UserDescription> {
    const { user, resource, pattern, actions } = request;
    const bits = actions.length === 0 ? ALL_ACTIONS : bitsOf(actions);
    const choice =
      resource === null
        ? { user, resource: 0, pattern: '' }
        : {
            user,
            resource: RESOURCE_NUMBERS[resource],
            pattern: this.#patternOf(resource, pattern),
          };
    return this.#changing(request, (before) => {
      if (before === null) throw userNotFound(user);
      const isThere = before.rules.some(
        (rule) =>
          (rule.actions & bits) !== 0 &&
          (resource === null ||
            (rule.resource === choice.resource && rule.pattern === choice.pattern)),
      );
      return isThere ? [takeOf(choice, bits)] : [];
    });
  }

  explain(request: AccessExplainRequest): Omit<AnswerTo<AccessExplainRequest>, 'kind'> {
    const { resource, name, action, from } = request;
    const user = this.#context.state.access.user(request.user);
    if (user === null || !user.isEnabled) return { isAllowed: false, why: 'noUser', rule: null };
    const need = { resource, name: resource === 'cluster' ? '' : name, anyOf: [action] };
    const verdict = authorize(user, need, from);
    const rule = verdict.why === 'rule' ? describeRule(verdict.rule) : null;
    return { isAllowed: verdict.isAllowed, why: verdict.why, rule };
  }

  /** Serialises the changes of one user, so that they do not overwrite each other. */
  #changing(
    { user, isDryRun }: Pick<UserChangeRequest, 'user' | 'isDryRun'>,
    commandsFor: (before: User | null) => readonly Command[],
  ): Promise<UserDescription> {
    const { locks, state } = this.#context;
    // This name cannot clash with the lock name of a consumer group.
    return locks.withLock(`user: ${user}`, async () => {
      const before = state.access.user(user);
      const commands = commandsFor(before);
      if (isDryRun === true) {
        return before === null
          ? { user, isSuper: false, isEnabled: false, createdAtMs: 0, rules: [] }
          : this.#describe(before);
      }
      await this.#propose(commands);
      const changed = state.access.user(user);
      if (changed === null) throw userNotFound(user);
      return this.#describe(changed);
    });
  }

  async #propose(commands: readonly Command[]): Promise<void> {
    const { proposer } = this.#context;
    if (commands.length === 0) return;
    await proposer.propose(proposer.requireTerm(), commands.map(commandRecord));
  }

  #describe(found: User): UserDescription {
    const { user, isSuper, isEnabled, createdAtMs, rules } = found;
    const ends = validOldSecrets(found, this.#context.time.nowMs()).map((old) => old.validUntilMs);
    return {
      user,
      isSuper,
      isEnabled,
      createdAtMs,
      rules: rules.map(describeRule),
      ...(ends.length > 0 && { oldSecretUntilMs: Math.max(...ends) }),
    };
  }

  #secretCommands(
    change: UserChangeRequest,
    before: User | null,
    atMs: number,
  ): readonly Command[] {
    const { user, secret, keepOldMs } = change;
    if (secret === undefined) {
      if (keepOldMs === undefined) return [];
      if (keepOldMs > 0) throw brokerError('newSecretNeeded');
      if (before?.oldSecrets === undefined) return [];
      return [{ kind: 'userSecretPut', user, sealedSecret: before.sealedSecret }];
    }
    const { sealKeys, sealedSecret } = this.#seal(user, secret);
    const isSame = before !== null && openSecret(sealKeys, user, before.sealedSecret) === secret;
    // Each broker group forwards the creation, so keep the existing seal: a new one would reject callers that have just
    // proved the secret. A rotation always seals again, because that revokes the user's tokens.
    if (isSame && change.mayCreate && !keepOldMs)
      return [{ kind: 'userSecretPut', user, sealedSecret: before.sealedSecret }];
    if (before === null || !keepOldMs) return [{ kind: 'userSecretPut', user, sealedSecret }];
    // A repeated request must not turn the new secret into an old one.
    if (isSame) return [];
    this.#checkKeeping(before, keepOldMs, atMs);
    return [{ kind: 'userSecretRotate', user, sealedSecret, atMs, validUntilMs: atMs + keepOldMs }];
  }

  #checkKeeping(user: User, keepOldMs: number, atMs: number): void {
    if (keepOldMs > TOKEN_VALIDITY_MS_MAX) {
      throw brokerError('oldSecretValidity');
    }
    const count = validOldSecrets(user, atMs).length;
    if (count < LIMITS.oldSecretsPerUserMax) return;
    throw brokerError('tooManyOldSecrets', { user: user.user, count });
  }

  #seal(user: string, secret: string) {
    const { secretLengthMin: min, secretLengthMax: max } = LIMITS;
    if (secret.length < min || secret.length > max) {
      throw brokerError('secretLength', { length: secret.length, lengthMin: min, lengthMax: max });
    }
    if (this.#keys === null) throw brokerError('noClusterKey');
    const { sealKeys, inUse } = this.#keys;
    return { sealKeys, sealedSecret: sealSecret(inUse.seal, user, secret) };
  }

  #checkRoom(before: User | null): void {
    const count = this.#context.state.access.users().length;
    if (before !== null || count < LIMITS.userCountMax) return;
    throw brokerError('tooManyUsers', { count });
  }

  #rowOf(user: string, rule: AccessRuleDescription): AccessRule {
    const { resource, actions, isDenied, sources } = rule;
    if (actions.length === 0) {
      const known = Object.keys(ACTION_BITS).join(', ');
      throw brokerError('ruleWithoutAction', { actions: known });
    }
    if (isDenied) checkDenial(rule);
    const odd = sources.find((source) => parseAddressRange(source) === null);
    if (odd !== undefined) {
      throw brokerError('ruleSource', { source: quoted(odd) });
    }
    if (sources.length > LIMITS.sourcesPerRuleMax) {
      throw brokerError('tooManySources', {
        count: sources.length,
        countMax: LIMITS.sourcesPerRuleMax,
      });
    }
    return {
      user,
      resource: RESOURCE_NUMBERS[resource],
      pattern: this.#patternOf(resource, rule.pattern),
      actions: bitsOf(actions),
      isDenied,
      sources: [...new Set(sources)].sort().join(),
    };
  }

  #patternOf(resource: ResourceKind, pattern: string): string {
    if (resource === 'cluster') {
      if (pattern === '*' || pattern === this.#clusterId) return '*';
      throw brokerError('ruleCluster', { cluster: this.#clusterId });
    }
    if (/^[%|a-zA-Z0-9_-]{1,127}\*?$|^\*$/.test(pattern)) return pattern;
    throw brokerError('rulePattern', { pattern: quoted(pattern), resource: worded(resource) });
  }
}

/** A denial that can never match would allow what its author meant to deny. */
function checkDenial({ resource, pattern, sources }: AccessRuleDescription): void {
  if (resource === 'topic' && isReservedKind(pattern)) {
    throw brokerError('denialOfReservedTopic', { pattern: quoted(pattern) });
  }
  const mapped = sources.find((source) => /^\[?::ffff:/i.test(source));
  if (mapped === undefined) return;
  throw brokerError('denialOfMappedAddress', { source: quoted(mapped) });
}

function takeOf(
  { user, resource, pattern }: Pick<AccessRule, 'user' | 'resource' | 'pattern'>,
  actions: number,
): Command {
  return { kind: 'accessRuleTake', user, resource, pattern, actions };
}

function describeRule(rule: AccessRule): AccessRuleDescription {
  const { pattern, isDenied } = rule;
  const resource = RESOURCE_KINDS.find((kind) => RESOURCE_NUMBERS[kind] === rule.resource);
  return {
    // The fallback is never used: the log has only known resources.
    resource: resource ?? 'cluster',
    pattern,
    isDenied,
    actions: actionsOf(rule.actions),
    sources: rule.sources === '' ? [] : rule.sources.split(','),
  };
}

function userNotFound(user: string): BrokerError {
  return brokerError('noSuchUser', { user: quoted(user) });
}
