/** Writes the steps of moves to the catalogue's log. */

import type { Term } from '../../../../base/units.ts';
import type { Worded } from '../../../../protocol/failures/reasons.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { histories } from '../../../../store/state/features/placement/histories.ts';
import { assertPlacementStep } from '../../../../store/state/features/placement/invariants.ts';
import { placementOf } from '../../../../store/state/features/placement/placements.ts';
import {
  type PlannedMove,
  plannedMoveOf,
} from '../../../../store/state/features/placement/planned-moves.ts';
import { detailsOf } from '../../../../store/state/tables/admin/formats.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { covers, refusal } from './plan-move.ts';
import type { TopicFacts } from './survey.ts';

export interface Note {
  readonly actor: string;
  readonly action: string;
  readonly phase: string;
  readonly planHash?: string;
  readonly details?: Worded | undefined;
}

/**
 * An instance is bound to the leadership and to the broker groups' histories at its creation. A group that was restored
 * since may have lost what it answered, so no step may rest on an earlier answer.
 */
export class MoveLog {
  readonly #context: GroupContext;
  readonly #term: Term;
  readonly #historyCount: number;

  /** @throws LeadershipLost */
  constructor(context: GroupContext) {
    this.#context = context;
    this.#term = context.proposer.requireTerm();
    this.#historyCount = historyCountOf(context);
  }

  /** A line for `mq-raft events`. */
  note({ planHash = '', details, ...words }: Note): Command {
    const { replica, time } = this.#context;
    const configIndex = replica.status().membership.index;
    const line = {
      ...words,
      planHash,
      ...detailsOf(details),
      configIndex,
      atMs: time.nowMs(),
    };
    return { kind: 'admin', deed: { kind: 'note' }, line };
  }

  /** Writes the commands in one entry. @throws BrokerError busy */
  async write(commands: readonly Command[]): Promise<void> {
    if (commands.length === 0) return;
    if (historyCountOf(this.#context) !== this.#historyCount) {
      throw new BrokerError('busy', 'A broker group has just rejoined the cluster. Try again.');
    }
    for (const command of commands) {
      if (command.kind !== 'placementPut') continue;
      assertPlacementStep(placementOf(this.#context.state.tables, command.topic), command);
    }
    await this.#context.proposer.propose(this.#term, commands.map(commandRecord));
  }

  /** Decides under the topic's lock, from the state of that moment. Writes nothing if the topic was deleted. */
  change({ topic, topicNumber }: TopicFacts, decide: () => readonly Command[]): Promise<void> {
    const { locks, state } = this.#context;
    return locks.withLock(topic, () =>
      this.write(state.topicNumber(topic) === topicNumber ? decide() : []),
    );
  }

  /** Orders the start of moves and the changes of a broker group's state, so that nothing begins to move to a leaving group. */
  exclusively<T>(act: () => Promise<T>): Promise<T> {
    return this.#context.locks.withLock('moves: begin', act);
  }

  /** Call within `exclusively`. Repeating it changes nothing. @throws BrokerError */
  async begin(facts: TopicFacts, planned: PlannedMove, notes: readonly Command[]): Promise<void> {
    const { catalogue, state } = this.#context;
    const { topic } = facts;
    if (!facts.isListed) await catalogue.enterTopic(topic);
    const topicNumber = facts.topicNumber || state.topicNumber(topic);
    const targets = [...planned.openIn, ...planned.queues.map(({ to }) => to)];
    await this.change({ ...facts, topicNumber }, () => {
      const recorded = plannedMoveOf(state.tables, topic);
      if (recorded !== null && covers(recorded, planned)) return [];
      if (recorded !== null) throw otherMove(topic);
      const leaving = targets.find(
        (brokerGroup) => state.rows(brokerGroups).get({ brokerGroup })?.isLeaving,
      );
      if (leaving !== undefined) throw refusal(topic, `broker group ${leaving} is leaving`);
      const now = state.layout(topic)?.placement;
      if (JSON.stringify(now?.spans ?? []) !== JSON.stringify(facts.placement.spans)) {
        throw new BrokerError('busy', `Topic "${topic}" has just moved.`);
      }
      const wasOpenIn = facts.placement.fixedCount > 0 ? [] : facts.open;
      return [{ kind: 'topicMovePut', ...planned, wasOpenIn }, ...notes];
    });
  }
}

function historyCountOf({ state }: GroupContext): number {
  return [...state.rows(histories).rows()].length;
}

export function otherMove(topic: string): BrokerError {
  return refusal(
    topic,
    `another move of it is under way. Wait, or end it with: mq-raft topic move ${topic} --cancel`,
  );
}

/** A move without a target. It replaces a cancelled move until every queue that was sealed is adopted. */
export function settling(topic: string): Command {
  return {
    kind: 'topicMovePut',
    topic,
    openIn: [],
    makesFixed: false,
    queues: [],
    actor: '',
    wasOpenIn: [],
  };
}
