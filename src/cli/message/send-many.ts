/** Sends many messages, generated or read from a file, and prints a summary. */

import { createHistogram } from 'node:perf_hooks';
import { KIB } from '../../base/sizes.ts';
import type { CallOptions } from '../../client/routing-client.ts';
import { delay } from '../../io/pause.ts';
import { BrokerError, type OutgoingMessage, type SendReceipt } from '../../protocol/broker-api.ts';
import { textsLengthOf } from '../../protocol/message-contents.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Pace } from '../invocation/pace.ts';
import { Progress } from '../invocation/progress.ts';
import { plural } from '../output/text.ts';
import { ClusterSender } from './cluster-sender.ts';
import { type SendSummary, sendSummaryJson, sendSummaryText } from './message-output.ts';
import type { SourceMessage } from './message-source.ts';

/** Further failures are only counted. */
const REASONS_TOLD_MAX = 5;
/** All lanes get the same retry delay, so their retries are spread out. */
const QUOTA_RETRIES_PER_SECOND = 100;
/** Bounds of one request. With a rate, `perSecondMin` keeps the flow even. */
export const BATCH = { countMax: 128, sizeBytesMax: 256 * KIB, perSecondMin: 100 } as const;

export interface ManySends {
  readonly topic: string;
  /** Each item has the messages that were read together. */
  readonly messages: Iterable<readonly SourceMessage[]> | AsyncIterable<readonly SourceMessage[]>;
  readonly complete: (own: SourceMessage) => OutgoingMessage;
  /** null: unknown until the input ends. */
  readonly count: number | null;
  readonly inFlight: number;
  readonly isBatched: boolean;
  /** null: unlimited. */
  readonly perSecond: number | null;
}

interface Tally {
  sentCount: number;
  duplicateCount: number;
  refusedCount: number;
  unknownCount: number;
}

export async function sendMany(invocation: Invocation, sends: ManySends): Promise<CliExit> {
  const { environment, output, paint, signal } = invocation;
  const { clock, stderr } = environment;
  const tally: Tally = { sentCount: 0, duplicateCount: 0, refusedCount: 0, unknownCount: 0 };
  const latencyUs = createHistogram();
  const reasons = new Map<string, number>();
  const pace = sends.perSecond === null ? null : new Pace(invocation, sends.perSecond);
  const options = { signal, waitOut: quotaWaiter(invocation) };
  const sender = new ClusterSender(invocation);
  let bodyBytes = 0;
  let startedCount = 0;
  const startedAtMs = clock.monotonicMs();
  const progress = new Progress(stderr, clock, () => progressText(tally, sends.count, reasons));
  const batches = batchesOf(sends);
  const send = (batch: readonly OutgoingMessage[]) => sender.send(batch, options);
  const sendSerially = async (): Promise<void> => {
    while (!signal.aborted) {
      const { done, value: batch } = await batches.next();
      if (done === true) return;
      await pace?.take(batch.length);
      startedCount += batch.length;
      for (const { body } of batch) bodyBytes += body.length;
      const atMs = clock.monotonicMs();
      await tallySend(batch, send, tally, reasons);
      latencyUs.record(Math.max(1, Math.round((clock.monotonicMs() - atMs) * 1000)));
    }
  };
  const laneCount = Math.min(sends.inFlight, sends.count ?? sends.inFlight);
  // Wait for all lanes, so that nothing is sent after the error is reported.
  const ends = await Promise.allSettled(Array.from({ length: laneCount }, sendSerially));
  progress.stop();
  const failed = ends.find((end) => end.status === 'rejected');
  if (failed !== undefined && !signal.aborted) {
    if (tally.sentCount > 0)
      invocation.note(
        `${plural(tally.sentCount, 'message')} ${tally.sentCount === 1 ? 'was' : 'were'} sent before this:`,
      );
    throw failed.reason;
  }
  const hasSent = tally.sentCount > 0;
  const summary: SendSummary = {
    topic: sends.topic,
    ...tally,
    tookMs: clock.monotonicMs() - startedAtMs,
    p50Ms: hasSent ? latencyUs.percentile(50) / 1000 : null,
    p99Ms: hasSent ? latencyUs.percentile(99) / 1000 : null,
    bodySizeBytes: Math.round(bodyBytes / Math.max(1, startedCount)),
  };
  invocation.print(output === 'json' ? sendSummaryJson(summary) : sendSummaryText(summary, paint));
  for (const [reason, times] of [...reasons].slice(0, REASONS_TOLD_MAX)) {
    invocation.note(`${times} x ${reason}`);
  }
  if (signal.aborted) return CLI_EXIT.interrupted;
  if (tally.unknownCount > 0) return CLI_EXIT.unknown;
  return tally.refusedCount > 0 ? CLI_EXIT.refused : CLI_EXIT.ok;
}

function quotaWaiter(invocation: Invocation): NonNullable<CallOptions['waitOut']> {
  const { environment, note, signal } = invocation;
  const pace = new Pace(invocation, QUOTA_RETRIES_PER_SECOND);
  let isTold = false;
  return (error) => {
    const { reason } = error;
    if (reason?.code !== 'quotaRate') return null;
    const waitMs = Number(reason.values['waitMs']);
    if (!isTold) note(`slowing down: ${error.message}`);
    isTold = true;
    return delay(environment.clock, waitMs, signal).then(() => pace.take(1));
  };
}

/**
 * A batch goes to one queue, so its messages have one message group and priority. The lanes share this generator, which
 * serialises concurrent calls of `next`.
 */
async function* batchesOf(sends: ManySends): AsyncGenerator<readonly OutgoingMessage[], void> {
  const pacedMax = (sends.perSecond ?? Number.POSITIVE_INFINITY) / BATCH.perSecondMin;
  const countMax = sends.isBatched ? Math.min(BATCH.countMax, pacedMax) : 1;
  for await (const read of sends.messages) {
    let [batch, batchBytes]: [OutgoingMessage[], number] = [[], 0];
    for (const own of read) {
      const message = sends.complete(own);
      const sizeBytes = message.body.length + textsLengthOf(message);
      const [{ messageGroup, priority } = message] = batch;
      const isAlike = messageGroup === message.messageGroup && priority === message.priority;
      if (batch.length > 0 && (!isAlike || batchBytes + sizeBytes > BATCH.sizeBytesMax)) {
        yield batch;
        [batch, batchBytes] = [[], 0];
      }
      batchBytes += sizeBytes;
      if (batch.push(message) < countMax) continue;
      yield batch;
      [batch, batchBytes] = [[], 0];
    }
    if (batch.length > 0) yield batch;
  }
}

/** Rejects on errors that every later message would hit too. */
async function tallySend(
  batch: readonly OutgoingMessage[],
  send: (batch: readonly OutgoingMessage[]) => Promise<readonly SendReceipt[]>,
  tally: Tally,
  reasons: Map<string, number>,
): Promise<void> {
  try {
    const receipts = await send(batch);
    tally.sentCount += batch.length;
    tally.duplicateCount += receipts.filter(({ duplicate }) => duplicate).length;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    if (error.code === 'timeout') tally.unknownCount += batch.length;
    else if (error.code === 'busy' || error.code === 'standbyBehind')
      tally.refusedCount += batch.length;
    else if (batch.length === 1) throw error;
    else {
      // One message refuses its batch. Those before it are stored, as if each had been sent alone.
      for (const message of batch) await tallySend([message], send, tally, reasons);
      return;
    }
    reasons.set(error.message, (reasons.get(error.message) ?? 0) + batch.length);
  }
}

function progressText(
  { sentCount, refusedCount, unknownCount }: Tally,
  count: number | null,
  reasons: ReadonlyMap<string, number>,
): string {
  const errors = reasons.size > 0 ? `, ${refusedCount + unknownCount} failed` : '';
  if (count === null) return `sent ${sentCount}${errors}`;
  const percent = Math.floor((100 * (sentCount + refusedCount + unknownCount)) / count);
  return `sent ${sentCount} of ${count} (${percent}%)${errors}`;
}
