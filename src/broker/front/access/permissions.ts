/** Whether this node's copy of the users gives a caller the permissions that a request needs. The access mode plays no part. */
import { brokerError } from '../../../protocol/failures/errors.ts';
import { because, joined, verbatim } from '../../../protocol/failures/reasons.ts';
import type { Need, Needs } from '../../../protocol/security/access.ts';
import { KEY_USER } from '../../../protocol/security/signature.ts';
import { authorize } from '../../common/authorize.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { BUNDLE_TOPIC } from '../../common/names.ts';
import type { User } from '../../common/views.ts';
import type { Authenticator, AuthenticatorOptions, Client } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export interface PermissionsOptions extends Pick<AuthenticatorOptions, 'state' | 'clock'> {
  /** Why this node refuses all callers, even other nodes; null or omitted if it serves. */
  readonly refusal?: string | null;
}

interface Verdict {
  readonly need: Need;
  readonly isAllowed: boolean;
}

/** The verdicts on one user, by address and then by the name of the resource. Requests find theirs without building a key. */
interface Verdicts {
  readonly byAddress: Map<string, Map<string, Verdict[]>>;
  count: number;
}

/** Invariant: a cached verdict belongs to one immutable `User` object, so no change of rules leaves a stale one. */
export class Permissions {
  readonly #options: PermissionsOptions;
  readonly #authenticator: Authenticator;
  /** A changed user is a new object, so stale verdicts are never found. */
  readonly #verdicts = new WeakMap<User, Verdicts>();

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
    if (this.#authenticator.hasLostKey(principal)) return brokerError('keyRetired');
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
      const reason = principal.person === undefined ? 'tokenExpired' : 'signInExpired';
      return brokerError(reason, { time: new Date(expiresAtMs).toISOString() });
    }
    if (needs === 'anyUser' || needs === 'anybody' || user.isSuper) return null;
    if (needs === 'operator') {
      return brokerError('superUserNeeded', { user: user.user });
    }
    const missing = needs.find(
      (need) => !isForAll(need) && !this.#isAllowed(user, need, principal.from),
    );
    return missing === undefined ? null : denial(user, missing);
  }

  #isAllowed(user: User, need: Need, from: string): boolean {
    const known = this.#verdicts.get(user);
    const before = known?.byAddress.get(from)?.get(need.name);
    for (const verdict of before ?? NO_VERDICTS)
      if (isSameRight(verdict.need, need)) return verdict.isAllowed;
    const { isAllowed } = authorize(user, need, from);
    const hasRoom = known !== undefined && known.count < LIMITS.verdictsPerUserMax;
    const verdicts: Verdicts = hasRoom ? known : { byAddress: new Map(), count: 0 };
    const byName = verdicts.byAddress.get(from) ?? new Map<string, Verdict[]>();
    byName.set(need.name, [...(byName.get(need.name) ?? []), { need, isAllowed }]);
    verdicts.byAddress.set(from, byName);
    verdicts.count++;
    this.#verdicts.set(user, verdicts);
    return isAllowed;
  }
}

const NO_VERDICTS: readonly Verdict[] = [];

/** The topics of its parts decide who may send a bundle. */
function isForAll({ resource, name, anyOf }: Need): boolean {
  return name === BUNDLE_TOPIC && resource === 'topic' && anyOf.includes('pub');
}

/** For two needs with the same name. */
function isSameRight({ resource, anyOf }: Need, other: Need): boolean {
  if (resource !== other.resource || anyOf.length !== other.anyOf.length) return false;
  return anyOf.every((action, at) => action === other.anyOf[at]);
}

function denial({ user }: User, { resource, name, anyOf }: Need): BrokerError {
  const values = {
    user,
    actions: joined('alternatives', anyOf.map(verbatim)),
    action: anyOf.join(','),
  };
  if (resource === 'cluster') return brokerError('deniedOnCluster', values);
  return brokerError(resource === 'topic' ? 'deniedOnTopic' : 'deniedOnGroup', { ...values, name });
}
