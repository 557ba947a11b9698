/**
 * Lists what a lost branch holds, in its order. A first pass notes what later records say about earlier ones, a search
 * before the fork finds the messages that were acknowledged or decided after it, and a second pass lists.
 *
 * A message that retention has carried forward is listed where its original was, if the branch no longer has that.
 */

import { CorruptionError } from '../../../base/errors.ts';
import { advance, LogIndex, type PhysicalOffset, type Term } from '../../../base/units.ts';
import { type DeathInGroup, parseDeath } from '../../../protocol/dead-letter-origin.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import { NewerRecord } from '../../../protocol/wire/newer-record.ts';
import { ENTRY_HEADER_SIZE_BYTES, type EntryDesc } from '../../../raft/entry.ts';
import type { Command } from '../../state/features/commands.ts';
import { isPassedOn } from '../../state/features/holds/outbound.ts';
import type { KvStore } from '../../state/kv/kv-store.ts';
import { singly } from '../../state/tables/consumers/formats.ts';
import { dumpLog } from '../inspect/dump-log.ts';
import type { ReadDisk } from '../inspect/read-disk.ts';
import { BranchNotes, factsOf } from './branch-notes.ts';
import { handOverOf, retryOf } from './handed-over-retry.ts';
import type { LastState } from './last-state.ts';
import type { LostBranch } from './lost-branches.ts';
import { changeOf, type LostEntry, type LostItem, type LostMessage } from './lost-items.ts';
import {
  type FoundMessage,
  type FoundRecord,
  foundRecordsOf,
  groupOfSentBack,
  messagesIn,
  roleOf,
} from './record-roles.ts';

const WITHDRAWALS: readonly string[] = ['rolled back', 'recalled'];
/** The outcomes of holds that a client or an operator chose. */
const DECISIONS: readonly string[] = ['committed', ...WITHDRAWALS];

export interface ListOptions {
  readonly disk: ReadDisk;
  /** A scratch store, which is emptied first. */
  readonly scratch: KvStore;
  readonly signal: AbortSignal;
  readonly onItem: (item: LostItem) => Promise<void>;
  /** Given for a broker group that was declared lost. Of the entries that it covers, only what was left is listed. */
  readonly last?: LastState | undefined;
}

interface ReadEntry {
  readonly desc: EntryDesc;
  readonly payload: Uint8Array;
  /** null if the records cannot be decoded. */
  readonly records: readonly FoundRecord[] | null;
}

/** @returns where the branch begins in the log; null if none of its entries can be read */
export async function listLoss(
  branch: LostBranch,
  options: ListOptions,
): Promise<PhysicalOffset | null> {
  await options.scratch.clear();
  return new Lister(branch, options).run();
}

class Lister {
  readonly #branch: LostBranch;
  readonly #options: ListOptions;
  readonly #notes: BranchNotes;
  #forkOffset: PhysicalOffset | null = null;
  /** The physical offsets that each piece covers, as far as the first pass has come. */
  readonly #spans: { from: number; end: number }[] = [];
  /** By the physical offset of the missing original: the entry with the first copy. */
  readonly #carried = new Map<number, LostEntry>();
  /** The last message from a client, as long as no later entry was skipped. */
  #lastSent: { readonly term: Term; readonly offset: PhysicalOffset } | null = null;

  constructor(branch: LostBranch, options: ListOptions) {
    this.#branch = branch;
    this.#options = options;
    this.#notes = new BranchNotes(options.scratch);
  }

  async run(): Promise<PhysicalOffset | null> {
    const { firstOwnIndex, pieces, unreadable } = this.#branch;
    const { onItem } = this.#options;
    for (const { directory, firstIndex, lastIndex } of pieces) {
      const span = { from: Number.POSITIVE_INFINITY, end: 0 };
      this.#spans.push(span);
      await this.#read(directory, firstIndex, lastIndex, (entry) => {
        span.from = Math.min(span.from, entry.desc.physicalOffset);
        span.end = entry.desc.physicalOffset + entry.desc.sizeBytes;
        return this.#note(entry);
      });
    }
    this.#notes.rewind();
    await this.#searchBeforeFork();
    for (const range of unreadable) await onItem({ kind: 'unreadable', ...range });
    const carried = [...this.#carried].sort(([a], [b]) => b - a);
    for (const [at, { directory, firstIndex, lastIndex }] of pieces.entries()) {
      const { from } = this.#spans[at]!; // one for each piece
      for (const [offset, entry] of carried
        .splice(carried.findLastIndex(([each]) => each >= from) + 1)
        .reverse())
        for (const item of this.#ofCarried(entry, offset)) await onItem(item);
      this.#lastSent = null;
      await this.#read(directory, firstIndex, lastIndex, async (entry) => {
        const items = this.#itemsOf(entry);
        if (entry.desc.index < firstOwnIndex) return;
        for (const item of items) await onItem(item);
      });
    }
    return this.#forkOffset;
  }

  async #note({ desc, records }: ReadEntry): Promise<void> {
    const notes = this.#notes;
    this.#forkOffset ??= desc.physicalOffset;
    for (const record of records ?? []) {
      if (record.kind === 'message') {
        notes.add(record);
        continue;
      }
      const { command } = record;
      for (const found of messagesIn(record)) this.#noteCarried(desc, found);
      if (command.kind === 'topicDelete') notes.topicDeleted(command.topic);
      if (command.kind === 'pullSwitch' && command.isPulled)
        notes.pullsBegan(command.group, command.topic);
      const handOver = handOverOf(command, this.#forkOffset);
      if (handOver !== null) notes.wantRecord(handOver);
      if (command.kind === 'acknowledge') {
        for (const each of singly(command.deliveries))
          notes.want({ topic: command.topic, ...each });
      }
      if (command.kind !== 'holdEnd' || command.outcome === '') continue;
      for (const hold of command.holds) {
        notes.holdEnded(hold.holdId, command.outcome);
        if (DECISIONS.includes(command.outcome)) notes.want(hold);
      }
    }
    await notes.settle();
  }

  /** After a failover, an original that no piece has is with the survivors, unless entries are unreadable. */
  #noteCarried(desc: EntryDesc, found: FoundMessage): void {
    const { firstOwnIndex, unreadable } = this.#branch;
    const offset = found.message.physicalOffset;
    const mayBeLost = this.#options.last !== undefined || unreadable.length > 0;
    if (!mayBeLost || desc.index < firstOwnIndex || this.#carried.has(offset)) return;
    if (this.#spans.some(({ from, end }) => from <= offset && offset < end)) return;
    this.#carried.set(offset, this.#entryOf(desc));
    this.#notes.add(found);
    this.#notes.keepRecord(found.message);
  }

  #ofCarried(entry: LostEntry, offset: number): readonly LostItem[] {
    const { last } = this.#options;
    const record = this.#notes.recordAt(offset)!; // kept in the first pass
    const records = foundRecordsOf(record);
    // Other messages may lie between two of these.
    this.#lastSent = null;
    if (last?.covers(entry)) return this.#leftIn(entry, records, record, last);
    return records.flatMap(messagesIn).map((found) => this.#itemOf(entry, found, record));
  }

  #entryOf({ index, term }: EntryDesc): LostEntry {
    return { index, term, isCommitted: index <= this.#branch.provenCommitIndex };
  }

  /** Goes back one segment at a time, so it reads only as far back as consumers lagged. */
  async #searchBeforeFork(): Promise<void> {
    const notes = this.#notes;
    let round = 0;
    for (const { log, agreedIndex } of this.#branch.sources) {
      let to = Math.min(agreedIndex, this.#branch.sharedIndex);
      for (const from of log.segmentStarts.toReversed()) {
        if (from > to || notes.wantedCount === 0) continue;
        round++;
        await this.#read(log.directory, from, to, ({ records }) => {
          for (const each of (records ?? []).flatMap(messagesIn)) notes.offer(each, round);
          return notes.settle();
        });
        to = from - 1;
      }
    }
  }

  #itemsOf({ desc, payload, records }: ReadEntry): readonly LostItem[] {
    const { index, type } = desc;
    const entry = this.#entryOf(desc);
    if (records === null) {
      this.#lastSent = null;
      return [{ kind: 'unreadable', from: index, to: index }];
    }
    const { last } = this.#options;
    if (last?.covers(entry)) return this.#leftIn(entry, records, payload, last);
    if (type === 'config') {
      return [{ kind: 'change', ...entry, change: 'membership', subject: {}, ...NOTHING_MORE }];
    }
    return records.flatMap((record) => {
      if (record.kind === 'message') return this.#ofMessage(entry, record, payload);
      const offset = advance(desc.physicalOffset, ENTRY_HEADER_SIZE_BYTES + record.at);
      return [
        ...this.#ofCommand(entry, record.command),
        ...this.#ofHandOver(entry, record.command, offset),
      ];
    });
  }

  #ofHandOver(entry: LostEntry, command: Command, offset: PhysicalOffset): readonly LostItem[] {
    const handOver = handOverOf(command, this.#forkOffset ?? 0);
    if (handOver === null) return [];
    const original = this.#notes.recordAt(handOver.physicalOffset);
    if (original === null) {
      // Another directory may have the original, so no later message may cover this offset.
      this.#lastSent = null;
      return [];
    }
    const { found, record } = retryOf(handOver, original, offset);
    // An equal retry may be that of an equal message.
    return [{ ...this.#itemOf(entry, found, record), hasEquals: true, isOnlyOfTry: false }];
  }

  #ofMessage(entry: LostEntry, found: FoundMessage, payload: Uint8Array): readonly LostItem[] {
    const { message, role } = found;
    if (role === 'copy') return [];
    // The survivors have the half message of this bundle, and its next commit stores the parts.
    const hasHalf = (found.halfId ?? Infinity) < (this.#forkOffset ?? 0);
    if (hasHalf && this.#options.last === undefined) return [];
    const death = role === 'deadLetter' ? this.#deathOfSurvivor(found) : null;
    // A longer log may have to restore such a letter, so no later message may cover its offset.
    const item =
      role === 'deadLetter' && death === null ? null : this.#itemOf(entry, found, payload);
    // A pull skips what POP consumers have given up, and the survivors do not rewind a member that began after the fork.
    const isRedelivered = death !== null && !this.#notes.havePullsBegun(death.group, death.topic);
    if (
      item === null ||
      isRedelivered ||
      (role === 'sentBack' && this.#comesAgain(found, item.forkOffset))
    ) {
      const [subject, about] = [{ topic: message.topic }, factsOf(message)];
      return [{ kind: 'change', ...entry, change: role, subject, atMs: about.storedAtMs, about }];
    }
    return isPassedOn(item.outcome) || this.#notes.hasReturned(found) ? [] : [item];
  }

  /** Call this for the messages in their order. */
  #itemOf(entry: LostEntry, found: FoundMessage, payload: Uint8Array): LostMessage {
    const { message, holdId, at, sizeBytes } = found;
    const last = this.#lastSent;
    const offset = message.physicalOffset;
    this.#lastSent = { term: entry.term, offset };
    return {
      kind: 'message',
      ...entry,
      found,
      record: payload.subarray(at, at + sizeBytes),
      outcome: holdId === null ? null : this.#notes.outcomeOf(holdId),
      forkOffset: this.#forkOffset ?? offset,
      coveredFrom: last?.term === entry.term ? advance(last.offset, 1) : offset,
      hasEquals: this.#notes.hasEquals(message),
      isOnlyOfTry: !this.#notes.hasEqualsInTry(message),
    };
  }

  /** The messages that were still in a queue or held, also the broker's copies, and withdrawn ones that a worse disk has as held. */
  #leftIn(
    entry: LostEntry,
    records: readonly FoundRecord[],
    payload: Uint8Array,
    last: LastState,
  ): readonly LostItem[] {
    const hasReplay = records.some(
      (each) => each.kind === 'command' && each.command.kind === 'deadLetterCopied',
    );
    return records.flatMap((found) => {
      if (found.kind !== 'message') return [];
      const item = this.#itemOf(entry, found, payload);
      const standing = last.standingOf(found);
      if (standing === null) return WITHDRAWALS.includes(item.outcome ?? '') ? item : [];
      const { isConsumed, ...form } = standing;
      const role = roleOf(found.message);
      // An equal message elsewhere may be an earlier attempt, or the original of a replayed dead letter.
      const isOutbound = found.holdId !== null && form.form === 'plain';
      const isCopy = role === 'sentBack' ? !isOutbound : hasReplay && found.role === 'copy';
      const equals = isCopy && { hasEquals: true, isOnlyOfTry: false };
      return { ...item, ...equals, found: { ...found, ...form, role }, outcome: null, isConsumed };
    });
  }

  /**
   * Whether the consumer again gets the message that it sent back: either that message is lost too, or the failover
   * rewinds the consumer to an earlier saved offset. A copy that the member made may be of another broker group's message.
   */
  #comesAgain({ isResent, message: copy }: FoundMessage, forkOffset: PhysicalOffset): boolean {
    const descent = copy.properties.get(MESSAGE_PROPERTY.descent);
    if (descent === undefined || isResent === true) return false;
    const group = groupOfSentBack(copy);
    return Number.parseInt(descent, 10) >= forkOffset || !this.#notes.hasUnkeptPlace(group);
  }

  /** @returns null if the letter's message is lost too */
  #deathOfSurvivor({ message }: FoundMessage): DeathInGroup | null {
    const death = parseDeath(message.properties.get(MESSAGE_PROPERTY.death));
    return death === null || this.#notes.isLost(death) ? null : death;
  }

  #ofCommand(entry: LostEntry, command: Command): readonly LostItem[] {
    const notes = this.#notes;
    if (movesPulls(command)) notes.placeChanged(command.group);
    if (command.kind === 'acknowledge') {
      const { group, topic } = command;
      return singly(command.deliveries).map(({ queueId, queueOffset }) => {
        const place = { topic, queueId, queueOffset };
        const [atMs, about] = [command.atMs || null, notes.facts(place)];
        return { kind: 'acknowledgement', ...entry, group, ...place, atMs, about };
      });
    }
    if (command.kind === 'holdEnd') {
      const { topic, outcome } = command;
      return (DECISIONS.includes(outcome) ? command.holds : []).map((hold) => {
        const isOfLostMessage = hold.holdId >= (this.#forkOffset ?? 0);
        const about = notes.facts(hold);
        return { kind: 'decision', ...entry, topic, outcome, about, isOfLostMessage };
      });
    }
    if (command.kind === 'topicDelete') notes.topicDeleted(command.topic);
    const change = changeOf(command);
    return change === null ? [] : [{ kind: 'change', ...entry, ...change, about: null }];
  }

  async #read(
    directory: string,
    from: number,
    to: number,
    onEntry: (entry: ReadEntry) => Promise<void>,
  ): Promise<void> {
    const { disk, signal } = this.#options;
    await dumpLog({
      disk,
      signal,
      directory,
      from: LogIndex(from),
      isLive: false,
      onEntry: async ({ header: { desc }, body }) => {
        // A copy, because items outlive the window of the walk.
        const payload = Uint8Array.from(body.payload ?? []);
        const records = body.kind === 'good' ? recordsIn(desc, payload) : null;
        if (desc.index <= to) await onEntry({ desc, payload, records });
        return desc.index >= to ? 'stop' : 'goOn';
      },
      onDamage: () => {},
    });
  }
}

/** Whether, after the command, members may read at offsets to which the survivors do not rewind them. */
function movesPulls(
  command: Command,
): command is Extract<Command, { kind: 'pullSwitch' | 'queueReset' | 'subscriptionPut' }> {
  if (command.kind === 'pullSwitch') return command.isPulled;
  if (command.kind === 'queueReset') return !command.isDone;
  return command.kind === 'subscriptionPut' && !command.isBroadcasting;
}

const NOTHING_MORE = { atMs: null, about: null };

function recordsIn({ type }: EntryDesc, payload: Uint8Array): readonly FoundRecord[] | null {
  try {
    return type === 'data' ? foundRecordsOf(payload) : [];
  } catch (error) {
    if (!(error instanceof CorruptionError || error instanceof NewerRecord)) throw error;
    return null;
  }
}
