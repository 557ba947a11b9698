/** The broker's counters, read by the metrics endpoint. */

import { BROKER_ERROR_CODES, type BrokerErrorCode } from './broker-api.ts';
import { Traffic } from './traffic.ts';

export interface BrokerCounters {
  /** Messages stored. */
  sent: number;
  /** Messages that their producer had sent before, and that were answered with the first outcome. */
  sentDuplicates: number;
  /** Classic sends that this node answered with the receipt of an earlier send. */
  classicRetries: number;
  /** Messages stored although another one in the de-duplication window had the same id. */
  sentWithTakenId: number;
  /** Messages handed to consumers, first deliveries and later ones. */
  received: number;
  redelivered: number;
  acknowledged: number;
  deadLettered: number;
  /** Dead letters whose tag no member of the consumer group subscribed to any more. */
  unwanted: number;
  /** Polls of groups whose members have different filters for a topic. */
  mixedPolls: number;
  renewed: number;
  /** Messages that retention took from the queues, as decided here. */
  expired: number;
  /** Unacknowledged deliveries of expired messages. */
  expiredInFlight: number;
  /** Messages delivered at their time. */
  deliveredLater: number;
  /** The largest lateness in the last batch of delayed messages. */
  deliveryLateMs: number;
  /** Delayed messages recalled before their delivery time. */
  recalled: number;
  /** Transactions that ended here. */
  committed: number;
  rolledBack: number;
  /** Transaction checks sent to producers. */
  transactionChecks: number;
  /** Calls this node passed to the leader. */
  forwarded: number;
  /** Reads that this node answered without leading: confirmed by the leader, or while it knew of none. */
  readonly followerReads: Record<'confirmed' | 'unconfirmed', number>;
  /** Calls that came in at this node and failed. */
  readonly rejected: Record<BrokerErrorCode, number>;
  /** Failed one-way requests of classic clients, by request name. */
  readonly droppedOneway: Map<string, number>;
  readonly traffic: Traffic;
}

export function newBrokerCounters(): BrokerCounters {
  return {
    sent: 0,
    sentDuplicates: 0,
    classicRetries: 0,
    sentWithTakenId: 0,
    received: 0,
    redelivered: 0,
    acknowledged: 0,
    deadLettered: 0,
    unwanted: 0,
    mixedPolls: 0,
    renewed: 0,
    expired: 0,
    expiredInFlight: 0,
    deliveredLater: 0,
    deliveryLateMs: 0,
    recalled: 0,
    committed: 0,
    rolledBack: 0,
    transactionChecks: 0,
    forwarded: 0,
    followerReads: { confirmed: 0, unconfirmed: 0 },
    rejected: Object.fromEntries(BROKER_ERROR_CODES.map((code) => [code, 0])) as Record<
      BrokerErrorCode,
      number
    >,
    droppedOneway: new Map(),
    traffic: new Traffic(),
  };
}
