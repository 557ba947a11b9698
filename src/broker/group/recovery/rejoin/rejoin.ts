/**
 * Takes a restored or recovered broker group into its cluster (ADR-8). Until the last step it writes to no fixed queue
 * and takes part in no move, so every step can be repeated after a failure:
 *
 * 1. Every other group records the new history. That shuts out the former nodes, and voids what they have sealed.
 * 2. The catalogue, or this group's copy, is brought up to date. So the catalogue's group rejoins first.
 * 3. The spans of every fixed queue are compared with those of all groups, and mended (span-chain.ts). Held messages
 *    that their receiver lacks are passed on again (forwarded-holds.ts), as is what a conversion has left (abandoned-queues.ts).
 * 4. The group records its own history.
 */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { SPAN_LIST_TOPICS_MAX, type TopicSpans } from '../../../../protocol/requests/rejoin.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { historyOf, isSuccessor } from '../../../../store/state/features/placement/histories.ts';
import {
  assertEpochsRise,
  assertOwnSpans,
} from '../../../../store/state/features/placement/invariants.ts';
import { ownSpansOf } from '../../../../store/state/features/placement/own-spans.ts';
import { placementOf, placements } from '../../../../store/state/features/placement/placements.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { isRestored, rewindPulledQueues } from '../../messaging/pull/restored-offsets.ts';
import { rewindBeforeLostSpan } from '../../messaging/pull/reused-offsets.ts';
import { spansIn } from '../../topology/placement/topic-spans.ts';
import { passLeftBehind } from './abandoned-queues.ts';
import { passAgain } from './forwarded-holds.ts';
import { askOther, standingsOfOthers } from './required-groups.ts';
import {
  catchUp,
  evidenceOf,
  placedOf,
  type QueueEvidence,
  rivalIn,
  type SpanStep,
} from './span-chain.ts';

/** The report names this many lost ranges, and counts the rest. */
const LOSSES_NAMED_MAX = 20;

/** What the groups say about some topics. */
interface Survey {
  /** Spans by broker group, then by topic. */
  readonly spans: ReadonlyMap<string, ReadonlyMap<string, TopicSpans>>;
  /** The groups that do not await a rejoin themselves. */
  readonly current: ReadonlySet<string>;
}

interface Queue {
  readonly topic: string;
  readonly topicNumber: number;
  readonly queueId: number;
}

/** One run of a rejoin. Invariant: its progress is in the logs; the fields only collect the report. */
export class Rejoin {
  readonly #context: GroupContext;
  readonly #here: string;
  readonly #term;
  readonly #losses: string[] = [];
  #lostCount = 0;
  #lossCount = 0;
  #mendedCount = 0;
  #passedCount = 0;
  #leftCount = 0;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#here = context.replica.status().groupId;
    this.#term = context.proposer.requireTerm();
  }

  /**
   * @param recordOf commands for the entry that ends the rejoin; the report cannot be made again after it
   * @returns the report for the operator @throws BrokerError, LeadershipLost
   */
  async run(recordOf: (report: string) => readonly Command[] = () => []): Promise<string> {
    const { catalogue, proposer, replica, state } = this.#context;
    const clusterId = historyOf(replica.status());
    const own = { kind: 'historyPut', brokerGroup: this.#here, clusterId } as const;
    const told = [...(await standingsOfOthers(this.#context)).keys()];
    await mapBounded(told, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
      const { history } = await askOther(this.#context, brokerGroup, own);
      if (isSuccessor(history)) await this.#write({ ...own, brokerGroup, clusterId: history });
    });
    // The groups are asked again, because former nodes may have changed something until now.
    const standings = await standingsOfOthers(this.#context);
    const notes = await catalogue.recover(standings);
    const fixed = state.topics().flatMap(({ topic }) => {
      const topicNumber = state.tables.topics.get(topic)?.number ?? 0;
      return state.tables.of(placements).get({ topicNumber })?.fixedCount ? [topic] : [];
    });
    for (let at = 0; at < fixed.length; at += SPAN_LIST_TOPICS_MAX) {
      const topics = fixed.slice(at, at + SPAN_LIST_TOPICS_MAX);
      const survey = await this.#survey([...standings.keys()], topics);
      await Promise.all(topics.map((topic) => this.#mend(topic, survey)));
    }
    if (isRestored(this.#context)) await rewindPulledQueues(this.#context, 'all');
    const report = [...notes, this.#report()].join('. ');
    await proposer.propose(this.#term, [own, ...recordOf(report)].map(commandRecord));
    return report;
  }

  async #survey(others: readonly string[], topics: readonly string[]): Promise<Survey> {
    const spans = new Map<string, ReadonlyMap<string, TopicSpans>>();
    const current = new Set<string>();
    await mapBounded(others, GROUPS_AT_ONCE_MAX, async (group) => {
      const answer = await askOther(this.#context, group, { kind: 'spanList', topics });
      spans.set(group, new Map(answer.topics.map((each) => [each.topic, each])));
      if (!answer.awaitsRejoin) current.add(group);
    });
    return { spans, current };
  }

  async #mend(topic: string, survey: Survey): Promise<void> {
    const { catalogue, state } = this.#context;
    const { tables } = state;
    const topicNumber = state.topicNumber(topic);
    const [placement, own] = [placementOf(tables, topic), spansIn(state, topic)];
    if (placement === null || own === null) return;
    const said = [...survey.spans].flatMap(([group, topics]) => {
      const spans = topics.get(topic);
      return spans?.topicId === placement.topicId ? [[group, spans] as const] : [];
    });
    const queues = evidenceOf(placement, new Map([...said, [this.#here, own]]));
    for (const [queueId, evidence] of queues.entries()) {
      const rival = rivalIn(evidence, survey.current);
      if (rival === null) continue;
      throw new BrokerError(
        'forbidden',
        `Broker group ${rival} has another history of queue ${queueId} of "${topic}". If that is moving, try again. Otherwise restore a backup from before the last restore in this cluster, or delete the topic.`,
      );
    }
    // Do this first: once the queue has a span here, a member's save would move its offset past those messages.
    const leftCount = await passLeftBehind(
      this.#context,
      topic,
      said.map(([group]) => group),
    );
    this.#leftCount += leftCount;
    await Promise.all(
      queues.map((evidence, queueId) => this.#catchUp({ topic, topicNumber, queueId }, evidence)),
    );
    if (isRestored(this.#context)) {
      const count = await passAgain(this.#context, topic, new Map(said));
      this.#passedCount += count;
    }
    const spans = queues.flatMap(placedOf);
    if (!catalogue.isHere || spans.length === placement.spans.length) return;
    assertEpochsRise(placement, { ...placement, spans });
    await this.#write({ kind: 'placementPut', ...placement, spans, here: this.#here });
  }

  async #catchUp(queue: Queue, evidence: QueueEvidence): Promise<void> {
    const { topic, queueId } = queue;
    const { steps, lost } = catchUp(evidence, this.#here);
    if (isRestored(this.#context) && steps.some(({ kind }) => kind !== 'seal'))
      await rewindBeforeLostSpan(this.#context, topic, queueId);
    for (const step of steps) await this.#write(commandOf(queue, step, this.#context.time.nowMs()));
    assertOwnSpans(topic, ownSpansOf(this.#context.state.tables, topic, queueId));
    if (steps.length > 0) this.#mendedCount += 1;
    for (const { first, end } of lost) {
      this.#lostCount += end - first;
      if (this.#lossCount++ >= LOSSES_NAMED_MAX) continue;
      this.#losses.push(`${topic} queue ${queueId} offsets ${first} to ${end - 1}`);
    }
  }

  async #write(command: Command): Promise<void> {
    await this.#context.proposer.proposeCommand(this.#term, command);
  }

  #report(): string {
    const moreCount = this.#lossCount - this.#losses.length;
    const named = [...this.#losses.sort(), ...(moreCount > 0 ? [`${moreCount} more ranges`] : [])];
    const known =
      named.length === 0
        ? ''
        : `, including ${this.#lostCount} messages of moved queues: ${named.join(', ')}`;
    const passed =
      this.#passedCount === 0
        ? ''
        : ` Delayed or transactional messages that are forwarded again: ${this.#passedCount}.`;
    const left =
      this.#leftCount === 0
        ? ''
        : ` Unfinished messages that a conversion had left behind, and that are stored again: ${this.#leftCount}.`;
    return `Fixed queues that had moved: ${this.#mendedCount}.${passed}${left} Lost: everything that ${this.#here} stored after the end of this log${known}`;
  }
}

function commandOf({ queueId, ...named }: Queue, step: SpanStep, nowMs: number): Command {
  const { epoch } = step;
  if (step.kind === 'seal') {
    return { kind: 'queueSeal', ...named, queues: [{ queueId, epoch }], to: step.to };
  }
  const { first, from } = step;
  // The move may have been a moment ago, so the former owner is asked about retries.
  const atMs = from === '' ? 0 : nowMs;
  return { kind: 'queueAdopt', ...named, handOvers: [{ queueId, epoch, first }], from, atMs };
}
