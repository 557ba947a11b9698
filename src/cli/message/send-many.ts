/** Sends many messages, generated or read from a file, and prints a summary. */

import { createHistogram } from 'node:perf_hooks';
import { KIB } from '../../base/sizes.ts';
import type { MessagingClient } from '../../client/messaging/messaging-client.ts';
import { MessagingError } from '../../client/messaging/messaging-error.ts';
import { delay } from '../../io/pause.ts';
import type { OutgoingMessage } from '../../protocol/broker-api.ts';
import { textsLengthOf } from '../../protocol/message-contents.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Pace } from '../invocation/pace.ts';
import { Progress } from '../invocation/progress.ts';
import { plural } from '../output/text.ts';
import { type SendSummary, sendSummaryJson, sendSummaryText } from './message-output.ts';
import type { SourceMessage } from './message-source.ts';
import { brokerErrorOf, newMessageOf, withMessaging } from './messaging.ts';

/** Further failures are only counted. */
const REASONS_TOLD_MAX = 5;
/** Bounds of the messages that are sent at once. With a rate, `perSecondMin` keeps the flow even. */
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

export function sendMany(invocation: Invocation, sends: ManySends): Promise<CliExit> {
  const target = { topic: sends.topic, named: invocation.brokerGroup.brokerGroup };
  return withMessaging(invocation, target, ({ mq }) => sendThrough(mq, invocation, sends));
}

async function sendThrough(
  mq: MessagingClient,
  invocation: Invocation,
  sends: ManySends,
): Promise<CliExit> {
  const { environment, output, paint, signal } = invocation;
  const { clock, stderr } = environment;
  const tally: Tally = { sentCount: 0, duplicateCount: 0, refusedCount: 0, unknownCount: 0 };
  const latencyUs = createHistogram();
  const reasons = new Map<string, number>();
  const pace = sends.perSecond === null ? null : new Pace(invocation, sends.perSecond);
  const send = senderOf(mq, invocation, { tally, reasons });
  let bodyBytes = 0;
  let startedCount = 0;
  const startedAtMs = clock.monotonicMs();
  const progress = new Progress(stderr, clock, () => progressText(tally, sends.count, reasons));
  const batches = batchesOf(sends);
  const sendSerially = async (): Promise<void> => {
    while (!signal.aborted) {
      const { done, value: batch } = await batches.next();
      if (done === true) return;
      await pace?.take(batch.length);
      startedCount += batch.length;
      for (const { body } of batch) bodyBytes += body.length;
      const atMs = clock.monotonicMs();
      await send(batch);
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

/** The lanes share this generator, which serialises concurrent calls of `next`. */
async function* batchesOf(sends: ManySends): AsyncGenerator<readonly OutgoingMessage[], void> {
  const pacedMax = (sends.perSecond ?? Number.POSITIVE_INFINITY) / BATCH.perSecondMin;
  const countMax = sends.isBatched ? Math.min(BATCH.countMax, pacedMax) : 1;
  for await (const read of sends.messages) {
    let [batch, batchBytes]: [OutgoingMessage[], number] = [[], 0];
    for (const own of read) {
      const message = sends.complete(own);
      const sizeBytes = message.body.length + textsLengthOf(message);
      if (batch.length > 0 && batchBytes + sizeBytes > BATCH.sizeBytesMax) {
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

/**
 * The result stores a batch in its order, and waits for a quota however long it takes. It rejects on errors that every later
 * message would hit too, and on the refusal of one message, after storing those before it.
 */
function senderOf(
  mq: MessagingClient,
  { environment, note, signal }: Invocation,
  { tally, reasons }: { readonly tally: Tally; readonly reasons: Map<string, number> },
): (batch: readonly OutgoingMessage[]) => Promise<void> {
  let isSlowed = false;
  const onRetry = ({ message, status }: MessagingError): void => {
    if (isSlowed || status?.reason !== 'quotaRate') return;
    isSlowed = true;
    note(`slowing down: ${message}`);
  };
  return async function send(batch): Promise<void> {
    const isAlone = batch.length === 1 && batch[0]?.messageGroup === undefined;
    const options = { signal, onRetry, isAlone, ...(batch.length > 1 && { order: 'input' }) };
    const ends = await Promise.allSettled(
      batch.map((each) => mq.send(newMessageOf(each), { ...options, messageId: each.messageId })),
    );
    for (const [at, end] of ends.entries()) {
      if (end.status === 'fulfilled') {
        tally.sentCount++;
        if (end.value.isDuplicate) tally.duplicateCount++;
        continue;
      }
      const own: unknown = end.reason;
      if (!(own instanceof MessagingError)) throw own;
      const failure =
        own.reason === 'earlierFailed' && own.cause instanceof MessagingError ? own.cause : own;
      if (failure.status?.reason === 'quotaRate' && !failure.isInDoubt) {
        onRetry(failure);
        await delay(environment.clock, Number(failure.status.values?.['waitMs']), signal);
        return send(batch.slice(at));
      }
      const { code, message } = brokerErrorOf(failure);
      if (code !== 'timeout' && code !== 'busy' && code !== 'standbyBehind') throw failure;
      tally[
        code === 'timeout' && (own === failure || own.isInDoubt) ? 'unknownCount' : 'refusedCount'
      ]++;
      reasons.set(message, (reasons.get(message) ?? 0) + 1);
    }
  };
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
