/**
 * Copies the messages of one queue that were first stored here, in order.
 *
 * Progress is saved after RocketMQ has answered, so it can be behind but never ahead. After a kill or a failed send, the
 * marks at RocketMQ tell what has arrived beyond it. They also tell when RocketMQ has lost the end of a queue.
 *
 * A message that RocketMQ does not show is not always lost: it may wait for a disk or a slave.
 */
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import { messagesThere, nameOf } from '../../client/rocketmq/queue-messages.ts';
import type { SourceQueue } from '../../client/rocketmq/source-cluster.ts';
import { saveOffset, sendBatch } from '../../client/rocketmq/writes.ts';
import {
  evenEndOf,
  importedFrom,
  importsInto,
  type QueuePart,
} from '../../client/stored-queues.ts';
import { delay } from '../../io/pause.ts';
import { decodeMessageRecords, type StoredMessage } from '../../protocol/message/message-record.ts';
import { RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import { plural } from '../output/text.ts';
import { keptFor } from './addressed-copies.ts';
import { type Batch, batchesOf } from './batches.ts';
import type { World } from './export-context.ts';
import { keyOf, offsetIn, originNoteOf, originOf } from './origin.ts';
import { destinationOf, type QueueProgress, queueRow, type Unconfirmed } from './progress.ts';

/** A queue without new messages is checked this often for a loss at RocketMQ. */
const IDLE_CHECK_MS = 60_000;
/** RocketMQ answers a send before it adds the message to its queue, so a missing message is looked for this many times. */
const DISPATCH_TRIES_MAX = 5;
const DISPATCH_PAUSE_MS = 200;
/** In controller mode a restarted master shows its last messages only when its slaves are back. */
const RESTART_MS_MAX = 20_000;
/** A master that has not shown an unconfirmed message for this long has lost it, perhaps with its topic. */
const UNCONFIRMED_MS_MAX = 3_600_000;
/** Offsets that a backward search reads at a time. */
const SEARCH_STEP_COUNT = 256;

interface Memory {
  /** When the last exported message was seen at RocketMQ; null: a send may have arrived beyond the saved progress. */
  checkedAtMs: number | null;
  /** Messages beyond the saved progress that RocketMQ has, with their offsets there. */
  readonly arrived: Map<number, number>;
  /** Messages that may be at RocketMQ already, mostly because their send got no answer. */
  readonly unanswered: Set<number>;
  /** Since when the queue at RocketMQ has been shorter than it should be. */
  shortSinceMs: number | null;
}

export class Copier {
  /** Messages copied by this process. */
  copiedCount = 0;
  readonly #world: World;
  readonly #memories = new Map<string, Memory>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Bounds the memory to the queues that exist. */
  keepOnly(parts: readonly QueuePart[]): void {
    const keys = new Set(parts.map(keyOf));
    for (const key of this.#memories.keys()) if (!keys.has(key)) this.#memories.delete(key);
  }

  /**
   * Copies up to `end`, or at least one page until the time is over.
   *
   * @returns the new progress @throws SourceError, BrokerError
   */
  async copy(
    part: QueuePart,
    saved: QueueProgress,
    end: number,
    untilMs: number,
  ): Promise<QueueProgress> {
    const { clock } = this.#world;
    const memory = this.#memoryOf(part);
    const { checkedAtMs } = memory;
    const isFresh = checkedAtMs !== null && clock.monotonicMs() - checkedAtMs < IDLE_CHECK_MS;
    if (saved.next >= end && isFresh) return saved;
    memory.checkedAtMs = null;
    const { unconfirmed, ...confirmed } = saved;
    let progress = await this.#afterLoss(part, confirmed);
    if (progress.next < saved.next) {
      // Other queues have lost messages too, and an earlier span of this queue must be sent first.
      for (const each of this.#memories.values()) each.checkedAtMs = null;
      return progress;
    }
    if (unconfirmed !== undefined && progress.thereNext === saved.thereNext)
      await this.#requireSettled(part, destinationOf(part, progress), unconfirmed);
    memory.shortSinceMs = null;
    if ((checkedAtMs === null || memory.arrived.size > 0) && progress.next < part.queue.next)
      await this.#findArrived(part, progress, memory);
    while (progress.next < end) {
      progress = await this.#copyPage(part, progress, end, memory);
      await this.#world.run.save(part.at, [queueRow(part, progress)]);
      if (clock.monotonicMs() >= untilMs) break;
    }
    memory.checkedAtMs = clock.monotonicMs();
    return progress;
  }

  #memoryOf(part: QueuePart): Memory {
    const memory = this.#memories.get(keyOf(part)) ?? {
      checkedAtMs: null,
      arrived: new Map(),
      unanswered: new Set(),
      shortSinceMs: null,
    };
    this.#memories.set(keyOf(part), memory);
    return memory;
  }

  async #copyPage(
    part: QueuePart,
    progress: QueueProgress,
    end: number,
    { arrived, unanswered }: Memory,
  ): Promise<QueueProgress> {
    const { here, run, pace, note } = this.#world;
    const imports = importsInto(part);
    const imported = imports.find(
      (row) => row.first <= progress.next && progress.next < evenEndOf(row),
    );
    if (imported !== undefined) return { ...progress, next: evenEndOf(imported) };
    const page = await here.read(part, progress.next, end);
    let { addressed, thereNext, repeatedCount } = progress;
    const owed: StoredMessage[] = [];
    for (const message of page.messages) {
      const thereOffset = arrived.get(message.queueOffset);
      if (keptFor(message) !== null) {
        const { from = message.queueOffset, to = 0 } = addressed ?? {};
        addressed = { from, to: Math.max(to, message.queueOffset + 1) };
      } else if (thereOffset === undefined) {
        if (importedFrom(part, message) === null) owed.push(message);
      } else if (owed.length === 0 && thereOffset >= thereNext) thereNext = thereOffset + 1;
      else {
        // It lies before an older message, which RocketMQ had lost. The search for a later loss relies on the order.
        unanswered.add(message.queueOffset);
        owed.push(message);
      }
    }
    for (const batch of batchesOf(owed, (offset) => originNoteOf(run.exportId, part, offset))) {
      await pace(batch.offsets.length);
      repeatedCount += batch.offsets.filter((offset) => unanswered.has(offset)).length;
      const offset = await this.#send(part, progress, batch);
      // The end of the queue may have been replaced since the last send, and this one would hide that.
      const before = { ...progress, next: page.next, thereNext };
      if (offset < thereNext || (await this.#fateOfLast(part, before)) !== 'kept')
        throw new SourceError(
          `${nameOf(destinationOf(part, progress))} no longer shows its last messages`,
        );
      thereNext = offset + batch.offsets.length;
    }
    for (const known of [arrived, unanswered])
      for (const offset of known.keys()) if (offset < page.next) known.delete(offset);
    const lostCount = page.next - progress.next - page.messages.length;
    if (lostCount > 0) {
      const place = `${part.topic.topic}/${part.queue.queueId} of ${part.at.brokerGroup}`;
      note(`${place}: ${lostCount} messages were removed here before they were exported`);
    }
    const counts = { repeatedCount, lostCount: progress.lostCount + lostCount };
    return { ...progress, ...counts, ...(addressed && { addressed }), next: page.next, thereNext };
  }

  /** @returns the offset of the first message at RocketMQ @throws SourceError while it is neither confirmed nor shown */
  async #send(part: QueuePart, progress: QueueProgress, batch: Batch): Promise<number> {
    const { there, run, clock } = this.#world;
    const [to, count] = [destinationOf(part, progress), batch.offsets.length];
    const master = await there.processOf(to.broker);
    const { offset, code } = await sendBatch(there.connection(to.broker), to, batch).catch(
      (error) => {
        if (error instanceof SourceError && error.code === null)
          for (const each of batch.offsets) this.#memoryOf(part).unanswered.add(each);
        throw error;
      },
    );
    this.copiedCount += count;
    if (code === RESPONSE_CODE.success) return offset;
    const unconfirmed = { code, offset, count, master, atMs: clock.wallMs() };
    await run.save(part.at, [queueRow(part, { ...progress, unconfirmed })]);
    if (await this.#isShown(to, unconfirmed)) return offset;
    throw notConfirmed(to, unconfirmed);
  }

  async #isShown(to: SourceQueue, { offset, count }: Unconfirmed): Promise<boolean> {
    const { there, clock, signal } = this.#world;
    for (let tries = 0; tries < DISPATCH_TRIES_MAX; tries++) {
      if ((await there.end(to)) >= offset + count) return true;
      await delay(clock, DISPATCH_PAUSE_MS, signal);
    }
    return false;
  }

  /** @throws SourceError until RocketMQ shows the offsets of the messages, or can no longer have them */
  async #requireSettled(part: QueuePart, to: SourceQueue, sent: Unconfirmed): Promise<void> {
    const { there, clock } = this.#world;
    if ((await there.end(to)) >= sent.offset + sent.count) return;
    const isSameMaster = (await there.processOf(to.broker)) === sent.master;
    if (isSameMaster && clock.wallMs() - sent.atMs < UNCONFIRMED_MS_MAX)
      throw notConfirmed(to, sent);
    await this.#requireRestartOver(part, to);
  }

  /** @throws SourceError while a queue that is too short may only be late */
  async #requireRestartOver(part: QueuePart, to: SourceQueue): Promise<void> {
    const { there, clock } = this.#world;
    const memory = this.#memoryOf(part);
    const settings = await there.masterSettings(to.broker);
    memory.shortSinceMs ??= clock.monotonicMs();
    const isEarly = clock.monotonicMs() - memory.shortSinceMs < RESTART_MS_MAX;
    if (isEarly && settings?.get('enableControllerMode') === 'true')
      throw new SourceError(`${nameOf(to)} does not show its last messages yet`);
  }

  /** What has become of the last message that the progress counts. */
  async #fateOfLast(
    part: QueuePart,
    progress: QueueProgress,
  ): Promise<'kept' | 'replaced' | 'unshown'> {
    const { there, clock, signal } = this.#world;
    const { thereFirst, thereNext } = progress;
    const to = destinationOf(part, progress);
    if (thereNext === thereFirst) return 'kept';
    for (let tries = 0; tries < DISPATCH_TRIES_MAX; tries++) {
      const { records, end } = await there.pull(to, thereNext - 1, 0, { countMax: 1 });
      const [last] = decodeMessageRecords(records);
      if (last?.queueOffset === thereNext - 1)
        return this.#isCounted(part, progress, last) ? 'kept' : 'replaced';
      // Retention and compaction leave no message at the offset. After a loss, another message takes it.
      if (end >= thereNext) return 'kept';
      await delay(clock, DISPATCH_PAUSE_MS, signal);
    }
    return 'unshown';
  }

  async #findArrived(part: QueuePart, progress: QueueProgress, { arrived }: Memory): Promise<void> {
    const to = destinationOf(part, progress);
    arrived.clear();
    for await (const message of messagesThere(this.#world.there, to, progress.thereNext)) {
      const offset = this.#offsetOf(part, message);
      if (offset !== null && offset >= progress.next) arrived.set(offset, message.queueOffset);
    }
  }

  /** A RocketMQ that flushes or replicates in the background loses acknowledged messages in a crash. They are sent again. */
  async #afterLoss(part: QueuePart, progress: QueueProgress): Promise<QueueProgress> {
    const { there, run, note } = this.#world;
    const { first, thereFirst, thereNext } = progress;
    const to = destinationOf(part, progress);
    if (thereNext === thereFirst) return this.#withinQueue(to, progress);
    const fate = await this.#fateOfLast(part, progress);
    if (fate === 'kept') return progress;
    if (fate === 'unshown') await this.#requireRestartOver(part, to);
    const [min, end] = [Math.max(thereFirst, await there.first(to)), await there.end(to)];
    let last: Exported | null = null;
    for (let at = Math.min(thereNext, end); at > min && last === null; at -= SEARCH_STEP_COUNT)
      last = await this.#lastExported(part, progress, Math.max(min, at - SEARCH_STEP_COUNT), at);
    const keptEnd = last === null ? Math.min(thereFirst, end) : last.thereOffset + 1;
    // Other messages take the lost offsets, and a group that had passed those would skip them.
    for (const [name, offsets] of await there.offsets(to.broker)) {
      const group = name.slice(to.topic.length + 1);
      if (name === `${to.topic}@${group}` && (offsets.get(to.queueId) ?? 0) > keptEnd)
        await saveOffset(there.connection(to.broker), to, group, keptEnd);
    }
    note(
      `${nameOf(to)}: RocketMQ has lost exported messages from ${keptEnd} on; they are sent again`,
    );
    const { from = keptEnd, to: reusedEnd = thereNext } = progress.reused ?? {};
    const reused = { from: Math.min(from, keptEnd), to: Math.max(reusedEnd, thereNext) };
    const kept = { thereFirst: Math.min(thereFirst, keptEnd), thereNext: keptEnd, reused };
    const rewound = { ...progress, ...kept, next: last === null ? first : last.offset + 1 };
    await run.save(part.at, [queueRow(part, rewound)]);
    return rewound;
  }

  /** Nothing was exported yet, but RocketMQ may have lost messages of its own. */
  async #withinQueue(to: SourceQueue, progress: QueueProgress): Promise<QueueProgress> {
    const end = Math.min(progress.thereFirst, await this.#world.there.end(to));
    return { ...progress, thereFirst: end, thereNext: end };
  }

  /** The last message in [from, to) at RocketMQ that the progress counts. */
  async #lastExported(
    part: QueuePart,
    progress: QueueProgress,
    from: number,
    to: number,
  ): Promise<Exported | null> {
    const queue = destinationOf(part, progress);
    let last: Exported | null = null;
    for await (const message of messagesThere(this.#world.there, queue, from, to)) {
      if (this.#isCounted(part, progress, message))
        last = { offset: this.#offsetOf(part, message) ?? 0, thereOffset: message.queueOffset };
    }
    return last;
  }

  #isCounted(part: QueuePart, { next }: QueueProgress, message: StoredMessage): boolean {
    return (this.#offsetOf(part, message) ?? next) < next;
  }

  #offsetOf(part: QueuePart, message: StoredMessage): number | null {
    return offsetIn(part, originOf(this.#world.run.exportId, message));
  }
}

function notConfirmed(to: SourceQueue, { code, count }: Unconfirmed): SourceError {
  const what = `${plural(count, 'message')} in ${nameOf(to)}`;
  return new SourceError(
    `RocketMQ has stored ${what} that its disk or slave has not confirmed`,
    code,
  );
}

interface Exported {
  readonly offset: number;
  readonly thereOffset: number;
}
