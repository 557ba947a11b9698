/**
 * What each consumer group has done with the messages of a topic. An acknowledgement changes a number in memory; the
 * row is written with the next commit.
 *
 * Invariant: while the counting is active, a group with an offset in a topic has an account there.
 */
import { QueueOffset } from '../../../../base/units.ts';
import { prefixEnd, textKey, u32Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { ACCOUNT_CACHE_MAX, KEPT_GROUP_NAMES_MIN } from '../../limits.ts';
import type { ConsumerOffsetTable } from '../consumers/consumer-offset-table.ts';
import { textColumn } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import { type GroupAccountRow, groupAccounts, PRESENT_SLOT, slotOf } from './forms.ts';
import type { TopicAccountTable, TopicSources } from './topic-accounts.ts';

export interface GroupSources extends Omit<TopicSources, 'holds'> {
  readonly topicAccounts: TopicAccountTable;
  readonly offsets: Pick<ConsumerOffsetTable, 'position'>;
}

export interface AccountKey {
  readonly topicNumber: number;
  readonly group: string;
}

/** An account that may be changed until the end of the record. */
export type OpenAccount = { -readonly [Name in keyof GroupAccountRow]: GroupAccountRow[Name] };

interface Kept extends AccountKey {
  readonly account: OpenAccount;
  /** Whether the account has changed since the last commit. */
  isDirty: boolean;
  /** Whether the current entry has changed the account. */
  isTouched: boolean;
  touchedBefore: Kept | null;
}

/** By queue id: messages that the current record has removed from the queue already. */
export type GoneCounts = ReadonlyMap<number, number>;
const NONE_GONE: GoneCounts = new Map();

export const EMPTY_ACCOUNT: GroupAccountRow = {
  period: 0,
  firstPeriod: 0,
  notWaiting: 0,
  inFlight: 0,
  before: 0,
  acknowledged: 0,
  dead: 0,
  filteredOut: 0,
  skipped: 0,
  purged: 0,
  expired: 0,
  replayed: 0,
  rewound: 0,
  byOffset: 0,
  atStart: 0,
  sentBack: 0,
  sentBackDead: 0,
};

export class GroupAccountTable {
  readonly #overlay: Overlay;
  readonly #rows: RowTable<typeof groupAccounts.keyColumns, typeof groupAccounts.valueColumns>;
  readonly #sources: GroupSources;
  /** The accounts in memory, by topic number, then group. */
  readonly #kept = new Map<number, Map<string, Kept>>();
  #keptCount = 0;
  /** The group names of topics with many accounts, by topic number. */
  readonly #names = new Map<number, Set<string>>();
  #dirty: Kept[] = [];
  /** The accounts that the current entry has changed, as a chain: an array would be allocated for each entry. */
  #touched: Kept | null = null;
  /** Most records are for the account of the record before. */
  #last: Kept | null = null;

  constructor(overlay: Overlay, rows: RowWriter, sources: GroupSources) {
    this.#overlay = overlay;
    this.#rows = new RowTable(groupAccounts, overlay, rows);
    this.#sources = sources;
  }

  /** The groups that have an account, in the order of their rows. */
  groupsOf(topicNumber: number, from = '', countMax = Number.POSITIVE_INFINITY): readonly string[] {
    if ((this.#sources.topicAccounts.get(topicNumber)?.groupCount ?? 0) === 0) return [];
    const prefix = groupAccounts.prefix + u32Key(topicNumber) + u32Key(PRESENT_SLOT);
    const groups: string[] = [];
    for (const { key } of this.#overlay.range(prefix + textKey(from), prefixEnd(prefix))) {
      if (groups.push(textColumn.fromKey(key, prefix.length).value) >= countMax) break;
    }
    return groups;
  }

  /** The groups that have an account, in no particular order. A long list is read only once. */
  namesOf(topicNumber: number): Iterable<string> {
    const known = this.#names.get(topicNumber);
    if (known !== undefined) return known;
    const groups = this.groupsOf(topicNumber);
    if (groups.length >= KEPT_GROUP_NAMES_MIN) this.#names.set(topicNumber, new Set(groups));
    return groups;
  }

  get({ topicNumber, group }: AccountKey): GroupAccountRow | null {
    const kept = this.#kept.get(topicNumber)?.get(group);
    return kept?.account ?? this.#rows.get({ topicNumber, slot: PRESENT_SLOT, group });
  }

  /**
   * The account as it was when the period began, or as it is now if the period has not begun. A group without an account
   * is shown as if it began now.
   * @returns null if the group began later
   */
  at(key: AccountKey, first: number): GroupAccountRow | null {
    const account = this.get(key) ?? this.#newAccount(key, this.#sources.calendar.present.period);
    if (first <= account.firstPeriod) return null;
    for (let period = first; period <= account.period; period++) {
      const row = this.#rows.get({ ...key, slot: slotOf(period) });
      if (row?.period === period) return row;
    }
    return { ...account, ...this.#measure(key, NONE_GONE) };
  }

  /** Call this before the group gets its first offset in the topic, and with `isOlder` when the counting begins. */
  open(key: AccountKey, isOlder = false): void {
    const { calendar, topicAccounts } = this.#sources;
    if (topicAccounts.get(key.topicNumber) === null || this.#find(key) !== null) return;
    const { topicNumber, group } = key;
    const account = this.#newAccount(key, isOlder ? 0 : calendar.present.period);
    if (isOlder) this.#rows.put({ topicNumber, slot: slotOf(account.period), group, ...account });
    // The row is written at once, because `groupsOf` reads the rows.
    this.#rows.put({ topicNumber, slot: PRESENT_SLOT, group, ...account });
    this.#names.get(topicNumber)?.add(group);
    topicAccounts.add(topicNumber, 'groupCount', 1);
    this.rollOver(key);
  }

  /**
   * Call this before the group's offsets or deliveries change.
   * @returns null if the group has no account
   */
  rollOver(key: AccountKey, gone = NONE_GONE): OpenAccount | null {
    const { period } = this.#sources.calendar.present;
    if (period === 0) return null;
    const last = this.#last;
    const isLast = last?.topicNumber === key.topicNumber && last.group === key.group;
    const kept = isLast ? last : this.#find(key);
    if (kept === null) return null;
    this.#last = kept;
    const { topicNumber, group, account } = kept;
    if (account.period !== period) {
      Object.assign(account, this.#measure(key, gone), { period });
      this.#rows.put({ topicNumber, slot: slotOf(period), group, ...account });
    }
    if (!kept.isTouched) {
      kept.touchedBefore = this.#touched;
      this.#touched = kept;
    }
    if (!kept.isDirty) this.#dirty.push(kept);
    kept.isTouched = true;
    kept.isDirty = true;
    return account;
  }

  close({ topicNumber, group }: AccountKey): void {
    const kept = this.#find({ topicNumber, group });
    if (kept === null) return;
    kept.isDirty = false;
    this.#kept.get(topicNumber)?.delete(group);
    this.#names.get(topicNumber)?.delete(group);
    this.#last = null;
    const { firstPeriod, period: last } = kept.account;
    const slots = new Set([PRESENT_SLOT]);
    for (let period = last; period >= firstPeriod && slots.size <= PRESENT_SLOT; period--) {
      slots.add(slotOf(period));
    }
    for (const slot of slots) this.#rows.delete({ topicNumber, slot, group });
    this.#sources.topicAccounts.add(topicNumber, 'groupCount', -1);
  }

  /** Called when the topic is deleted. Its rows are purged like all others. */
  drop(topicNumber: number): void {
    for (const kept of this.#kept.get(topicNumber)?.values() ?? []) this.#write(kept);
    this.#kept.delete(topicNumber);
    this.#names.delete(topicNumber);
    this.#last = null;
  }

  /** Adds the accounts that the entry has changed to the digest. */
  settle(words: { u32(word: number): void }): void {
    for (let kept = this.#touched; kept !== null; kept = this.#touched) {
      this.#touched = kept.touchedBefore;
      kept.touchedBefore = null;
      kept.isTouched = false;
      words.u32(checksumOf(kept.account));
    }
  }

  /** Puts what is only in memory into the overlay. Called before every flush. */
  writeDirty(): void {
    for (const kept of this.#dirty) this.#write(kept);
    this.#dirty = [];
    if (this.#keptCount <= ACCOUNT_CACHE_MAX) return;
    this.#kept.clear();
    this.#last = null;
    this.#keptCount = 0;
  }

  /** The most rows that `writeDirty` will put. */
  get dirtyRowCount(): number {
    return this.#dirty.length;
  }

  #write(kept: Kept): void {
    if (!kept.isDirty) return;
    kept.isDirty = false;
    const { topicNumber, group, account } = kept;
    this.#rows.put({ topicNumber, slot: PRESENT_SLOT, group, ...account });
  }

  #find({ topicNumber, group }: AccountKey): Kept | null {
    const groups = this.#kept.get(topicNumber);
    const known = groups?.get(group);
    if (known !== undefined) return known;
    const row = this.#rows.get({ topicNumber, slot: PRESENT_SLOT, group });
    if (row === null) return null;
    const account = { ...EMPTY_ACCOUNT, ...row };
    const kept = {
      topicNumber,
      group,
      account,
      isDirty: false,
      isTouched: false,
      touchedBefore: null,
    };
    this.#kept.set(topicNumber, (groups ?? new Map<string, Kept>()).set(group, kept));
    this.#keptCount++;
    return kept;
  }

  #newAccount(key: AccountKey, firstPeriod: number): GroupAccountRow {
    const { period } = this.#sources.calendar.present;
    const { notWaiting, inFlight } = this.#measure(key, NONE_GONE);
    const before = Math.max(0, notWaiting - inFlight);
    return { ...EMPTY_ACCOUNT, period, firstPeriod, notWaiting, inFlight, before };
  }

  #measure({ topicNumber, group }: AccountKey, gone: GoneCounts) {
    const { offsets, queues, topics } = this.#sources;
    const queueCount = topics.byNumber(topicNumber)?.config.queueCount ?? 0;
    const sums = { notWaiting: 0, inFlight: 0 };
    for (let queueId = 0; queueId < queueCount; queueId++) {
      const { min, next } = queues.range(topicNumber, queueId);
      if (next === 0) continue;
      const first = QueueOffset(min - (gone.get(queueId) ?? 0));
      const position = offsets.position({ topicNumber, group, queueId }, first);
      sums.notWaiting += Math.max(0, position.nextOffset - position.waitingCount);
      sums.notWaiting += queues.gapCount(topicNumber, queueId, position.nextOffset, next);
      sums.inFlight += position.inFlightCount;
    }
    return sums;
  }
}

/** Each count has a factor of its own, so a message under another term gives another sum. */
function checksumOf(account: GroupAccountRow): number {
  const { imul } = Math;
  const finished =
    imul(account.acknowledged, 0x85ebca6b) +
    imul(account.dead, 0xc2b2ae35) +
    imul(account.filteredOut, 0x27d4eb2f) +
    imul(account.skipped, 0x165667b1) +
    imul(account.purged, 0x9e3779b1) +
    imul(account.expired, 0x2545f491);
  const others =
    imul(account.replayed, 0x1b873593) +
    imul(account.rewound, 0xcc9e2d51) +
    imul(account.byOffset, 0x7feb352d) +
    imul(account.atStart, 0x846ca68b) +
    imul(account.sentBack, 0x2c1b3c6d) +
    imul(account.sentBackDead, 0x297a2d39);
  const opening =
    imul(account.before, 0x045d9f3b) +
    imul(account.notWaiting, 0x119de1f3) +
    imul(account.inFlight, 0x5bd1e995);
  return (finished + others + opening) | 0;
}
