/**
 * Lets retention remove segments that contain held messages: each is rewritten at the end of the log, and its hold is
 * updated. The hold id stays, so a recall still finds it.
 */
import type { PhysicalOffset } from '../../../../base/units.ts';
import { writeStoreTimestamp } from '../../../../protocol/message/message-record.ts';
import type { HoldOfTopic } from '../../../../store/state/features/holds/holds-view.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';
import type { ReleaseLock } from '../../core/leader/message-locks.ts';
import { holdKey } from '../../core/leader/message-locks.ts';
import { commandRecord, type EncodedRecord } from '../../core/leader/proposer.ts';
import { allOutcomes, firstEntryOf } from './hold-batch.ts';

export class HoldCarrier {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /**
   * Rewrites a bounded number of the held messages before the offset.
   * @returns whether none is left there
   */
  async carryFrom(offset: PhysicalOffset): Promise<boolean> {
    const { holds } = this.#context.replica.state;
    let leftBytes: number = HOLDS.carriedSizeBytesMax;
    while (leftBytes > 0) {
      const found = holds.before(offset, HOLDS.batchCountMax);
      if (found.length === 0) return true;
      const batch = firstEntryOf(found);
      const topics = [...new Set(batch.map(({ topic }) => topic))];
      const sizes = await allOutcomes(topics.map((topic) => this.#carry(topic, batch)));
      const sizeBytes = sizes.reduce((sum, each) => sum + each, 0);
      // Every hold of the batch is locked right now.
      if (sizeBytes === 0) return false;
      leftBytes -= sizeBytes;
    }
    return false;
  }

  /** Rewrites the topic's messages of the batch. @returns their bytes */
  async #carry(topic: string, batch: readonly HoldOfTopic[]): Promise<number> {
    const { appender, locks, proposer } = this.#context;
    const term = proposer.requireTerm();
    const releases: ReleaseLock[] = [];
    const commands: EncodedRecord[] = [];
    let sizeBytes = 0;
    try {
      for (const hold of batch) {
        if (hold.topic !== topic) continue;
        const release = locks.tryLock(holdKey(hold));
        if (release === null) continue;
        releases.push(release);
        commands.push(...(await this.#recordsOf(hold)));
        sizeBytes += hold.sizeBytes;
      }
      if (commands.length > 0) {
        await appender.append(topic, 0, {
          term,
          messages: [],
          commands,
          sizeBytes,
          whenMoved: 'ignore',
        });
      }
      return sizeBytes;
    } finally {
      for (const release of releases) release();
    }
  }

  /** Empty if the message was delivered before it was locked. */
  async #recordsOf({ topic, holdId }: HoldOfTopic): Promise<readonly EncodedRecord[]> {
    const { log, state } = this.#context.replica;
    const hold = state.holds.get(topic, holdId);
    if (hold === null) return [];
    const bytes = (await log.readRecord(hold.physicalOffset, hold.sizeBytes)).slice();
    // The copy gets a new store time. Otherwise the next retention pass would rewrite it again.
    writeStoreTimestamp(bytes, this.#context.time.nowMs());
    return [commandRecord({ kind: 'holdMove', topic, holdId }), { kind: 'message', bytes }];
  }
}
