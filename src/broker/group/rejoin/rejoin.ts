/**
 * Takes a restored or recovered broker group into its cluster (ADR-8). Until the last step it writes to no fixed queue
 * and takes part in no move, so every step can be repeated after a failure:
 *
 * 1. Every other group records the new cluster id, which shuts out the group's former nodes.
 * 2. The spans of every fixed queue are compared with those of all groups, and mended (span-chain.ts).
 * 3. The group records its own cluster id.
 */

import { mapBounded } from '../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import type { Span, TopicPlacement } from '../../../protocol/requests/placement.ts';
import { SPAN_LIST_TOPICS_MAX, type TopicSpans } from '../../../protocol/requests/rejoin.ts';
import { brokerGroups } from '../../../store/state/features/placement/broker-groups.ts';
import { placementOf, placements } from '../../../store/state/features/placement/placements.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../common/broker-api.ts';
import type { GroupContext } from '../context.ts';
import { REJOIN_CALL_TIMEOUT_MS } from './adopted.ts';
import { spansIn } from './handlers.ts';
import { catchUp, type QueueEvidence, rivalIn, type SpanStep } from './span-chain.ts';

/** The report names this many lost ranges, and counts the rest. */
const LOSSES_NAMED_MAX = 20;

/** What the groups say about some topics. */
interface Survey {
  /** By broker group, then by topic. */
  readonly spans: ReadonlyMap<string, ReadonlyMap<string, TopicSpans>>;
  /** The groups that do not await a rejoin themselves. */
  readonly current: ReadonlySet<string>;
}

export class Rejoin {
  readonly #context: GroupContext;
  readonly #here: string;
  readonly #term;
  readonly #losses: string[] = [];
  #lostCount = 0;
  #lossCount = 0;
  #mendedCount = 0;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#here = context.replica.status().groupId;
    this.#term = context.proposer.requireTerm();
  }

  /** @returns the report for the operator @throws BrokerError, LeadershipLost */
  async run(): Promise<string> {
    const { proposer, replica, state } = this.#context;
    const { clusterId } = replica.status();
    const history = { kind: 'historyPut', brokerGroup: this.#here, clusterId } as const;
    await mapBounded(this.#others(), GROUPS_AT_ONCE_MAX, (group) => this.#ask(group, history));
    const fixed = state.topics().flatMap(({ topic }) => {
      const topicNumber = state.tables.topics.get(topic)?.number ?? 0;
      return state.tables.of(placements).get({ topicNumber })?.fixedCount ? [topic] : [];
    });
    for (let at = 0; at < fixed.length; at += SPAN_LIST_TOPICS_MAX) {
      const topics = fixed.slice(at, at + SPAN_LIST_TOPICS_MAX);
      const survey = await this.#survey(topics);
      await Promise.all(topics.map((topic) => this.#mend(topic, survey)));
    }
    await proposer.proposeCommand(this.#term, history);
    return this.#report();
  }

  /** Also those that the name servers have dropped: one of them may own a queue that is open here. */
  #others(): readonly string[] {
    const rows = [...this.#context.state.tables.of(brokerGroups).rows()];
    const retired = rows.filter(({ heir }) => heir !== '').map(({ brokerGroup }) => brokerGroup);
    const all = [...this.#context.brokerGroups().groups, ...rows.map((row) => row.brokerGroup)];
    return [...new Set(all)].filter((group) => group !== this.#here && !retired.includes(group));
  }

  async #survey(topics: readonly string[]): Promise<Survey> {
    const spans = new Map<string, ReadonlyMap<string, TopicSpans>>();
    const current = new Set<string>();
    await mapBounded(this.#others(), GROUPS_AT_ONCE_MAX, async (group) => {
      const answer = await this.#ask(group, { kind: 'spanList', topics });
      spans.set(group, new Map(answer.topics.map((each) => [each.topic, each])));
      if (!answer.awaitsRejoin) current.add(group);
    });
    return { spans, current };
  }

  async #mend(topic: string, survey: Survey): Promise<void> {
    const { tables } = this.#context.state;
    const [placement, own] = [placementOf(tables, topic), spansIn(tables, topic)];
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
        `Broker group ${rival} has another history of queue ${queueId} of "${topic}". Restore a backup from before the last restore in this cluster, or delete the topic.`,
      );
    }
    await Promise.all(queues.map((evidence, queueId) => this.#catchUp(topic, queueId, evidence)));
  }

  async #catchUp(topic: string, queueId: number, evidence: QueueEvidence): Promise<void> {
    const { steps, lost } = catchUp(evidence, this.#here);
    for (const step of steps) {
      await this.#context.proposer.proposeCommand(this.#term, commandOf(topic, queueId, step));
    }
    if (steps.length > 0) this.#mendedCount += 1;
    for (const { first, end } of lost) {
      this.#lostCount += end - first;
      if (this.#lossCount++ >= LOSSES_NAMED_MAX) continue;
      this.#losses.push(`${topic} queue ${queueId} offsets ${first} to ${end - 1}`);
    }
  }

  async #ask<R extends BrokerRequest>(group: string, request: R): Promise<AnswerTo<R>> {
    try {
      return await this.#context.brokerGroups().ask(group, request, REJOIN_CALL_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const why = `Every broker group must answer before this one rejoins. ${group}: ${error.message}`;
      throw new BrokerError('busy', why);
    }
  }

  #report(): string {
    const moreCount = this.#lossCount - this.#losses.length;
    const named = [...this.#losses.sort(), ...(moreCount > 0 ? [`${moreCount} more ranges`] : [])];
    const known =
      named.length === 0
        ? ''
        : `, including ${this.#lostCount} messages of moved queues: ${named.join(', ')}`;
    return `Fixed queues that had moved: ${this.#mendedCount}. Lost is whatever ${this.#here} stored after the end of this log${known}`;
  }
}

/** By queue id. */
function evidenceOf(
  { fixedCount, spans }: TopicPlacement,
  said: ReadonlyMap<string, TopicSpans>,
): readonly QueueEvidence[] {
  const queues = Array.from({ length: fixedCount }, () => ({
    placed: [] as Span[],
    held: new Map<string, TopicSpans['spans']>(),
    planned: [] as TopicSpans['planned'][number][],
  }));
  for (const span of spans) queues[span.queueId]?.placed.push(span);
  for (const [group, each] of said) {
    for (const plan of each.planned) queues[plan.queueId]?.planned.push(plan);
    for (const span of each.spans) {
      const held = queues[span.queueId]?.held;
      held?.set(group, [...(held.get(group) ?? []), span]);
    }
  }
  return queues;
}

function commandOf(topic: string, queueId: number, step: SpanStep) {
  const { epoch } = step;
  if (step.kind === 'seal') {
    return { kind: 'queueSeal', topic, queues: [{ queueId, epoch }], to: step.to } as const;
  }
  const handOvers = [{ queueId, epoch, first: step.first }];
  return { kind: 'queueAdopt', topic, handOvers, from: step.from } as const;
}
