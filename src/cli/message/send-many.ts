/** Sends many messages, generated or read from a file, and prints a summary. */

import { createHistogram } from 'node:perf_hooks';
import type { CallOptions } from '../../client/routing-client.ts';
import { delay } from '../../io/pause.ts';
import { BrokerError, type OutgoingMessage, type SendReceipt } from '../../protocol/broker-api.ts';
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

export interface ManySends {
  readonly topic: string;
  readonly messages: Iterable<SourceMessage> | AsyncIterable<SourceMessage>;
  readonly complete: (own: SourceMessage) => OutgoingMessage;
  /** null: unknown until the input ends. */
  readonly count: number | null;
  readonly inFlight: number;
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
  const messages = asyncOf(sends.messages);
  const sendSerially = async (): Promise<void> => {
    while (!signal.aborted) {
      const { done, value: own } = await messages.next();
      if (done === true) return;
      await pace?.take(1);
      startedCount++;
      bodyBytes += own.body.length;
      const atMs = clock.monotonicMs();
      await tallySend(sender.send(sends.complete(own), options), tally, reasons);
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

/** The lanes share one async generator, which serialises concurrent calls of `next`. */
async function* asyncOf<T>(items: Iterable<T> | AsyncIterable<T>): AsyncGenerator<T, void> {
  yield* items;
}

/** Rejects on errors that every later message would hit too. */
async function tallySend(
  sending: Promise<SendReceipt>,
  tally: Tally,
  reasons: Map<string, number>,
): Promise<void> {
  try {
    const { duplicate } = await sending;
    tally.sentCount++;
    if (duplicate) tally.duplicateCount++;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    if (error.code === 'timeout') tally.unknownCount++;
    else if (error.code === 'busy' || error.code === 'standbyBehind') tally.refusedCount++;
    else throw error;
    reasons.set(error.message, (reasons.get(error.message) ?? 0) + 1);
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
