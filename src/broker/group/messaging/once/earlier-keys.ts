/**
 * Looks up once keys at the earlier owners of a topic. They sealed their queues before this broker group adopted them,
 * so they accept no new key and "not found" is final. An owner is asked until its newest key has left the idempotency
 * window.
 */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { nameHandle } from '../../../../protocol/message/named-handle.ts';
import { ONCE_KEY_SIZE_BYTES_MAX } from '../../../../protocol/message/once-key.ts';
import type { KeyHolder, KeyHoldersRequest } from '../../../../protocol/requests/once-keys.ts';
import type { TopicLayout } from '../../../../protocol/topic-layout.ts';
import { onceTimesOf } from '../../../../store/state/features/messages/once-times.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { numberOf } from '../../../common/group-numbers.ts';
import { MOVED_SENDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';
import { shownPhysicalOf } from '../../core/messages/shown-message.ts';
import { ONCE } from './limits.ts';
import type { OwnKeys, SoughtKey } from './own-keys.ts';

type Answer = AnswerTo<KeyHoldersRequest>;

interface Question {
  readonly keys: SoughtKey[];
  readonly answered: Promise<ReadonlyMap<number, KeyHolder>>;
}

/**
 * Valid for one layout of one topic.
 *
 * Invariant: an entry of `#newestMs` is never earlier than that owner's newest key, so no owner is skipped wrongly.
 */
export class EarlierKeys {
  readonly #context: GroupContext;
  readonly #layout: TopicLayout;
  /** The store time of each earlier owner's newest key; infinite while that is unknown or can still rise. */
  readonly #newestMs = new Map<string, number>();
  #unasked: Question | null = null;
  /** The latest `uncheckedMs` that an earlier owner has reported. */
  uncheckedMs = 0;

  constructor(context: GroupContext, layout: TopicLayout) {
    this.#context = context;
    this.#layout = layout;
    for (const { brokerGroup } of layout.placement.spans) {
      if (brokerGroup !== context.groupId)
        this.#newestMs.set(brokerGroup, Number.POSITIVE_INFINITY);
    }
  }

  mayHaveAfter(afterMs: number): boolean {
    for (const newestMs of this.#newestMs.values()) if (newestMs > afterMs) return true;
    return false;
  }

  /** The keys of one turn share a request. @throws BrokerError if an earlier owner is silent */
  async find(sought: SoughtKey): Promise<KeyHolder | null> {
    if (this.#unasked === null || this.#unasked.keys.length === ONCE.askedKeysMax) {
      const keys: SoughtKey[] = [];
      const answered = Promise.resolve().then(() => {
        if (this.#unasked?.keys === keys) this.#unasked = null;
        return this.#askAll(keys, 0);
      });
      this.#unasked = { keys, answered };
    }
    const { answered, keys } = this.#unasked;
    const number = keys.push(sought) - 1;
    return (await answered).get(number) ?? null;
  }

  /**
   * A held message may move from one earlier owner to another between their answers. So all are asked again until no
   * further message has moved.
   */
  async #askAll(
    keys: readonly SoughtKey[],
    passedCount: number,
  ): Promise<ReadonlyMap<number, KeyHolder>> {
    const afterMs = Math.min(...keys.map((each) => each.afterMs));
    const names = [...this.#newestMs].flatMap(([name, newestMs]) =>
      newestMs > afterMs ? name : [],
    );
    const answers = await Promise.all(
      names.map(async (name) => ({ name, ...(await this.#ask(name, keys)) })),
    );
    const mayRise = answers.some(({ hasHolds }) => hasHolds);
    for (const { name, newestMs, uncheckedMs } of answers) {
      if (!mayRise) this.#newestMs.set(name, newestMs);
      this.uncheckedMs = Math.max(this.uncheckedMs, uncheckedMs);
    }
    const all = answers.flatMap(({ holders }) => holders);
    const passed = all.filter(({ stage }) => stage === 'passed');
    if (passed.length > passedCount && names.length > 1) return this.#askAll(keys, passed.length);
    const byNumber = new Map<number, KeyHolder>();
    for (const { number, ...holder } of all)
      byNumber.set(number, combined(byNumber.get(number) ?? null, holder));
    return byNumber;
  }

  /**
   * A broker group retires only after its keys have left the idempotency window. The keys of a lost broker group are
   * lost with its messages.
   */
  async #ask(brokerGroup: string, keys: readonly SoughtKey[]): Promise<Answer> {
    const { brokerGroups, groupId, state } = this.#context;
    if (state.listedGroup(brokerGroup)?.heir) return NO_KEYS;
    const { topic, topicId } = this.#layout.placement;
    try {
      const request = { kind: 'keyHolders', topic, topicId, keys } as const;
      const answer = await brokerGroups().ask(brokerGroup, request, MOVED_SENDS.questionMs);
      const holders = answer.holders.map((holder) => ({
        ...holder,
        brokerGroup,
        groupNumber: numberOf({ groupId, listed: (key) => state.listedGroup(key) }, brokerGroup),
        recallHandle: holder.recallHandle && nameHandle(holder.recallHandle, brokerGroup),
        transactionId: holder.transactionId && nameHandle(holder.transactionId, brokerGroup),
      }));
      return { ...answer, holders };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      throw brokerError('onceOwnerSilent', { brokerGroup, why: error });
    }
  }
}

const NO_KEYS: Answer = {
  kind: 'keyHolders',
  holders: [],
  newestMs: 0,
  uncheckedMs: 0,
  hasHolds: false,
};
const STAGES_BY_WEIGHT: readonly KeyHolder['stage'][] = [
  'passed',
  'outbound',
  'purged',
  'undecided',
  'stored',
];

/**
 * Merges what two broker groups know of a key. If both have the same message, the older record has the original
 * receipt.
 */
export function combined(a: KeyHolder | null, b: KeyHolder): KeyHolder {
  if (a === null) return b;
  const decisive = STAGES_BY_WEIGHT.indexOf(a.stage) < STAGES_BY_WEIGHT.indexOf(b.stage) ? b : a;
  const older = a.storedMs <= b.storedMs ? a : b;
  const isOne =
    ['passed', 'outbound'].includes(older.stage) &&
    a.messageId === b.messageId &&
    a.contents === b.contents;
  return isOne ? { ...older, stage: decisive.stage } : decisive;
}

/** The answer of an earlier owner. @throws BrokerError */
export async function answerAboutKeys(
  { state }: GroupContext,
  own: OwnKeys,
  { keys, topic, topicId }: KeyHoldersRequest,
): Promise<Answer> {
  if (
    keys.length > ONCE.askedKeysMax ||
    keys.some(({ key }) => Buffer.byteLength(key) > ONCE_KEY_SIZE_BYTES_MAX)
  )
    throw new BrokerError('badRequest', 'The request has too many keys, or one that is too long.');
  if (state.layout(topic)?.placement.topicId !== topicId) return NO_KEYS;
  const topicNumber = state.topicNumber(topic);
  const searches = keys.map(async (sought, number) => {
    if (!state.tables.onceKeys.mayHave(topicNumber, sought.key)) return [];
    const { holder } = await own.find(topic, sought);
    if (holder === null) return [];
    const physicalOffset = shownPhysicalOf(state, holder.physicalOffset);
    return [{ ...holder, physicalOffset, number }];
  });
  const holders = (await Promise.all(searches)).flat();
  const times = onceTimesOf(state.tables, topicNumber);
  const hasHolds =
    times.newestMs > 0 &&
    Object.values(HOLD_KIND).some((kind) => state.holds.count(topic, kind) > 0);
  return { kind: 'keyHolders', holders, ...times, hasHolds };
}
