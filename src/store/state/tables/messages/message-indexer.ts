/**
 * Makes the tables that no snapshot carries out of the messages of the log: consume queues, keys and message list, behind
 * the rows of a snapshot, whose end they must reach.
 *
 * After a disaster recovery messages may be lost, and the log has a gap. The snapshot
 * says how many messages there were in all and where each queue ends, so message list and queues are as long
 * as they were; what stands for a lost message has no id, no key and leads nowhere.
 */

import { assert } from '../../../../base/assert.ts';
import { viewOf } from '../../../../base/bytes.ts';
import { CorruptionError } from '../../../../base/errors.ts';
import { advance, PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { newerRecordAt, recordPlaceAt } from '../../../../protocol/log/records.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import {
  type MessageIndexFields,
  MessageIndexReader,
} from '../../../../protocol/message/message-index-fields.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../../raft/entry.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import { TopicPlaces } from '../topics/topic-places.ts';
import type { CommittedEntry } from '../values.ts';
import { ConsumeQueues, type QueueShortage } from './consume-queues.ts';
import { DEDUP_WINDOW_BOUNDS, DedupWindow } from './dedup-window.ts';
import { HashIndex } from './hash-index.ts';
import { IndexTerms } from './index-terms.ts';
import { KeyIndex } from './key-index.ts';
import { MessageList } from './message-list.ts';
import { OnceKeys } from './once-keys.ts';
import { RowTrim } from './row-trim.ts';

/** A topic number that is never assigned, so no lookup finds a lost message. */
const NO_TOPIC = 0xffff_ffff;

/**
 * What is known of messages that nobody can read any more: the snapshot counts them, and what they did beside
 * being messages is in its rows. Their ids and keys are lost.
 */
export interface LostMessages {
  readonly messageCount: number;
  /** The highest store time, if a lost message had it; otherwise 0. */
  readonly newestStoreTimestampMs: number;
}

/** A range of a queue's offsets; the end is exclusive. */
export interface LostOffsets {
  readonly topicNumber: number;
  readonly queueId: number;
  readonly from: QueueOffset;
  readonly to: QueueOffset;
}

/** Appends the messages of the log to the tables that no snapshot carries. */
export class MessageIndexer {
  readonly #overlay: Overlay;
  readonly #logStart: PhysicalOffset;
  readonly #rows = new RowWriter();
  readonly #message = new MessageIndexReader();
  readonly #terms = new IndexTerms();
  readonly #topics: TopicPlaces;
  readonly #queues: ConsumeQueues;
  readonly #keys: KeyIndex;
  readonly #hashes: HashIndex;
  readonly #onceKeys: OnceKeys;
  readonly #messageList: MessageList;
  readonly #shortages: () => readonly QueueShortage[];
  readonly #wanted: { readonly next: number; readonly newestStoreTimestampMs: number };

  readonly #lost: LostMessages | null;
  readonly #lostOffsets: LostOffsets[] = [];
  /** Where the newest lost messages lay, at the latest; null: none were lost so far. */
  #lostAt: PhysicalOffset | null = null;
  /** Whether messages are lost before the next entry. */
  #isBehindLoss = false;

  constructor(overlay: Overlay, logStart: PhysicalOffset, lost: LostMessages | null) {
    this.#logStart = logStart;
    this.#lost = lost;
    this.#overlay = overlay;
    this.#topics = new TopicPlaces(overlay);
    this.#queues = new ConsumeQueues(overlay, this.#rows);
    this.#messageList = new MessageList(overlay, this.#rows);
    this.#hashes = new HashIndex(overlay, this.#rows, this.#messageList);
    this.#keys = new KeyIndex(overlay, this.#rows, this.#messageList, this.#hashes);
    this.#onceKeys = new OnceKeys(overlay, this.#messageList, this.#hashes);
    this.#shortages = this.#queues.rewind();
    this.#wanted = this.#messageList.rewind();
  }

  add({ type, payload, payloadOffset }: CommittedEntry): void {
    this.#endLoss(payloadOffset);
    if (type !== 'data') return;
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
    const view = viewOf(payload);
    for (let at = 0; at < payload.length;) {
      const place = recordPlaceAt(view, at);
      if (place.kind === 'newer') throw newerRecordAt(view, at);
      if (place.kind === 'message') this.#addMessage(bytes, view, at, advance(payloadOffset, at));
      at += place.sizeBytes;
    }
  }

  /** Marks a gap before the next entry. */
  lose(): void {
    assert(this.#lost !== null, 'what is known of lost messages was told');
    this.#isBehindLoss = true;
  }

  /**
   * With several gaps, all lost messages are put into the first: their real places are unknown,
   * and they are never looked up by offset. They are placed at the gap's end, so a log start inside it keeps them.
   */
  #endLoss(payloadOffset: PhysicalOffset): void {
    if (!this.#isBehindLoss || this.#lost === null) return;
    this.#isBehindLoss = false;
    const isFirst = this.#lostAt === null;
    // The lost messages are placed before the next entry's header, which may be where a log begins.
    const physicalOffset = PhysicalOffset(payloadOffset - ENTRY_HEADER_SIZE_BYTES - 1);
    this.#lostAt = physicalOffset;
    if (!isFirst) return;
    const { messageCount, newestStoreTimestampMs: storeTimestampMs } = this.#lost;
    const place = { queueId: 0, queueOffset: QueueOffset(0), physicalOffset, storeTimestampMs };
    const noTerms = new IndexTerms();
    for (let i = 0; i < messageCount; i++) {
      this.#messageList.append(NO_TOPIC, place, noTerms);
      this.#hashes.follow(NO_TOPIC, noTerms);
    }
  }

  writeDirty(): void {
    this.#queues.writeDirty();
    this.#messageList.writeDirty();
    this.#onceKeys.writeDirty();
  }

  /** @param nextOffset where the payload of the next entry lies, or would */
  finish(nextOffset: PhysicalOffset | null): readonly LostOffsets[] {
    if (nextOffset !== null) this.#endLoss(nextOffset);
    for (const { topicNumber, queueId, next, wanted } of this.#shortages()) {
      if (next < wanted) this.#fillQueue(topicNumber, queueId, next, wanted);
    }
    const { next, newestStoreTimestampMs } = this.#messageList;
    refuseUnless(
      this.#shortages().length === 0 &&
        next === this.#wanted.next &&
        newestStoreTimestampMs === this.#wanted.newestStoreTimestampMs,
      'the entries do not hold the messages that the snapshot counts',
    );
    this.writeDirty();
    const trim = new RowTrim(this.#overlay, this.#rows, {
      messageList: this.#messageList,
      window: new DedupWindow(this.#overlay, this.#rows, this.#messageList, DEDUP_WINDOW_BOUNDS),
      keys: this.#keys,
      queues: this.#queues,
    });
    trim.startClean();
    trim.writeDirty();
    return this.#lostOffsets;
  }

  /** Units that lead nowhere, for messages that are lost: a queue has no gap. */
  #fillQueue(topicNumber: number, queueId: number, from: QueueOffset, to: QueueOffset): void {
    const physicalOffset = this.#lostAt;
    if (physicalOffset === null) return;
    const nothing = { sizeBytes: 0, tagsCode: 0, storeTimestampMs: 0, orderKey: NO_ORDER };
    const unit = { physicalOffset, ...nothing };
    for (let at = from; at < to; at = advance(at, 1)) {
      this.#queues.append(topicNumber, queueId, at, unit);
    }
    this.#lostOffsets.push({ topicNumber, queueId, from, to });
  }

  #addMessage(bytes: Buffer, view: DataView, at: number, placedAt: PhysicalOffset): void {
    const message = this.#message.read(bytes, view, at);
    const { topic, physicalOffset } = message;
    refuseUnless(physicalOffset === placedAt, 'a message with the wrong physical offset');
    const found = this.#topics.find(topic, placedAt);
    refuseUnless(found !== null, 'a message whose topic is not in the snapshot');
    const terms = this.#terms.read(bytes, view, message);
    this.#messageList.append(found.number, message, terms);
    this.#hashes.follow(found.number, terms);
    if (terms.onceAt >= 0) this.#onceKeys.follow(found.number, terms);
    if (!found.isLive) return;
    if (!message.isHeld) this.#addToQueue(found.number, message);
    this.#keys.add(found.number, terms, message, null, this.#logStart);
  }

  #addToQueue(topicNumber: number, message: MessageIndexFields): void {
    const { queueId, queueOffset } = message;
    const { min, next } = this.#queues.range(topicNumber, queueId);
    // Purged: still in the log, but no longer in its queue.
    if (queueOffset < min) return;
    if (queueOffset > next) this.#fillQueue(topicNumber, queueId, next, queueOffset);
    const isNext = queueOffset === this.#queues.range(topicNumber, queueId).next;
    refuseUnless(isNext, 'a message with the wrong queue offset');
    this.#queues.append(topicNumber, queueId, queueOffset, message);
  }
}

/** The snapshot and the entries of the log must agree. */
function refuseUnless(condition: boolean, what: string): asserts condition {
  if (!condition) throw new CorruptionError(`Snapshot: ${what}`);
}
