/** Moves a spread topic by opening and closing broker groups, and makes one fixed where it is. */
import type { Wait } from '../../../../protocol/requests/moves.ts';
import type { TopicPlacement } from '../../../../protocol/requests/placement.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import {
  type PlannedMove,
  plannedMoveOf,
} from '../../../../store/state/features/placement/planned-moves.ts';
import { DEDUP_WINDOW_MS } from '../../../../store/state/limits.ts';
import type { GroupContext } from '../../core/context.ts';
import { openPlacement } from '../catalogue/items.ts';
import { isChosenForDeadLetters } from '../catalogue/overrides.ts';
import { fixedPlacement } from './create-fixed.ts';
import { type Outcome, placementWait } from './fixed-steps.ts';
import { grpcPullersIn, unconsumedIn, word } from './holdings-text.ts';
import { MOVES } from './limits.ts';
import type { MoveLog } from './move-log.ts';
import { homeOf, obstacleOf, queueCountOf, TAKES_DEAD_LETTERS } from './plan-move.ts';
import { askEach, factsOf, membersOf, orderHomeOf, type TopicFacts } from './survey.ts';

export class SpreadSteps {
  readonly #context: GroupContext;
  readonly #log: MoveLog;
  readonly #planned: PlannedMove;

  constructor(context: GroupContext, log: MoveLog, planned: PlannedMove) {
    this.#context = context;
    this.#log = log;
    this.#planned = planned;
  }

  async step(facts: TopicFacts): Promise<Outcome> {
    const { openIn, makesFixed } = this.#planned;
    if (!makesFixed && openIn.length === 0) return [];
    if (facts.survey.silences.length > 0) return facts.survey.silences;
    if (makesFixed) return this.#fix(facts);
    const orderHome = orderHomeOf(facts);
    if (orderHome === undefined || openIn.includes(orderHome)) return this.#openOnly(facts, openIn);
    // The topic's first ordered message came after the plan, and closing a group does not move ordered messages.
    const queues = Array.from({ length: queueCountOf(facts) }, (_, queueId) => {
      return { queueId, epoch: 0, to: openIn[queueId % openIn.length] ?? orderHome };
    });
    return this.#write(facts, {
      kind: 'topicMovePut',
      ...this.#planned,
      openIn: [],
      makesFixed: true,
      wasOpenIn: [],
      queues,
    });
  }

  /**
   * The targets are open before another group closes, so a send always finds a group that stores it.
   * @param home the home of a conversion, which must know of the conversion by then (pull/conversion-gate.ts)
   */
  async #openOnly(facts: TopicFacts, targets: readonly string[], home = ''): Promise<Outcome> {
    const { topic, placement, held, open, survey } = facts;
    if (targets.some((group) => placement.closed.includes(group))) {
      return this.#close(
        facts,
        placement.closed.filter((group) => !targets.includes(group)),
      );
    }
    const behind = membersOf(this.#context).filter(
      (group) => held.get(group)?.isClosed !== !open.includes(group),
    );
    if (behind.length > 0) return behind.map((group) => placementWait(topic, group));
    const closing = open.filter((group) => !targets.includes(group));
    if (closing.length === 0) return [];
    const errors = targets.flatMap((group): readonly Wait[] => {
      const error = survey.heard.get(group)?.trouble ?? 'has retired';
      return error === ''
        ? []
        : [
            {
              what: `broker group ${group}, which ${error}`,
              remedy: `mq-raft check --broker-group ${group}`,
            },
          ];
    });
    if (errors.length > 0) return errors;
    const waits = await this.#prepare(facts, targets);
    if (waits.length > 0) return waits;
    if (home !== '' && placement.home !== home) return this.#announce(facts, home);
    return this.#close(facts, [...placement.closed, ...closing]);
  }

  /**
   * The targets learn the consumer groups, or they would count no lag for stopped ones. All groups learn that the targets
   * are open.
   */
  async #prepare(
    { topic, held }: TopicFacts,
    targets: readonly string[],
  ): Promise<readonly Wait[]> {
    const { brokerGroups, catalogue } = this.#context;
    const ids = new Map<string, number>();
    for (const { group, groupId = 0 } of [...held.values()].flatMap(({ consumers }) => consumers))
      ids.set(group, Math.max(groupId, ids.get(group) ?? 0));
    const { silences } = await askEach(membersOf(this.#context), async (brokerGroup) => {
      await catalogue.reached(brokerGroup);
      const known = new Set(held.get(brokerGroup)?.consumers.map(({ group }) => group));
      for (const [group, groupId] of targets.includes(brokerGroup) ? ids : []) {
        const request = { kind: 'subscribe', group, groupId, topics: [topic] } as const;
        if (!known.has(group)) await brokerGroups().ask(brokerGroup, request, MOVES.callMs);
      }
    });
    return silences;
  }

  #close(facts: TopicFacts, closed: readonly string[]): Promise<Outcome> {
    const stopping = facts.open.filter((group) => closed.includes(group));
    const stopped = this.#stopped(facts.placement, stopping).filter((each) =>
      closed.includes(each.brokerGroup),
    );
    const here = this.#context.groupId;
    return this.#write(facts, {
      kind: 'placementPut',
      ...facts.placement,
      closed: closed.toSorted(),
      stopped,
      here,
    });
  }

  /** The home's queues become the first spans, so no other broker group may have anything left to deliver. */
  async #fix(before: TopicFacts): Promise<Outcome> {
    const { topic } = before;
    const home = homeOf(before);
    const blocked = this.#obstacles(before);
    if (blocked.length > 0)
      return before.placement.home === '' ? blocked : this.#announce(before, '');
    const closing = await this.#openOnly(before, [home], home);
    if (closing === 'advanced') return closing;
    if (closing.length > 0) {
      // Withdraw the announcement: it blocks the home's consumers until the others close, and a full disk may need
      // those consumers to free space.
      const isHeldUp = before.placement.home !== '' && before.open.length > 1;
      return isHeldUp ? this.#announce(before, '') : closing;
    }
    const leftIn = (facts: TopicFacts): readonly Wait[] => {
      const others = [...facts.held.keys()].filter((group) => group !== home);
      const unconsumed = others.flatMap((group) => unconsumedIn(facts, group));
      return unconsumed.length > 0
        ? unconsumed
        : others.flatMap((group) => grpcPullersIn(facts, group));
    };
    if (leftIn(before).length > 0) return leftIn(before);
    if (before.placement.home !== home) return this.#announce(before, home);
    const { catalogue } = this.#context;
    const told = await askEach(membersOf(this.#context), (group) => catalogue.reached(group));
    if (told.silences.length > 0) return told.silences;
    // Sends that were under way when a group closed or was told may have been stored after its first answer.
    const [facts = before] = await factsOf(this.#context, [topic], true);
    const waits = [...facts.survey.silences, ...this.#obstacles(facts), ...leftIn(facts)];
    if (waits.length > 0) return waits;
    if (homeOf(facts) !== home) return 'advanced';
    const fixedCount = queueCountOf(facts);
    const isCountKnown = () => this.#context.state.topic(topic)?.queueCount === fixedCount;
    if (!isCountKnown()) return [placementWait(topic, home)];
    const fixed = {
      ...fixedPlacement(this.#context, topic, fixedCount, [home]),
      orderedCount: facts.held.get(home)?.orderedCount ?? 0,
      stopped: this.#stopped(before.placement, [home]),
    };
    return this.#write(before, fixed, () => isCountKnown() && this.#obstacles(facts).length === 0);
  }

  /**
   * Records the home of the conversion. Otherwise a first priority or lite topic after the last check would end up in a
   * fixed topic.
   */
  #announce(facts: TopicFacts, home: string): Promise<Outcome> {
    const here = this.#context.groupId;
    return this.#write(facts, { kind: 'placementPut', ...facts.placement, home, here });
  }

  #obstacles(facts: TopicFacts): readonly Wait[] {
    // The choice may be newer than the answers of the broker groups.
    const isChosen = isChosenForDeadLetters(this.#context.state, facts.topic);
    const obstacle = isChosen ? TAKES_DEAD_LETTERS : obstacleOf(facts);
    if (obstacle === null) return [];
    const remedy = `mq-raft topic move ${word(facts.topic)} --cancel`;
    return [{ what: `${facts.topic}, which cannot become fixed: ${obstacle}`, remedy }];
  }

  /** The recently closed broker groups, which the others ask about retries. */
  #stopped({ stopped }: TopicPlacement, stopping: readonly string[]): TopicPlacement['stopped'] {
    const atMs = this.#context.time.nowMs();
    const recent = stopped.filter(
      (each) => each.atMs > atMs - DEDUP_WINDOW_MS && !stopping.includes(each.brokerGroup),
    );
    return [...recent, ...stopping.map((brokerGroup) => ({ brokerGroup, atMs }))];
  }

  /** Writes only if the plan and the placement have not changed since the step was decided. */
  async #write(facts: TopicFacts, command: Command, holds = () => true): Promise<Outcome> {
    const { state } = this.#context;
    const { topic } = facts;
    await this.#log.change(facts, () => {
      const now = [
        plannedMoveOf(state.tables, topic),
        state.layout(topic)?.placement ?? openPlacement(topic),
      ];
      return JSON.stringify(now) === JSON.stringify([this.#planned, facts.placement]) && holds()
        ? [command]
        : [];
    });
    return 'advanced';
  }
}
