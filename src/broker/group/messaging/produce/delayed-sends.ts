/** The messages of a send that are held until their delivery time, or until their transaction ends. */
import { assert } from '../../../../base/assert.ts';
import { viewOf } from '../../../../base/bytes.ts';
import type { HostAddress } from '../../../../protocol/message/host-address.ts';
import { isDelayed, type Timing } from '../../../../protocol/message-contents.ts';
import { placedSizeOf, writePlacedRun } from '../../../../protocol/message-draft.ts';
import type { DerivedState, RecordResult } from '../../../../store/state/derived-state.ts';
import { HOLD_KIND, type HoldKind } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { type DelayLimits, deliveryTimeOf } from '../../core/messages/delivery-time.ts';
import {
  type HoldRecords,
  heldAt,
  heldPlaceOf,
  holdOfRecord,
} from '../../core/messages/hold-records.ts';
import type { TransactionSettings } from '../../core/messages/transaction-limits.ts';
import { type Attempt, type MessagePlace, runsOf } from './pending-send.ts';

export type DelayedSends = ReadonlyMap<Attempt, HoldRecords>;

export interface DelayedSendsOptions {
  readonly state: DerivedState;
  readonly nowMs: number;
  readonly limits: DelayLimits;
  readonly transactions: TransactionSettings;
  readonly topic: string;
  readonly storeHost: HostAddress;
  /** null if the producer left the choice of the queue to the broker. */
  readonly chosenQueueId: number | null;
}

/** @throws BrokerError illegalDeliveryTime, busy */
export function delayedOf(
  attempts: readonly Attempt[],
  options: DelayedSendsOptions,
): DelayedSends {
  const { state, nowMs, limits, topic, storeHost, chosenQueueId } = options;
  const place = Object.assign(heldAt(nowMs, chosenQueueId), { storeHost });
  const delayed = new Map<Attempt, HoldRecords>();
  for (const attempt of attempts) {
    const wait = waitOf(attempt.timing, options);
    if (wait === null) continue;
    const run = runsOf([attempt], state)[0]!; // it has one
    const bytes = Buffer.allocUnsafe(placedSizeOf(run, storeHost));
    writePlacedRun({ bytes, view: viewOf(bytes) }, 0, run, place, []);
    delayed.set(attempt, holdOfRecord(topic, bytes, wait.kind, wait.dueMs));
  }
  if (attempts.some(({ timing }) => isDelayed(timing))) {
    requireRoom(state.holds.total(HOLD_KIND.delivery), limits);
  }
  return delayed;
}

interface Wait {
  readonly kind: HoldKind;
  readonly dueMs: number;
}

/** @returns null if the message is not held */
function waitOf(
  message: Timing,
  { nowMs, limits, transactions }: DelayedSendsOptions,
): Wait | null {
  if (message.isTransactional === true) {
    const checkAfterMs = message.firstCheckAfterMs ?? transactions.firstCheckMs;
    return { kind: HOLD_KIND.transaction, dueMs: nowMs + checkAfterMs };
  }
  const dueMs = deliveryTimeOf(message, nowMs, limits);
  return dueMs === null ? null : { kind: HOLD_KIND.delivery, dueMs };
}

/** @param results one for each record from {@link delayedOf}, in their order */
export function placesOfDelayed(
  state: DerivedState,
  delayed: DelayedSends,
  results: readonly RecordResult[],
  chosenQueueId: number | null,
): ReadonlyMap<Attempt, MessagePlace> {
  const places = new Map<Attempt, MessagePlace>();
  const stored = results.filter((result) => result.kind === 'messageHeld');
  assert(stored.length === delayed.size, 'each message that waits is stored');
  for (const [at, attempt] of [...delayed.keys()].entries()) {
    const { topic, messageId, physicalOffset: holdId } = stored[at]!; // one for each
    places.set(attempt, heldPlaceOf(state, { topic, messageId, holdId }, chosenQueueId ?? 0));
  }
  return places;
}

export function requireRoom(count: number, { waitingCountMax }: DelayLimits): void {
  if (waitingCountMax === null || count < waitingCountMax) return;
  throw new BrokerError(
    'busy',
    `${count} delayed messages are waiting; the limit is ${waitingCountMax} (setting delayed-messages-max). Retry after some are delivered.`,
  );
}
