/** Which requests a node may decide on its copy of users and rules, by how current that copy is known to be (ADR-28). */
import type { Clock } from '../../../io/clock.ts';
import { type AdminRequest, isChange } from '../../../protocol/admin/admin.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import { worded } from '../../../protocol/failures/reasons.ts';
import { allowsFollower } from '../../../protocol/requests/broker-requests.ts';
import type { BrokerError, BrokerRequest } from '../../common/broker-api.ts';
import { FRESHNESS, type Freshness, type Scope } from '../../common/freshness.ts';

/**
 * `route`: a node serves it for a while without a leader, so that clients find another. It shows no message.
 * `read`: the same, unless access control is enforced.
 * `diagnosis`: an operator needs it to examine or recover a group that has no leader. It neither shows nor stores a message.
 * `rejoin`: a change that the group's own leader must confirm, and that must work while the catalogue does not.
 */
export type Purpose = 'any' | 'route' | 'read' | 'diagnosis' | 'rejoin';

/** Requests that the asked node answers from its own state, and the steps of `site fail-over`. */
const WITHOUT_LEADER: readonly BrokerRequest['kind'][] = [
  'status',
  'diagnostics',
  'catalogueState',
  'auditSearch',
  'accessReport',
  'keyReport',
  'groupLags',
  'lagHistory',
  'trafficHistory',
  'clientList',
  'nodeConsumers',
  'transactionProducers',
  'failOverSurvey',
  'failOverFence',
  'failOverForce',
];

/** The leader answers these and checks their principals, but they must work while the catalogue does not. */
const RECOVERING: readonly BrokerRequest['kind'][] = [
  'catalogueRejoin',
  'catalogueStanding',
  'failOverFinish',
  'membersReport',
];

export function purposeOf(request: BrokerRequest): Purpose {
  const { kind } = request;
  if (WITHOUT_LEADER.includes(kind) || RECOVERING.includes(kind)) return 'diagnosis';
  if (kind === 'topicRoute') return 'route';
  return allowsFollower(request) ? 'read' : 'any';
}

export function purposeOfAdmin(request: AdminRequest): Purpose {
  if (request.kind === 'resume') return 'rejoin';
  // A leader that needs a lift can get no majority to confirm a copy.
  return request.kind === 'lift' || !isChange(request) ? 'diagnosis' : 'any';
}

/** Invariant: `#heldCount` is the number of requests that wait for a confirmation, at most `heldRequestsMax`. */
export class CurrentRules {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #freshness: Freshness | null = null;
  #heldCount = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  follow(freshness: Freshness): void {
    this.#freshness = freshness;
  }

  get isCatalogueSilent(): boolean {
    return this.#freshness?.isCatalogueSilent === true;
  }

  /** @param isEnforced the decision rests on users, which the broker group may have from the catalogue */
  covers(purpose: Purpose, isEnforced: boolean): boolean {
    const freshness = this.#freshness;
    if (freshness === null) return true;
    const nowMs = this.#clock.monotonicMs();
    if (purpose === 'diagnosis') return nowMs < freshness.untilMs || freshness.isBestKnown;
    if (purpose !== 'rejoin' && isEnforced && nowMs >= freshness.catalogueUntilMs) return false;
    const outlastsLeader = purpose === 'route' || (purpose === 'read' && !isEnforced);
    return nowMs < (outlastsLeader ? freshness.readsUntilMs : freshness.untilMs);
  }

  /** null: the copy is trusted. */
  confirm(scope: Scope): Promise<boolean> | null {
    if (this.#freshness === null) return null;
    if (this.#heldCount >= FRESHNESS.heldRequestsMax) return Promise.resolve(false);
    this.#heldCount++;
    return this.#freshness.confirm(scope).finally(() => this.#heldCount--);
  }

  /**
   * The code is the one that every official client retries at another node: 14 for RocketMQ 4, 50400 for RocketMQ 5.
   * Some of them give up on `busy`.
   *
   * @param refusal what the unconfirmed copy says
   */
  tryAgain(refusal?: BrokerError): BrokerError {
    const isOfCatalogue = this.covers('any', false) && this.isCatalogueSilent;
    const doubt = worded(isOfCatalogue ? 'catalogueNotCurrent' : 'nodeNotCurrent');
    const why = refusal === undefined ? doubt : worded('refusedByStaleRules', { doubt, refusal });
    return brokerError('staleRules', { why }, { cause: refusal });
  }
}
