/**
 * The account as plainly as it can be said, message by message. Around each record it lists the messages that each
 * consumer group has still to finish, by the plain model of derived state. What has left a list is counted under the
 * term of that record, and what has come back as given again.
 */
import { viewOf } from '../../src/base/bytes.ts';
import { messageIndexFieldsAt } from '../../src/protocol/message/message-index-fields.ts';
import type { GroupCounts, TopicCounts } from '../../src/protocol/requests/account.ts';
import {
  groupOfRetryTopic,
  liteHomeOf,
  topicOfLiteHome,
} from '../../src/protocol/reserved-topics.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import { SKIPPED_BY_RESET } from '../../src/store/state/features/holds/commands.ts';
import { recordsOf } from '../../src/store/state/features/records.ts';
import { HOLD_KIND } from '../../src/store/state/tables/holds/hold-table.ts';
import { isRefusal, type MemoryReplica } from '../broker/memory-replica.ts';
import { HELD, Model } from './model.ts';
import { type ModelTopic, orderKeyOfMessage, progressOf } from './model-topic.ts';

type Mutable<T> = { -readonly [Name in keyof T]: T[Name] };
type Unfinished = Map<string, 'waiting' | 'inFlight' | 'held'>;

export const NO_COUNTS: GroupCounts = {
  stored: 0,
  acknowledged: 0,
  waiting: 0,
  inFlight: 0,
  dead: 0,
  filteredOut: 0,
  skipped: 0,
  purged: 0,
  expired: 0,
  replayed: 0,
  rewound: 0,
  before: 0,
  byOffset: 0,
  atStart: 0,
  sentBack: 0,
  sentBackDead: 0,
};
const NO_TOPIC_COUNTS: TopicCounts = {
  stored: 0,
  retained: 0,
  purged: 0,
  expired: 0,
  before: 0,
  delayed: 0,
  undecided: 0,
  rolledBack: 0,
  recalled: 0,
  discarded: 0,
  repeats: 0,
  conflicts: 0,
};

class Books {
  readonly counts: Mutable<TopicCounts> = { ...NO_TOPIC_COUNTS };
  readonly groups = new Map<string, Mutable<GroupCounts>>();
  readonly broadcasting = new Set<string>();
  /** The groups that have had a clustering member. */
  readonly clustering = new Set<string>();
  /** The groups that read its lite topics in another broker group. */
  readonly liteReaders = new Set<string>();
  /** By `queue/offset`: the retries that a reset has marked as skipped. */
  readonly marked = new Set<string>();
}

const NO_WINDOW = { countMin: 1, countMax: 1, ageMsMax: 1 };
const EXPIRIES = ['age', 'size', 'topicAge'];
/** The commands that can change what a group has to finish. */
const MOVING: readonly Command['kind'][] = [
  ...(['deliver', 'acknowledge', 'offsetSave', 'redeliver', 'letterEnd', 'liteMove'] as const),
  ...(['topicPurge', 'queueThin', 'advanceLogStart', 'topicDelete', 'groupDelete'] as const),
];

export class AccountModel {
  /** By `topic group cause`: messages. */
  readonly losses = new Map<string, number>();
  appliedCount = 0;
  readonly #model = new Model(NO_WINDOW);
  readonly #books = new Map<ModelTopic, Books>();

  /** Needs the whole log, whose counting begins before its first topic. The model knows neither ids nor what topics keep, so the log says what was refused. */
  follow({ applied, refusals }: Pick<MemoryReplica, 'applied' | 'refusals'>): void {
    for (const { index, payload, payloadOffset, type } of applied.slice(this.appliedCount)) {
      this.appliedCount++;
      for (const [at, record] of [...(type === 'data' ? recordsOf(payload) : [])].entries()) {
        if (isRefusal(refusals.get(index)?.[at])) continue;
        const offset = payloadOffset + record.at;
        if (record.kind === 'message') this.#store(payload, record.at, offset);
        else this.#command(record.command, { index, offset, end: offset + record.sizeBytes });
      }
    }
  }

  get topics(): readonly string[] {
    return [...this.#model.topics.keys()];
  }

  /** null: there is no such topic. */
  topicCounts(name: string): TopicCounts | null {
    const topic = this.#model.topics.get(name);
    if (topic === undefined) return null;
    const held = (...kinds: readonly number[]) =>
      topic.holds.holds.filter(({ holdKind }) => kinds.includes(holdKind)).length;
    return {
      ...this.#booksOf(topic).counts,
      retained: retainedIn(topic),
      delayed: held(HOLD_KIND.delivery, HOLD_KIND.outbound),
      undecided: held(HOLD_KIND.transaction, HOLD_KIND.parked),
    };
  }

  /** By group. One that broadcasts has no counts. */
  groupCounts(name: string): ReadonlyMap<string, GroupCounts> {
    const topic = this.#model.topics.get(name);
    if (topic === undefined) return new Map();
    const { broadcasting, groups } = this.#booksOf(topic);
    const counted = [...groups].map(([group, counts]) => {
      const states = [...unfinishedOf(topic, group).values()];
      const inFlight = states.filter((state) => state !== 'waiting').length;
      return [group, { ...counts, inFlight, waiting: states.length - inFlight }] as const;
    });
    return new Map([...counted, ...[...broadcasting].map((group) => [group, NO_COUNTS] as const)]);
  }

  #booksOf(topic: ModelTopic): Books {
    const books = this.#books.get(topic) ?? new Books();
    this.#books.set(topic, books);
    return books;
  }

  #store(payload: Uint8Array, at: number, offset: number): void {
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
    const fields = messageIndexFieldsAt(bytes, viewOf(payload), at);
    const { isHeld, orderKey: liteOrderKey, queueId, queueOffset, topic } = fields;
    const message = { topic, queueId, queueOffset, isHeld, liteOrderKey, messageId: '' };
    this.#model.store(message, offset);
    if (isHeld) return;
    const { counts, groups } = this.#booksOf(this.#model.topics.get(topic)!);
    for (const each of [counts, ...groups.values()]) each.stored++;
  }

  #command(command: Command, place: Parameters<Model['command']>[1]): void {
    if (command.kind === 'groupLeave' && command.isUnsubscribed === true)
      for (const name of command.topics) this.#unsubscribe(command.group, name);
    const touched = [...this.#model.topics].filter(
      ([name]) =>
        MOVING.includes(command.kind) && (!('topic' in command) || command.topic === name),
    );
    const befores = touched.map(([name, topic]) => {
      const groups = 'group' in command ? [command.group] : [...this.#booksOf(topic).groups.keys()];
      const lists = groups.map((group) => [group, unfinishedOf(topic, group)] as const);
      return { name, topic, lists, retained: retainedIn(topic) };
    });
    if (command.kind === 'groupDelete') this.#dropBroadcastOffsets(command.group);
    const result = this.#model.command(command, place);
    this.#note(command, result);
    this.#noteLiteReaders(command);
    this.#noteMark(command);
    for (const { name, topic, lists, retained } of befores) {
      const { counts } = this.#booksOf(topic);
      counts[EXPIRIES.includes(causeOf(command)) ? 'expired' : 'purged'] +=
        retained - retainedIn(topic);
      for (const [group, before] of lists) this.#compare(command, [name, topic], group, before);
    }
  }

  #unsubscribe(group: string, name: string): void {
    const topic = this.#model.topics.get(name);
    if (topic === undefined) return;
    const { broadcasting, clustering, groups, liteReaders } = this.#booksOf(topic);
    const lostCount =
      groups.has(group) && !broadcasting.has(group) ? unfinishedOf(topic, group).size : 0;
    this.#lose(`${name} ${group} unsubscribed`, lostCount);
    for (const each of [broadcasting, clustering, groups, liteReaders]) each.delete(group);
    if (hasOffsetIn(topic, group)) topic.pulling.forget(group);
    for (const each of topic.progress.keys())
      if (each.startsWith(`${group}/`)) topic.progress.delete(each);
  }

  #dropBroadcastOffsets(group: string): void {
    for (const topic of this.#model.topics.values()) {
      const { broadcasting, clustering } = this.#booksOf(topic);
      if (clustering.delete(group) || !broadcasting.has(group)) continue;
      for (const key of topic.progress.keys())
        if (key.startsWith(`${group}/`)) topic.progress.delete(key);
    }
  }

  #compare(
    command: Command,
    [name, topic]: readonly [string, ModelTopic],
    group: string,
    before: Unfinished,
  ): void {
    const books = this.#booksOf(topic);
    const hasOffset = hasOffsetIn(topic, group);
    const counts = hasOffset ? this.#open(topic, group) : books.groups.get(group);
    const isEnded =
      command.kind === 'topicDelete' || (command.kind === 'groupDelete' && !hasOffset);
    const after: Unfinished = isEnded ? new Map() : unfinishedOf(topic, group);
    const left = [...before.keys()].filter((each) => !after.has(each));
    // A member's save passes a marked retry without having got it.
    const isSave = command.kind === 'offsetSave' && causeOf(command) === '';
    const mayPassMarks = isSave && groupOfRetryTopic(name) === group;
    const markedCount = mayPassMarks ? left.filter((each) => books.marked.has(each)).length : 0;
    const leftCount = left.length - markedCount;
    if (counts !== undefined && markedCount > 0) {
      counts.skipped += markedCount;
      this.#lose(`${name} ${group} reset`, markedCount);
    }
    // What thinning takes from a reader, its filter has rejected.
    const isSifted =
      command.kind === 'queueThin' &&
      this.#model.groups.has(group) &&
      !books.broadcasting.has(group);
    const cause = isSifted ? '' : causeOf(command);
    if (counts !== undefined && cause !== '' && !books.broadcasting.has(group))
      this.#lose(`${name} ${group} ${cause}`, leftCount);
    if (command.kind === 'groupDelete') books.broadcasting.delete(group);
    if (isEnded) books.groups.delete(group);
    if (counts === undefined || isEnded) return;
    // A held message that is delivered again has died, and is replayed.
    const releasedCount = [...before].filter(
      ([each, state]) => state === 'held' && after.get(each) === 'inFlight',
    ).length;
    for (const term of ['dead', 'replayed', 'stored'] as const) counts[term] += releasedCount;
    const backCount = [...after.keys()].filter((each) => !before.has(each)).length;
    for (const term of isSifted ? (['filteredOut'] as const) : termsOf(command))
      counts[term] += leftCount;
    counts[command.kind === 'redeliver' ? 'replayed' : 'rewound'] += backCount;
    counts.stored += backCount;
  }

  /** The commands that count without moving a group. */
  #note(command: Command, result: unknown): void {
    const topic = 'topic' in command ? this.#model.topics.get(command.topic) : undefined;
    if (topic === undefined) return;
    const { broadcasting, clustering, counts, groups } = this.#booksOf(topic);
    const isKnown = 'group' in command && this.#model.groups.has(command.group);
    if (command.kind === 'readerPut' && isKnown && command.clientId === '')
      clustering.add(command.group);
    if (command.kind === 'subscriptionPut' && isKnown) {
      broadcasting[command.isBroadcasting ? 'add' : 'delete'](command.group);
      if (!command.isBroadcasting) this.#open(topic, command.group);
    } else if ((command.kind === 'spanRelease' || command.kind === 'spanReset') && isKnown) {
      this.#open(topic, command.group);
      if (!hasOffsetIn(topic, command.group)) progressOf(topic, command.group, 0);
    } else if (command.kind === 'sentBack' && groups.has(command.group)) {
      groups.get(command.group)![command.isDead ? 'sentBackDead' : 'sentBack']++;
    } else if (command.kind === 'repeatsAdd') {
      counts.repeats += command.repeats;
      counts.conflicts += command.conflicts;
    } else if (command.kind === 'holdEnd') {
      const { before } = result as { readonly before: readonly (string | null)[] };
      const count = before.filter((each) => each === null).length;
      if (command.outcome === 'rolled back') counts.rolledBack += count;
      if (command.outcome === 'recalled') counts.recalled += count;
      if (['purged', 'reset'].includes(command.outcome)) counts.discarded += count;
    }
  }

  #lose(key: string, count: number): void {
    if (count > 0) this.losses.set(key, (this.losses.get(key) ?? 0) + count);
  }

  #noteMark(command: Command): void {
    if (command.kind !== 'deadLetterCopied') return;
    const topic = this.#model.topics.get(command.deadLetterTopic);
    if (topic === undefined) return;
    const place = `${command.letterQueueId}/${command.letterOffset}`;
    this.#booksOf(topic).marked[command.runId === SKIPPED_BY_RESET ? 'add' : 'delete'](place);
  }

  #noteLiteReaders(command: Command): void {
    const { groups, topics } = this.#model;
    if (command.kind === 'groupDelete')
      for (const { liteReaders } of this.#books.values()) liteReaders.delete(command.group);
    if (command.kind !== 'liteReaderPut' && command.kind !== 'topicPut') return;
    const name = topicOfLiteHome(command.topic) ?? command.topic;
    const [parent, home] = [topics.get(name), topics.get(liteHomeOf(name))];
    if (parent === undefined) return;
    const { liteReaders } = this.#booksOf(parent);
    if ('group' in command && groups.has(command.group)) liteReaders.add(command.group);
    if (home !== undefined) for (const group of liteReaders) this.#open(home, group);
  }

  #open(topic: ModelTopic, group: string): Mutable<GroupCounts> {
    const { counts, groups } = this.#booksOf(topic);
    const stored = retainedIn(topic);
    const own = groups.get(group) ?? { ...NO_COUNTS, stored, before: counts.stored - stored };
    groups.set(group, own);
    return own;
  }
}

/** Empty: the command loses no message. */
function causeOf(command: Command): string {
  switch (command.kind) {
    case 'advanceLogStart':
      return command.reason;
    case 'topicDelete':
      return 'topicDeleted';
    case 'groupDelete':
      return 'groupDeleted';
    default:
      return ('cause' in command && command.cause) || '';
  }
}

function termsOf(command: Command): readonly (keyof GroupCounts)[] {
  const cause = causeOf(command);
  if (command.kind === 'deliver') return ['filteredOut'];
  if (command.kind === 'letterEnd') return ['dead'];
  if (command.kind === 'acknowledge') return [command.isDead === true ? 'dead' : 'acknowledged'];
  if (cause === '') return ['acknowledged', 'byOffset'];
  if (cause === 'start') return ['skipped', 'atStart'];
  if (cause === 'purge') return ['purged'];
  return [EXPIRIES.includes(cause) ? 'expired' : 'skipped'];
}

function hasOffsetIn(topic: ModelTopic, group: string): boolean {
  return [...topic.progress.keys()].some((key) => key.startsWith(`${group}/`));
}

function retainedIn(topic: ModelTopic): number {
  let count = 0;
  for (let queueId = 0; queueId < topic.queueCount; queueId++) {
    count += topic.queue(queueId).filter(({ isGone }) => !isGone).length;
  }
  return count;
}

/** By `queue/offset`. */
function unfinishedOf(topic: ModelTopic, group: string): Unfinished {
  const unfinished: Unfinished = new Map();
  for (let queueId = 0; queueId < topic.queueCount; queueId++) {
    const progress = topic.progress.get(`${group}/${queueId}`);
    const { nextOffset = 0, inFlight = [], waiting = [] } = progress ?? {};
    for (const [at, { isGone, message }] of topic.queue(queueId).entries()) {
      if (isGone) continue;
      const isBlocked = waiting.some(
        ({ firstOffset, orderKey }) => at >= firstOffset && orderKey === orderKeyOfMessage(message),
      );
      const delivery = inFlight.find(({ queueOffset }) => queueOffset === at);
      if (delivery !== undefined)
        unfinished.set(
          `${queueId}/${at}`,
          delivery.deliveryId.startsWith(HELD) ? 'held' : 'inFlight',
        );
      else if (at >= nextOffset || isBlocked) unfinished.set(`${queueId}/${at}`, 'waiting');
    }
  }
  return unfinished;
}
