/**
 * Decides whether a once key is free, for new sends and for replayed messages (ADR-33).
 *
 * Invariant: a key is claimed in a turn in which this broker group owns every queue of the topic, the earlier owners
 * have reported it absent since that ownership began, and no record or claim here has it. The claim lasts until the
 * record is applied.
 */
import type { Timing } from '../../../../protocol/message-contents.ts';
import type { KeyHolder } from '../../../../protocol/requests/once-keys.ts';
import { noSoleOwner } from '../../../../protocol/stored-elsewhere.ts';
import { isFixed, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { freshAnswer } from '../../core/leader/fresh-answer.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { type Differences, differencesOf } from './contents.ts';
import { answerAboutKeys, combined, EarlierKeys } from './earlier-keys.ts';
import { OwnKeys } from './own-keys.ts';
import { timerOf } from './recalled-keys.ts';
import { RepeatCounter } from './repeat-counter.ts';

/** The proof that this broker group decides about a topic's keys. Valid for one turn. */
export interface Ownership {
  readonly topic: string;
  readonly topicNumber: number;
  readonly earlier: EarlierKeys;
}

interface Finding {
  readonly holder: KeyHolder | null;
  /** Whether the holder has the contents of the message. */
  readonly isEqual: boolean;
  readonly differences: Differences;
  /** The finding is outdated once this field or a following one changes. */
  readonly earlier: EarlierKeys;
  readonly newestOffset: number;
}

/** A message that is about to claim a key. */
export interface KeyUse {
  readonly key: string;
  readonly message: OutgoingMessage;
  /** Only a send has it. */
  readonly timing?: Timing;
  /** An equal message at this stage does not count as a holder. */
  readonly replaces?: KeyHolder['stage'] | null;
  /** The search in progress, or the one that failed. */
  search: Promise<void> | null;
  finding: Finding | null;
}

export class KeyRegister {
  readonly counter: RepeatCounter;
  readonly #context: GroupContext;
  readonly #own: OwnKeys;
  readonly #earlier = new WeakMap<TopicLayout, EarlierKeys>();
  /** Keyed without the topic. A send with the same key in another topic merely waits for one commit. */
  readonly #claims = new Map<string, Promise<void>>();

  constructor(context: GroupContext) {
    this.#context = context;
    this.counter = new RepeatCounter(context);
    this.#own = new OwnKeys(context);
  }

  handlers(): Handlers<'keyHolders'> {
    return { keyHolders: read((request) => answerAboutKeys(this.#context, this.#own, request)) };
  }

  /** @throws BrokerError unless all queues are open here, and the placement names every earlier owner */
  ownershipOf(topic: string): Ownership {
    const { fence, state } = this.#context;
    const layout = state.layout(topic);
    const isOwner =
      isFixed(layout) &&
      layout.queues.every(
        ({ epoch, spans }, queueId) =>
          fence.ownerElsewhere(topic, queueId) === null && epoch <= (spans.at(-1)?.epoch ?? 0) + 1,
      );
    if (!isOwner) throw noSoleOwner(topic);
    const earlier = this.#earlier.get(layout) ?? new EarlierKeys(this.#context, layout);
    this.#earlier.set(layout, earlier);
    return { topic, topicNumber: state.topicNumber(topic), earlier };
  }

  /**
   * @param afterMs a message that was stored at or before this time has its key only while it is held
   * @returns null if the key has a holder in `use.finding`, or is free in this turn; else the wait before the next call
   * @throws BrokerError
   */
  waitOf(ownership: Ownership, use: KeyUse, afterMs: number): Promise<void> | null {
    const { earlier, topic, topicNumber } = ownership;
    const { key } = use;
    if (use.finding?.earlier !== earlier) use.finding = null;
    if (use.finding?.holder) return null;
    const wait = use.search ?? this.#claims.get(key);
    if (wait !== undefined) return wait;
    const isFree =
      use.finding === null
        ? !earlier.mayHaveAfter(afterMs) &&
          !this.#context.state.tables.onceKeys.mayHave(topicNumber, key)
        : (this.#own.offsetsOf(topic, key)[0] ?? -1) <= use.finding.newestOffset;
    if (isFree) return null;
    // Confirm a found holder with a majority: a deposed leader may not know that it was recalled, or its topic deleted.
    const find = () => this.#find(ownership, use, Math.max(0, Math.floor(afterMs)));
    use.search = freshAnswer(this.#context.replica, find, ({ holder }) => holder !== null).then(
      (finding) => {
        use.finding = finding;
        use.search = null;
      },
    );
    // Avoid an unhandled rejection while the caller waits for something else. Its next call returns the failed search.
    use.search.catch(() => {});
    return use.search;
  }

  /** @param settled resolves after `release` */
  claim({ key }: KeyUse, settled: Promise<void>): void {
    this.#claims.set(key, settled);
  }

  release({ key }: KeyUse): void {
    this.#claims.delete(key);
  }

  /** The earlier owners come first, because their held messages pass to this broker group. */
  async #find(
    { earlier, topic, topicNumber }: Ownership,
    use: KeyUse,
    afterMs: number,
  ): Promise<Finding> {
    const { state } = this.#context;
    const timer = await timerOf(this.#context, use);
    const sought = { key: use.key, afterMs, timer };
    const before = earlier.mayHaveAfter(afterMs) ? await earlier.find(sought) : null;
    const here = state.tables.onceKeys.mayHave(topicNumber, use.key)
      ? await this.#own.find(topic, sought)
      : null;
    // A held message that this broker group forwarded may have reached another owner after that owner answered, so ask
    // again.
    const other = here?.holder?.stage === 'passed' ? await earlier.find(sought) : before;
    const found = here?.holder ? combined(other, here.holder) : other;
    const holder = found?.stage === 'passed' ? null : found;
    const differences = holder ? await differencesOf(this.#context, holder, use.message) : [];
    const isEqual = holder !== null && differences.length === 0;
    const isReplaced = isEqual && holder?.stage === use.replaces;
    return {
      holder: isReplaced ? null : holder,
      isEqual,
      differences,
      earlier,
      newestOffset: here?.newestOffset ?? -1,
    };
  }
}
