/** Whether this node's copy of the users gives a caller the permissions that a request needs. The access mode plays no part. */
import { brokerError } from '../../../protocol/failures/errors.ts';
import { because, joined, verbatim } from '../../../protocol/failures/reasons.ts';
import type { Need, Needs } from '../../../protocol/security/access.ts';
import { KEY_USER } from '../../../protocol/security/signature.ts';
import { authorize } from '../../common/authorize.ts';
import { BrokerError } from '../../common/broker-api.ts';
import type { User } from '../../common/views.ts';
import type { Authenticator, AuthenticatorOptions, Client } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export interface PermissionsOptions extends Pick<AuthenticatorOptions, 'state' | 'clock'> {
  /** Why this node refuses all callers, even other nodes; null or omitted if it serves. */
  readonly refusal?: string | null;
}

interface Verdict {
  readonly user: User;
  readonly need: Need;
  readonly from: string;
  readonly isAllowed: boolean;
}

export class Permissions {
  readonly #options: PermissionsOptions;
  readonly #authenticator: Authenticator;
  /** A changed user is a new object, so stale verdicts are never found. */
  readonly #verdicts = new WeakMap<User, Map<string, boolean>>();
  /** The last verdict on each kind of resource. Most requests repeat it, and need not build a key. */
  readonly #latest = new Map<Need['resource'], Verdict>();

  constructor(options: PermissionsOptions, authenticator: Authenticator) {
    this.#options = options;
    this.#authenticator = authenticator;
  }

  /** null: the caller is permitted. */
  refusalOf(principal: Client, needs: Needs): BrokerError | null {
    const { refusal = null } = this.#options;
    if (refusal !== null)
      return new BrokerError('unauthenticated', refusal, because('servesNobody'));
    if (principal.kind === 'nobody')
      return new BrokerError('unauthenticated', principal.why.message, {
        reason: principal.why.reason,
      });
    if (principal.name === KEY_USER) return null;
    const user = this.#options.state.access.user(principal.name);
    if (user === null && this.#options.state.access.isEmpty?.()) return brokerError('noUsersYet');
    if (user === null || !user.isEnabled) {
      return brokerError('userDisabled', { user: principal.name });
    }
    const { sealedSecret = user.sealedSecret, expiresAtMs } = principal;
    if (!this.#authenticator.isValid(user, sealedSecret)) {
      return brokerError('secretChanged', { user: principal.name });
    }
    if (expiresAtMs !== undefined && expiresAtMs <= this.#options.clock.wallMs()) {
      return brokerError('tokenExpired', { time: new Date(expiresAtMs).toISOString() });
    }
    if (needs === 'anyUser' || needs === 'anybody' || user.isSuper) return null;
    if (needs === 'operator') {
      return brokerError('superUserNeeded', { user: user.user });
    }
    const missing = needs.find((need) => !this.#isAllowed(user, need, principal.from));
    return missing === undefined ? null : denial(user, missing);
  }

  #isAllowed(user: User, need: Need, from: string): boolean {
    const last = this.#latest.get(need.resource);
    if (last?.user === user && last.from === from && isSameRight(last.need, need))
      return last.isAllowed;
    const isAllowed = this.#judge(user, need, from);
    this.#latest.set(need.resource, { user, need, from, isAllowed });
    return isAllowed;
  }

  #judge(user: User, need: Need, from: string): boolean {
    const known = this.#verdicts.get(user) ?? new Map<string, boolean>();
    const key = `${need.resource} ${need.name} ${need.anyOf.join()} ${from}`;
    const before = known.get(key);
    if (before !== undefined) return before;
    if (known.size >= LIMITS.verdictsPerUserMax) known.clear();
    const { isAllowed } = authorize(user, need, from);
    this.#verdicts.set(user, known.set(key, isAllowed));
    return isAllowed;
  }
}

function isSameRight({ name, anyOf }: Need, other: Need): boolean {
  const isOneAction = anyOf.length === 1 && other.anyOf.length === 1;
  return name === other.name && isOneAction && anyOf[0] === other.anyOf[0];
}

function denial({ user }: User, { resource, name, anyOf }: Need): BrokerError {
  const values = {
    user,
    actions: joined('alternatives', anyOf.map(verbatim)),
    action: String(anyOf[0]),
  };
  if (resource === 'cluster') return brokerError('deniedOnCluster', values);
  return brokerError(resource === 'topic' ? 'deniedOnTopic' : 'deniedOnGroup', { ...values, name });
}
