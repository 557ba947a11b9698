/** Metrics of messages, transactions, delayed messages and client calls. */
import type { BrokerCounters } from '../../broker/common/counters.ts';
import type { EndpointCounts } from '../../broker/front/grpc/counters.ts';
import { transactionCounts } from '../../broker/group/admin/view/node-report.ts';
import { DEPARTURE_STATES, type Departure } from '../../protocol/admin/admin-report.ts';
import { HOLD_KIND } from '../../store/state/tables/holds/hold-table.ts';
import type { NodeView } from './health.ts';
import type { MetricsText, Sample } from './metrics-text.ts';

export interface MessagingMetrics {
  readonly counts: EndpointCounts;
  clients(): { readonly clientCount: number; readonly streamCount: number };
  departure(): Departure;
}

export function writeMessages(
  text: MetricsText,
  counters: BrokerCounters,
  replica: NodeView,
): void {
  const { syncCount } = replica.log.diskStats;
  const perMessage = counters.sent === 0 ? Number.NaN : syncCount / counters.sent;
  text.counter(
    'mqraft_acknowledged_messages_total',
    'Messages stored and acknowledged by this node as leader.',
    counters.sent,
  );
  text.counter(
    'mqraft_duplicate_messages_total',
    'Messages that their producer had sent before; answered with the first outcome.',
    counters.sentDuplicates,
  );
  text.counter(
    'mqraft_classic_retries_total',
    'Classic sends that this node answered as retries: with the first receipt, storing nothing.',
    counters.classicRetries,
  );
  text.counter(
    'mqraft_taken_id_messages_total',
    'Messages stored although another recent one had the same id.',
    counters.sentWithTakenId,
  );
  text.gauge(
    'mqraft_fsyncs_per_acknowledged_message',
    'Syncs of the log per stored message, since the start.',
    perMessage,
  );
  const { received, redelivered, acknowledged, deadLettered } = counters;
  text.counter('mqraft_received_messages_total', 'Deliveries to consumers.', received);
  text.counter('mqraft_redelivered_messages_total', 'Deliveries after the first.', redelivered);
  text.counter('mqraft_consumed_messages_total', 'Acknowledged deliveries.', acknowledged);
  text.counter('mqraft_dead_letters_total', 'Messages that became dead letters.', deadLettered);
  text.counter(
    'mqraft_unwanted_messages_total',
    'Dead letters because no member of the consumer group asked for their tag any more.',
    counters.unwanted,
  );
  text.counter(
    'mqraft_mixed_subscription_polls_total',
    'Polls of consumer groups whose members have different filters for a topic.',
    counters.mixedPolls,
  );
  text.counter('mqraft_expired_messages_total', 'Messages expired by retention.', counters.expired);
  text.counter(
    'mqraft_expired_in_flight_total',
    'Deliveries that ended because retention deleted the message.',
    counters.expiredInFlight,
  );
}

export function writeCalls(
  text: MetricsText,
  counters: BrokerCounters,
  messaging: MessagingMetrics,
): void {
  text.counter(
    'mqraft_forwarded_calls_total',
    'Calls forwarded to the leader.',
    counters.forwarded,
  );
  text.counter(
    'mqraft_follower_reads_total',
    'Pulls and searches that this node answered without leading; unconfirmed while it knew of no leader.',
    Object.entries(counters.followerReads).map(([kind, value]) => ({ labels: { kind }, value })),
  );
  text.counter('mqraft_rejected_total', 'Calls that failed, by reason.', rejections(counters));
  text.counter(
    'mqraft_classic_dropped_total',
    'Failed requests of classic clients that got no answer, by request.',
    [...counters.droppedOneway].map(([request, value]) => ({ labels: { request }, value })),
  );
  const { clientCount, streamCount } = messaging.clients();
  text.gauge('mqraft_grpc_clients', 'Recently active gRPC clients.', clientCount);
  text.gauge('mqraft_grpc_telemetry_streams', 'Open telemetry streams.', streamCount);
  const { state: departure, userCount } = messaging.departure();
  text.gauge(
    'mqraft_grpc_departure',
    '1 for the current stage of moving clients off a drained or stopping node.',
    DEPARTURE_STATES.map((state) => ({ labels: { state }, value: state === departure ? 1 : 0 })),
  );
  text.gauge(
    'mqraft_grpc_departure_users',
    'Clients that still use a drained or stopping node.',
    userCount,
  );
  text.counter(
    'mqraft_grpc_rejected_total',
    'Requests of RocketMQ 5 clients not answered OK, by status code.',
    [...messaging.counts.rejectedByCode].map(([code, value]) => ({
      labels: { code: String(code) },
      value,
    })),
  );
  text.counter(
    'mqraft_grpc_closed_connections_total',
    'Connections of RocketMQ 5 clients that a limit or an error closed, by reason.',
    [...messaging.counts.closedByReason].map(([reason, value]) => ({ labels: { reason }, value })),
  );
  const { backgroundFailures, unexpectedErrors } = messaging.counts;
  text.counter('mqraft_grpc_lost_notices_total', 'Client notices lost.', backgroundFailures);
  text.counter(
    'mqraft_grpc_unexpected_errors_total',
    'Unexpected errors in gRPC calls.',
    unexpectedErrors,
  );
}

export function writeTransactions(
  text: MetricsText,
  counters: BrokerCounters,
  replica: NodeView,
): void {
  const { committed, rolledBack, transactionChecks } = counters;
  const { openCount, parkedCount } = transactionCounts(replica);
  text.gauge('mqraft_open_transactions', 'Messages without a decision.', openCount);
  text.gauge(
    'mqraft_parked_transactions',
    'Open transactions that are no longer checked and need an operator.',
    parkedCount,
  );
  text.counter(
    'mqraft_committed_transactions_total',
    'Transactions committed by this node as leader.',
    committed,
  );
  text.counter(
    'mqraft_rolled_back_transactions_total',
    'Transactions rolled back by this node as leader.',
    rolledBack,
  );
  text.counter(
    'mqraft_transaction_checks_total',
    'Transaction checks sent to producers.',
    transactionChecks,
  );
}

export function writeDelayed(text: MetricsText, counters: BrokerCounters, replica: NodeView): void {
  const { holds } = replica.state;
  const nextMs = holds.earliestMs(HOLD_KIND.delivery);
  text.gauge(
    'mqraft_delayed_messages',
    'Delayed messages that are not yet due.',
    holds.total(HOLD_KIND.delivery),
  );
  text.gauge(
    'mqraft_outbound_messages',
    'Due or committed messages that wait to be passed to the broker group that owns their queue.',
    holds.total(HOLD_KIND.outbound),
  );
  text.gauge(
    'mqraft_delayed_next_timestamp_seconds',
    'When the next delayed message is due, since 1970; absent while none waits.',
    nextMs === null ? [] : [{ labels: {}, value: nextMs / 1_000 }],
  );
  text.counter(
    'mqraft_delayed_delivered_total',
    'Delayed messages released by this node as leader.',
    counters.deliveredLater,
  );
  text.gauge(
    'mqraft_delayed_lateness_seconds',
    'Largest lateness among the delayed messages delivered last.',
    counters.deliveryLateMs / 1_000,
  );
  text.counter(
    'mqraft_recalled_messages_total',
    'Delayed messages recalled before their delivery.',
    counters.recalled,
  );
}

function rejections({ rejected }: BrokerCounters): Sample[] {
  return Object.entries(rejected).map(([reason, value]) => ({ labels: { reason }, value }));
}
