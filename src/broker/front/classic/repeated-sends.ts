/**
 * Tells a retry from a message that an application sends again on purpose (docs/messages.md#repeated-sends). Classic
 * clients keep the id in the message object, so the leader takes both for repetitions. A send is a retry on proof that no OK
 * was written for the first.
 *
 * The leader stores a repeat in its place if it can tell (group/messaging/produce/repeat-check.ts). Any other duplicate that is no retry is
 * sent once more, under a sender that is used for nothing else, or fails if later sends have overtaken it.
 */

import type { PhysicalOffset } from '../../../base/units.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import {
  ask,
  BrokerError,
  type CallContext,
  type SendReceipt,
  type SendRequest,
} from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { nameOfFirstSend, nameOfSend, tellerOf, toldKeyOf } from '../../common/first-sends.ts';
import { CLASSIC_REPEATS as LIMITS } from '../../common/limits/produce.ts';
import { askToStore } from '../bundles.ts';
import type { Sight } from './clients/last-sends.ts';
import { NO_LISTENER, type Recipient } from './clients/producer-connection.ts';
import type { Environment } from './environment.ts';

export interface ClassicSend {
  /** Monotonic time by which the send had reached this node. */
  readonly arrivedAtMs: number;
  readonly request: SendRequest;
  readonly recipient: Recipient;
  readonly context: CallContext;
  /** The request's client id, without the mark of this node. */
  readonly clientId: string;
  /** Whether the send's connection has sent another message since. */
  readonly isOvertaken: () => boolean;
}

/** The suffix of a send's client id. A twin appears to come from another node, and a repeat from a producer of its own. */
export function suffixOf(sight: Sight, environment: Environment): string {
  const own = sight === 'repeat' ? ` ${environment.bootId} ${environment.nextRepeatNumber()}` : '';
  return sight === 'other' ? environment.nodeMark : `${own}${environment.nodeMark}2`;
}

/** Call this if the send ends with an error: this node can then prove that a repetition of the message is a retry. */
export function noteFailure({ request, recipient }: ClassicSend, environment: Environment): void {
  const [first] = request.messages;
  if (first !== undefined && recipient !== NO_LISTENER)
    environment.told.noteUnanswered(nameOfSend(first, suffixOf('other', environment)));
}

/**
 * @param receipts the leader's answer
 * @returns the receipts for the producer
 * @throws BrokerError
 */
export function receiptsToTell(
  send: ClassicSend,
  receipts: readonly SendReceipt[],
  environment: Environment,
): readonly SendReceipt[] | Promise<readonly SendReceipt[]> {
  const { brokerName, clock, told } = environment;
  const [first] = receipts;
  if (first === undefined || receipts.some(({ isOfKey }) => isOfKey)) return receipts;
  if (send.recipient.isCut) throw new BrokerError('timeout', 'The connection has closed.');
  const isTold =
    !receipts.some(({ duplicate }) => duplicate) &&
    told.tryTell(toldKeyOf(first, brokerName), send.arrivedAtMs, clock.monotonicMs());
  return isTold ? receipts : settle(send, receipts, environment);
}

/** Whether the broker group that took the first send releases the receipt to this group. Silence counts as no. */
async function isReleased(
  physicalOffset: PhysicalOffset,
  firstSend: string,
  claimedFrom: string,
  { clock, nodeGateway }: Environment,
): Promise<boolean> {
  const claim = { kind: 'receiptHeard', physicalOffset, firstSend, claimedFrom } as const;
  const context = { deadlineAtMonotonicMs: clock.monotonicMs() + LIMITS.claimMs, signal: NEVER };
  try {
    return !(await ask(nodeGateway, claim, context)).isHeard;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return false;
  }
}

/** Whether the send may be answered with this receipt. */
async function mayHave(
  first: SendReceipt,
  { recipient }: ClassicSend,
  environment: Environment,
): Promise<boolean> {
  const { brokerName, told } = environment;
  // The copy is from this connection and millisecond, as when the gateway has asked a second leader.
  if (first.firstBornTimestampMs === undefined)
    return told.claimOwnCopy(toldKeyOf(first, brokerName));
  const entryGroup = tellerOf(first, brokerName);
  if (recipient === NO_LISTENER || entryGroup === null) return false;
  const [key, firstSend] = [toldKeyOf(first, brokerName, entryGroup), nameOfFirstSend(first)];
  return entryGroup === brokerName
    ? told.prove(key, firstSend)
    : isReleased(key, firstSend, entryGroup, environment);
}

async function settle(
  send: ClassicSend,
  receipts: readonly SendReceipt[],
  environment: Environment,
): Promise<readonly SendReceipt[]> {
  // A batch is retried as a whole. Its first receipt stands for all.
  const first = receipts[0]!; // the caller has seen it
  const isPartlyNew = receipts.some(({ duplicate }) => duplicate !== first.duplicate);
  // The fate of one send's answer proves nothing about the copies of another send.
  const isOfOneSend = receipts.every(
    (each) =>
      each.firstBornTimestampMs === first.firstBornTimestampMs &&
      each.firstBornHost === first.firstBornHost,
  );
  if ((await mayHave(first, send, environment)) && !isPartlyNew && isOfOneSend) {
    if (first.firstBornTimestampMs !== undefined) environment.counters.classicRetries++;
    return receipts;
  }
  const anew = receipts.flatMap(({ duplicate }, at) => (duplicate || !isPartlyNew ? at : []));
  const stored = await storeAnew(send, anew, environment);
  const byPosition = new Map(anew.map((at, number) => [at, stored[number]]));
  return receipts.map((receipt, at) => byPosition.get(at) ?? receipt);
}

/** @param positions the positions of the messages in the send */
async function storeAnew(
  { clientId: own, context, isOvertaken, recipient, request }: ClassicSend,
  positions: readonly number[],
  environment: Environment,
): Promise<readonly SendReceipt[]> {
  const { clock } = environment;
  if (clock.monotonicMs() >= context.deadlineAtMonotonicMs) {
    throw new BrokerError(
      'timeout',
      'The broker group did not answer in time. Send the message again.',
    );
  }
  // Nobody would repeat a one-way send.
  if (recipient !== NO_LISTENER && isOvertaken()) throw brokerError('repeatOvertaken');
  const clientId = own + suffixOf('repeat', environment);
  const messages = positions.map((at) => request.messages[at]!); // one for each receipt
  return (await askToStore(environment, { ...request, clientId, messages }, context)).receipts;
}
