/** Gathers consecutive entries into the blocks of one object, with their index. */

import { crc32, crc32OfRange } from '../../../base/crc32.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { decodeMembership } from '../../../protocol/log/membership-codec.ts';
import type { MessageIndexFields } from '../../../protocol/message/message-index-fields.ts';
import { jsonOfMembership } from '../../offline/backup/backup-facts.ts';
import type { Command } from '../../state/features/commands.ts';
import { singly } from '../../state/tables/consumers/formats.ts';
import {
  type Entry,
  isLink,
  payloadOf,
  type RecordVisitor,
  timeOfCommand,
  visitRecords,
} from '../format/entries.ts';
import type { ManifestRecord, Position } from '../format/records.ts';
import { shardsOf, TERM, termsOfRange } from '../format/terms.ts';
import type { ArchiveLimits } from '../limits.ts';

/** What one piece hands on to the next. */
export type Carried = Pick<
  ManifestRecord,
  'to' | 'memberships' | 'brokerGroups' | 'logStartOffset' | 'runIndex'
>;

const DELETIONS: readonly Command['kind'][] = ['topicDelete', 'groupDelete', 'groupLeave'];
const KEY_SEPARATOR = 0x20;
/** Queues of pulling groups whose last saved offset is remembered. */
const SAVED_OFFSETS_MAX = 20_000;
/** A piece waits for an entry with a time until it has this multiple of `blockCountMax` blocks. */
const BLOCK_COUNT_FACTOR_MAX = 2;

export function savedOffsets(): LruCache<string, number> {
  return new LruCache(SAVED_OFFSETS_MAX);
}

export class PieceBuilder implements RecordVisitor {
  readonly from: Position;
  /** The latest time in the piece's entries. */
  latestMs: number;
  readonly #limits: ArchiveLimits;
  readonly #saved: LruCache<string, number>;
  readonly #nowMs: number;
  readonly #carried: Carried;
  readonly #blocks: Uint8Array[] = [];
  readonly #hashes: number[][] = [];
  readonly #lastIndexes: number[] = [];
  readonly #linkBlocks = new Set<number>();
  #open = {
    entries: [] as Uint8Array[],
    sizeBytes: 0,
    hashes: [] as number[],
    terms: new Set<string>(),
    topics: new Set<string>(),
  };
  #messageCount: number;
  #isTimed = false;

  /** @param nowMs later times in the entries are from a clock that was ahead */
  constructor(
    before: Carried,
    times: { latestMs: number; nowMs: number },
    saved: LruCache<string, number>,
    limits: ArchiveLimits,
  ) {
    const { to, memberships, brokerGroups, logStartOffset, runIndex } = before;
    this.from = to;
    this.#carried = {
      to,
      memberships: memberships.slice(-1),
      brokerGroups,
      logStartOffset,
      runIndex,
    };
    this.#messageCount = to.messageCount;
    this.latestMs = times.latestMs;
    this.#nowMs = times.nowMs;
    this.#saved = saved;
    this.#limits = limits;
  }

  get carried(): Carried {
    return this.#carried;
  }

  /** A piece should end with an entry that has a time, because that time then holds for the whole piece. */
  get isFull(): boolean {
    const { blockCountMax } = this.#limits;
    return this.#blocks.length >= (this.#isTimed ? 1 : BLOCK_COUNT_FACTOR_MAX) * blockCountMax;
  }

  add(entry: Entry): void {
    const { bytes, desc, tip } = entry;
    this.#isTimed = false;
    visitRecords(entry, this);
    if (desc.type === 'config') {
      const decoded = decodeMembership(payloadOf(entry));
      if (decoded.kind === 'problem')
        throw new CorruptionError(`Entry ${desc.index}: ${decoded.problem}`);
      this.#carried.memberships.push(
        jsonOfMembership({ index: desc.index, membership: decoded.membership }),
      );
    }
    const { index, term, end, headerCrc } = tip;
    this.#carried.to = { index, term, end, headerCrc, messageCount: this.#messageCount };
    this.#open.entries.push(bytes);
    this.#open.sizeBytes += bytes.length;
    if (this.#open.sizeBytes >= this.#limits.blockSizeBytes) this.#closeBlock();
  }

  /** @returns null if the piece has no entry */
  finish() {
    if (this.#open.entries.length > 0) this.#closeBlock();
    if (this.#blocks.length === 0) return null;
    const blocks = [...this.#blocks.splice(0), ...shardsOf(this.#hashes.splice(0))];
    return { blocks, lastIndexes: this.#lastIndexes, linkBlocks: [...this.#linkBlocks] };
  }

  onMessage({ id, keys, storeTimestampMs, topic }: MessageIndexFields, payload: Buffer): void {
    const { hashes, topics } = this.#open;
    this.#messageCount++;
    this.#noteTime(storeTimestampMs);
    topics.add(topic);
    if (id !== null) hashes.push(crc32OfRange(payload, id.from, id.to));
    if (keys === null) return;
    for (let [from, at] = [keys.from, keys.from]; at <= keys.to; at++) {
      if (at < keys.to && payload[at] !== KEY_SEPARATOR) continue;
      if (at > from) hashes.push(crc32OfRange(payload, from, at));
      from = at + 1;
    }
  }

  onCommand(command: Command): void {
    this.#noteTime(timeOfCommand(command));
    for (const term of this.#termsOf(command)) this.#open.terms.add(term);
    // The remembered offsets say nothing about a later topic or consumer group of the same name.
    if (DELETIONS.includes(command.kind)) this.#saved.clear();
    if (isLink(command)) this.#linkBlocks.add(this.#blocks.length);
    if (command.kind === 'advanceLogStart') this.#carried.logStartOffset = command.physicalOffset;
    if (command.kind !== 'brokerGroupPut') return;
    const { brokerGroup: name, heir } = command;
    const { brokerGroups, to } = this.#carried;
    const known = brokerGroups.find((each) => each.name === name);
    const retiredIndex = heir === '' ? null : (known?.retiredIndex ?? to.index + 1);
    const row = { name, sinceIndex: known?.sinceIndex ?? to.index + 1, retiredIndex };
    this.#carried.brokerGroups = [...brokerGroups.filter((each) => each !== known), row];
  }

  #noteTime(atMs: number): void {
    if (atMs === 0 || atMs < this.latestMs || atMs > this.#nowMs) return;
    this.latestMs = atMs;
    this.#isTimed = true;
  }

  /** Under these terms a search finds what became of a message (../../trace/command-events.ts). */
  #termsOf(command: Command): readonly string[] {
    if (command.kind === 'advanceLogStart') return [TERM.logStart];
    if (command.kind === 'deadLetterCopied')
      return [TERM.place(command.deadLetterTopic, command.letterQueueId, command.letterOffset)];
    if (!('topic' in command)) return [];
    const { topic } = command;
    if (command.kind === 'messagesCarry') return [TERM.carried(topic)];
    if ('holdId' in command) return [TERM.hold(command.holdId)];
    if (command.kind === 'holdEnd') return command.holds.map(({ holdId }) => TERM.hold(holdId));
    if (command.kind === 'topicPurge' || command.kind === 'topicDelete')
      return [TERM.wholeTopic(topic)];
    if (command.kind === 'acknowledge')
      return singly(command.deliveries).map(({ queueId, queueOffset }) =>
        TERM.place(topic, queueId, queueOffset),
      );
    if (command.kind === 'changeInvisible' || command.kind === 'redeliver')
      return [TERM.place(topic, command.queueId, command.queueOffset)];
    if (command.kind === 'deliver') {
      return command.queues.flatMap(({ deliveries, nextOffset, queueId }) => [
        ...this.#termsOfMove(command.group, topic, queueId, nextOffset),
        ...singly(deliveries).map(({ queueOffset }) => TERM.place(topic, queueId, queueOffset)),
      ]);
    }
    return command.kind === 'offsetSave'
      ? this.#termsOfMove(command.group, topic, command.queueId, command.queueOffset)
      : [];
  }

  #termsOfMove(group: string, topic: string, queueId: number, to: number): readonly string[] {
    const key = `${group} ${topic} ${queueId}`;
    const from = this.#saved.get(key);
    this.#saved.set(key, to);
    return from === undefined ? [TERM.wholeTopic(topic)] : termsOfRange(topic, queueId, from, to);
  }

  #closeBlock(): void {
    const { entries, hashes, terms, topics } = this.#open;
    for (const term of [...terms, ...[...topics].map(TERM.topic)]) hashes.push(crc32(term));
    this.#blocks.push(Buffer.concat(entries));
    this.#hashes.push(hashes);
    this.#lastIndexes.push(this.#carried.to.index);
    this.#open = { entries: [], sizeBytes: 0, hashes: [], terms: new Set(), topics: new Set() };
  }
}
