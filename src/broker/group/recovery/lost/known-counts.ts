import type { GroupCounts, TopicCounts } from '../../../../protocol/requests/account.ts';
import type { CountsReadRequest, CountsRow } from '../../../../protocol/requests/lost-groups.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import {
  isLost,
  knownCounts,
  lostGroups,
  READING,
  type Reading,
  readingOf,
} from '../../../../store/state/features/placement/lost-groups.ts';
import type { AnswerTo } from '../../../common/broker-api.ts';
import { topicOfLiteHome } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { topicAccountOf } from '../../messaging/account/topic-account.ts';
import { MOVES } from '../../topology/moves/limits.ts';
import { Rounds } from '../../topology/moves/rounds.ts';
import { askEach, membersOf } from '../../topology/moves/survey.ts';
import { LOST_GROUPS as LIMITS } from './limits.ts';

export interface KnownTopic {
  readonly counts: TopicCounts;
  readonly groups: ReadonlyMap<string, GroupCounts>;
}

export function knownTopicsOf(
  state: DerivedState,
  brokerGroup: string,
): ReadonlyMap<string, KnownTopic> {
  const topics = new Map<string, { counts: TopicCounts; groups: Map<string, GroupCounts> }>();
  // A topic's own row comes before those of its consumer groups.
  for (const { topic, group, json } of state.rows(knownCounts).rows({ brokerGroup })) {
    if (group !== '') topics.get(topic)?.groups.set(group, JSON.parse(json));
    else if (topic !== '') topics.set(topic, { counts: JSON.parse(json), groups: new Map() });
  }
  return topics;
}

/** Leaves out the topics that were never used here, and the consumer groups beyond one page of an account. */
export async function readCounts(
  context: GroupContext,
  { afterTopic }: CountsReadRequest,
  signal: AbortSignal,
): Promise<AnswerTo<CountsReadRequest>> {
  const { clock, state } = context;
  const topics = state
    .topics()
    .flatMap(({ topic }) => (topic > afterTopic && topicOfLiteHome(topic) === null ? topic : []))
    .sort();
  const rows: CountsRow[] = [];
  let last = afterTopic;
  const visit = (topic: string): void => {
    if (rows.length >= LIMITS.countRowsMax) return;
    last = topic;
    if (state.topic(topic) === null) return;
    const request = { kind: 'topicAccount', topic, group: null, day: null } as const;
    const { counts, groups } = topicAccountOf(context, request);
    if (Object.values(counts).every((count) => count === 0)) return;
    for (const each of [{ group: '', counts }, ...groups])
      rows.push({ topic, group: each.group, json: JSON.stringify(each.counts) });
  };
  await forEachInSlices(clock, topics.slice(0, LIMITS.countedTopicsMax), visit, signal);
  return {
    kind: 'countsRead',
    rows,
    next: last === (topics.at(-1) ?? last) ? '' : last,
    logIndex: state.appliedIndex,
    incarnation: incarnationOf(state.appliedTerm),
    featureLevel: state.featureLevel,
  };
}

export class CountsKeeper {
  readonly rounds: Rounds;
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
    this.rounds = new Rounds(context.clock, () => this.#round());
    context.replica.onApplied((_entry, results) => {
      if (results.some(({ kind }) => kind === 'brokerGroupPut')) this.rounds.wake();
    });
  }

  async #round(): Promise<number> {
    const { catalogue, clock, groupId, state } = this.#context;
    if (catalogue.home === null) return LIMITS.countsPauseMs;
    for (const { brokerGroup, heir } of [...state.rows(brokerGroups).rows()]) {
      const isNeeded =
        catalogue.isHere && state.rows(lostGroups).get({ brokerGroup })?.isSettled === false;
      if (heir !== '' && !isNeeded) await this.#write(brokerGroup, this.#changes(brokerGroup, []));
    }
    const others = (catalogue.isHere ? membersOf(this.#context) : [catalogue.home]).filter(
      (each) => each !== groupId && !isLost(state.tables, each),
    );
    // A broker group that does not answer keeps its last counts. Its timeout does not lengthen the pause.
    const { heard } = await askEach(others, async (brokerGroup) => {
      const startMs = clock.monotonicMs();
      await this.#keep(brokerGroup);
      return clock.monotonicMs() - startMs;
    });
    return Math.max(LIMITS.countsPauseMs, Math.max(...heard.values()) / LIMITS.countsBusyShareMax);
  }

  async #keep(brokerGroup: string): Promise<void> {
    const { brokerGroups: groups, state, time } = this.#context;
    const read = (afterTopic: string) =>
      groups().ask(brokerGroup, { kind: 'countsRead', afterTopic }, MOVES.callMs);
    let page = await read('');
    const rows = [...page.rows];
    for (; page.next !== ''; rows.push(...page.rows)) page = await read(page.next);
    const { incarnation, featureLevel, logIndex } = page;
    const before = readingOf(state.tables, brokerGroup);
    const changes = this.#changes(brokerGroup, rows).filter(({ topic }) => topic !== '');
    const isSame = before?.incarnation === incarnation && before.featureLevel === featureLevel;
    if (changes.length === 0 && isSame) return;
    const reading: Reading = { atMs: time.nowMs(), logIndex, incarnation, featureLevel };
    await this.#write(brokerGroup, [...changes, { ...READING, json: JSON.stringify(reading) }]);
  }

  /** The rows that turn the stored ones into these. */
  #changes(brokerGroup: string, rows: readonly CountsRow[]): readonly CountsRow[] {
    const wanted = new Map(rows.map((row) => [`${row.topic} ${row.group}`, row]));
    for (const { topic, group, json } of this.#context.state
      .rows(knownCounts)
      .rows({ brokerGroup })) {
      const key = `${topic} ${group}`;
      if (wanted.get(key)?.json === json) wanted.delete(key);
      else if (!wanted.has(key)) wanted.set(key, { topic, group, json: '' });
    }
    return [...wanted.values()];
  }

  async #write(brokerGroup: string, changes: readonly CountsRow[]): Promise<void> {
    const { proposer } = this.#context;
    for (let at = 0; at < changes.length; at += LIMITS.countRowsMax) {
      const rows = changes.slice(at, at + LIMITS.countRowsMax);
      await proposer.proposeCommand(proposer.requireTerm(), {
        kind: 'countsPut',
        brokerGroup,
        rows,
      });
    }
  }
}
