/** Operator requests on users and their rules. */
import { createSecretKey } from 'node:crypto';
import {
  ACTION_BITS,
  ALL_ACTIONS,
  actionsOf,
  bitsOf,
  RESOURCE_KINDS,
  RESOURCE_NUMBERS,
  type ResourceKind,
} from '../../../protocol/security/access.ts';
import { createToken, TOKEN_VALIDITY_MS_MAX } from '../../../protocol/security/access-token.ts';
import { parseAddressRange } from '../../../protocol/security/address-range.ts';
import type { ClusterKeys } from '../../../protocol/security/signature.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { oldSecrets } from '../../../store/state/tables/access/access-forms.ts';
import type { AccessRule, User } from '../../../store/state/tables/access/access-table.ts';
import {
  type AccessExplainRequest,
  type AccessPutRequest,
  type AccessRuleDescription,
  type AccessTakeRequest,
  type AnswerTo,
  BrokerError,
  type UserChangeRequest,
  type UserDescription,
} from '../../common/broker-api.ts';
import { judge } from '../../common/judge.ts';
import { USER_LIMITS as LIMITS } from '../../common/limits.ts';
import { isReservedKind, quoted } from '../../common/names.ts';
import { openSecret, sealSecret } from '../../common/secret-seal.ts';
import { validOldSecrets } from '../../common/views.ts';
import type { GroupContext } from '../context.ts';
import { commandRecord } from '../leader/proposer.ts';

export class Users {
  readonly #context: GroupContext;
  /** null: this node has no cluster key. */
  readonly #keys: ClusterKeys | null;
  readonly #clusterId: string;

  constructor(context: GroupContext, keys: ClusterKeys | null, clusterId: string) {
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
    return this.#changing(change, (before) => {
      if (before === null && !mayCreate) throw userNotFound(user);
      if (before === null && secret === undefined) {
        throw new BrokerError('badRequest', `User "${user}" is new and needs a secret.`);
      }
      this.#checkRoom(before);
      const { isSuper = before?.isSuper ?? false, isEnabled = before?.isEnabled ?? true } = change;
      const isSame = before?.isSuper === isSuper && before.isEnabled === isEnabled;
      const atMs = this.#context.time.nowMs();
      const facts = { kind: 'userPut', user, isSuper, isEnabled, atMs } as const;
      return [...(isSame ? [] : [facts]), ...this.#secretCommands(change, before, atMs)];
    });
  }

  token(name: string, validForMs: number) {
    const { state, time } = this.#context;
    const user = state.access.user(name);
    if (user === null) throw userNotFound(name);
    if (validForMs <= 0 || validForMs > TOKEN_VALIDITY_MS_MAX) {
      throw new BrokerError('badRequest', 'A token must expire within 366 days.');
    }
    const expiresAtMs = time.nowMs() + validForMs;
    const keys = this.#keys;
    const secret = keys === null ? null : openSecret(keys.seal, user.user, user.sealedSecret);
    if (keys !== null && secret !== null) {
      const secretKey = createSecretKey(Buffer.from(secret, 'utf8'));
      return {
        token: createToken({ user: user.user, expiresAtMs }, keys.token, secretKey),
        expiresAtMs,
      };
    }
    throw new BrokerError(
      'unsupported',
      `The leader cannot decrypt the secret of "${name}": check its access-key-file.`,
    );
  }

  async delete(user: string): Promise<boolean> {
    if (this.#context.state.access.user(user) === null) return false;
    await this.#propose([{ kind: 'userDelete', user }]);
    return true;
  }

  async put(request: AccessPutRequest): Promise<UserDescription> {
    const { user, rules, isReplaced } = request;
    const rows = rules.map((rule) => this.#rowOf(user, rule));
    return this.#changing(request, (before) => {
      if (before === null) throw userNotFound(user);
      const count = before.rules.length + rows.length;
      if (count > LIMITS.rulesPerUserMax) {
        const sentence = `User "${user}" would have ${count} rules, the most is ${LIMITS.rulesPerUserMax}. Use a prefix, as in pay*.`;
        throw new BrokerError('badRequest', sentence);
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
    const verdict = judge(user, need, from);
    const rule = verdict.why === 'rule' ? describeRule(verdict.rule) : null;
    return { isAllowed: verdict.isAllowed, why: verdict.why, rule };
  }

  /** Serialises the changes of one user, so that they do not overwrite each other. */
  #changing(
    { user, isDryRun }: Pick<UserChangeRequest, 'user' | 'isDryRun'>,
    commandsFor: (before: User | null) => readonly Command[],
  ): Promise<UserDescription> {
    const { locks, state } = this.#context;
    // Cannot clash with the lock name of a consumer group.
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
      if (keepOldMs > 0)
        throw new BrokerError('badRequest', 'To keep the old secret, give a new one.');
      if (before?.oldSecrets === undefined) return [];
      return [{ kind: 'userSecretPut', user, sealedSecret: before.sealedSecret }];
    }
    const { sealKey, sealedSecret } = this.#seal(user, secret);
    if (before === null || !keepOldMs) return [{ kind: 'userSecretPut', user, sealedSecret }];
    // A repeated request must not turn the new secret into an old one.
    if (openSecret(sealKey, user, before.sealedSecret) === secret) return [];
    this.#checkKeeping(before, keepOldMs, atMs);
    return [{ kind: 'userSecretRotate', user, sealedSecret, atMs, validUntilMs: atMs + keepOldMs }];
  }

  #checkKeeping(user: User, keepOldMs: number, atMs: number): void {
    if (this.#context.state.featureLevel < oldSecrets.since) {
      const sentence = `Keeping the old secret takes feature level ${oldSecrets.since}. Finish the upgrade first: see mq-raft features.`;
      throw new BrokerError('unsupported', sentence);
    }
    if (keepOldMs > TOKEN_VALIDITY_MS_MAX) {
      throw new BrokerError('badRequest', 'An old secret must expire within 366 days.');
    }
    const count = validOldSecrets(user, atMs).length;
    if (count < LIMITS.oldSecretsPerUserMax) return;
    const sentence = `User "${user.user}" has ${count} old secrets that are still valid, which is the limit. End them with: mq-raft user set ${user.user} --revoke-old`;
    throw new BrokerError('badRequest', sentence);
  }

  #seal(user: string, secret: string) {
    const { secretLengthMin: min, secretLengthMax: max } = LIMITS;
    if (secret.length < min || secret.length > max) {
      const sentence = `The secret has ${secret.length} characters; ${min} to ${max} are possible.`;
      throw new BrokerError('badRequest', sentence);
    }
    const sealKey = this.#keys?.seal ?? null;
    if (sealKey !== null) return { sealKey, sealedSecret: sealSecret(sealKey, user, secret) };
    throw new BrokerError(
      'unsupported',
      'The nodes have no cluster key with which secrets are sealed. Make one with `openssl rand -hex 32`, give it to each node, and set access-key-file.',
    );
  }

  #checkRoom(before: User | null): void {
    const count = this.#context.state.access.users().length;
    if (before !== null || count < LIMITS.userCountMax) return;
    throw new BrokerError(
      'forbidden',
      `There are ${count} users, which is the limit. Delete some.`,
    );
  }

  #rowOf(user: string, rule: AccessRuleDescription): AccessRule {
    const { resource, actions, isDenied, sources } = rule;
    if (actions.length === 0) {
      const known = Object.keys(ACTION_BITS).join(', ');
      throw new BrokerError('badRequest', `The rule names no action. There are ${known}.`);
    }
    if (isDenied) checkDenial(rule);
    const odd = sources.find((source) => parseAddressRange(source) === null);
    if (odd !== undefined) {
      const sentence = `"${quoted(odd)}" is neither an address nor a network. Write 10.0.0.7 or 10.0.0.0/8.`;
      throw new BrokerError('badRequest', sentence);
    }
    if (sources.length > LIMITS.sourcesPerRuleMax) {
      const sentence = `The rule has ${sources.length} sources, the most is ${LIMITS.sourcesPerRuleMax}. Use networks.`;
      throw new BrokerError('badRequest', sentence);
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
      throw new BrokerError(
        'badRequest',
        `This is the cluster "${this.#clusterId}". Write * or its name.`,
      );
    }
    if (/^[%|a-zA-Z0-9_-]{1,127}\*?$|^\*$/.test(pattern)) return pattern;
    const sentence = `"${quoted(pattern)}" is not a valid ${resource} name. Write a name, a prefix such as pay*, or * for all.`;
    throw new BrokerError('badRequest', sentence);
  }
}

/** A denial that can never match would leave open what its author believes closed. */
function checkDenial({ resource, pattern, sources }: AccessRuleDescription): void {
  if (resource === 'topic' && isReservedKind(pattern)) {
    const sentence = `A rule on topic "${quoted(pattern)}" would deny nothing: retries and dead letters go by the rules of their group, lite topics by those of their topic. Deny that instead.`;
    throw new BrokerError('badRequest', sentence);
  }
  const mapped = sources.find((source) => /^\[?::ffff:/i.test(source));
  if (mapped === undefined) return;
  const sentence = `"${quoted(mapped)}" would deny nothing: IPv4 clients go by their IPv4 address. Write it as 10.0.0.7.`;
  throw new BrokerError('badRequest', sentence);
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
    // Nothing else is put into the log.
    resource: resource ?? 'cluster',
    pattern,
    isDenied,
    actions: actionsOf(rule.actions),
    sources: rule.sources === '' ? [] : rule.sources.split(','),
  };
}

export function checkUserName(user: string): void {
  if (/^[A-Za-z0-9_.@-]+$/.test(user) && user.length <= LIMITS.userLengthMax) return;
  throw new BrokerError(
    'badRequest',
    `"${quoted(user)}" cannot be the name of a user: 1 to ${LIMITS.userLengthMax} letters, digits, "_", "-", "." and "@" are possible.`,
  );
}

function userNotFound(user: string): BrokerError {
  return new BrokerError(
    'badRequest',
    `There is no user "${quoted(user)}". Make one with: mq-raft user add ${quoted(user)}`,
  );
}
