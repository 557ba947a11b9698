/**
 * The log may lose its beginning although a message there waits for its time: the message is written again at the end,
 * and its hold says so. Its name stays, so a recall finds it.
 */
import type { PhysicalOffset } from '../../../base/units.ts';
import { writeStoreTimestamp } from '../../../protocol/message/message-record.ts';
import type { HoldOfTopic } from '../../../store/state/features/holds/holds-view.ts';
import { HOLDS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import type { ReleaseLock } from '../leader/message-locks.ts';
import { holdKey } from '../leader/message-locks.ts';
import { commandRecord, type EncodedRecord } from '../leader/proposer.ts';

export class HoldCarrier {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /**
   * A bounded portion of what lies before the offset.
   *
   * @returns whether nothing is left there
   */
  async carryFrom(offset: PhysicalOffset): Promise<boolean> {
    const { holds } = this.#context.replica.state;
    let leftBytes: number = HOLDS.carriedSizeBytesMax;
    while (leftBytes > 0) {
      const found = holds.before(offset, HOLDS.batchCountMax);
      if (found.length === 0) return true;
      const sizeBytes = await this.#carry(found);
      // Somebody decides about all of them right now.
      if (sizeBytes === 0) return false;
      leftBytes -= sizeBytes;
    }
    return false;
  }

  /** Of one topic, what fits in one entry. */
  async #carry(found: readonly HoldOfTopic[]): Promise<number> {
    const { appender, locks, proposer } = this.#context;
    const term = proposer.requireTerm();
    const topic = found[0]?.topic ?? '';
    const releases: ReleaseLock[] = [];
    const commands: EncodedRecord[] = [];
    let sizeBytes = 0;
    try {
      for (const hold of found) {
        if (hold.topic !== topic || (sizeBytes > 0 && isFull(sizeBytes, hold))) break;
        const release = locks.tryLock(holdKey(hold));
        if (release === null) continue;
        releases.push(release);
        commands.push(...(await this.#recordsOf(hold)));
        sizeBytes += hold.sizeBytes;
      }
      if (commands.length > 0) {
        await appender.append(topic, 0, { term, messages: [], commands, sizeBytes });
      }
      return sizeBytes;
    } finally {
      for (const release of releases) release();
    }
  }

  /** Nothing, when it was delivered before it was locked. */
  async #recordsOf({ topic, holdId }: HoldOfTopic): Promise<readonly EncodedRecord[]> {
    const { log, state } = this.#context.replica;
    const hold = state.holds.get(topic, holdId);
    if (hold === null) return [];
    const bytes = (await log.readRecord(hold.physicalOffset, hold.sizeBytes)).slice();
    // It is as old as its place: else the next look would carry it again.
    writeStoreTimestamp(bytes, this.#context.time.nowMs());
    return [commandRecord({ kind: 'holdMove', topic, holdId }), { kind: 'message', bytes }];
  }
}

function isFull(sizeBytes: number, next: HoldOfTopic): boolean {
  return sizeBytes + next.sizeBytes > HOLDS.batchSizeBytesMax;
}
