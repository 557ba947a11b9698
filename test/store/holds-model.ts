/** Held messages of one topic as plainly as it can be said, for comparison in tests. */
import { unreachable } from '../../src/base/assert.ts';
import { PhysicalOffset } from '../../src/base/units.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import { HOLD_KIND, type Hold } from '../../src/store/state/tables/holds/hold-table.ts';

type HoldsCommand = Extract<Command, { kind: `hold${string}` }>;

export function isOfHolds(command: Command): command is HoldsCommand {
  return command.kind.startsWith('hold');
}

const KINDS = Object.values(HOLD_KIND);

function isOpen({ holdKind }: Hold): boolean {
  return holdKind !== HOLD_KIND.ended;
}

export class HoldsModel {
  holds: Hold[] = [];

  /** @param end where the record behind the command lies */
  apply(command: HoldsCommand, end: number): unknown {
    switch (command.kind) {
      case 'holdOutbound': {
        const { queueId: dueMs, epoch: rounds, brokerGroup, sizeBytes } = command;
        const holdId = PhysicalOffset(end);
        const waits = { holdKind: HOLD_KIND.outbound, dueMs, rounds, outcome: `to ${brokerGroup}` };
        this.holds.push({ holdId, physicalOffset: holdId, sizeBytes, ...waits });
        return { kind: 'held', holdId };
      }
      case 'hold': {
        const { holdKind, dueMs, sizeBytes } = command;
        const place = { holdId: PhysicalOffset(end), physicalOffset: PhysicalOffset(end) };
        this.holds.push({ ...place, sizeBytes, holdKind, dueMs, rounds: 0, outcome: '' });
        return { kind: 'held', holdId: end };
      }
      case 'holdMove': {
        const found = this.find(command.holdId);
        if (found !== null) this.#put({ ...found, physicalOffset: PhysicalOffset(end) });
        return { kind: 'holdMoved', isHeld: found !== null };
      }
      case 'holdPostpone': {
        const found = this.find(command.holdId);
        // A recall or a purge is remembered for as long as the message's once key.
        if (found === null || !['', 'recalled', 'purged'].includes(found.outcome)) {
          return { kind: 'holdPostponed', rounds: 0 };
        }
        const rounds = found.rounds + 1;
        this.#put({ ...found, dueMs: command.dueMs, rounds });
        return { kind: 'holdPostponed', rounds };
      }
      case 'holdPark': {
        const found = this.find(command.holdId);
        const isParked = found?.holdKind === HOLD_KIND.transaction;
        if (isParked) this.#put({ ...found, holdKind: HOLD_KIND.parked, dueMs: command.atMs });
        return { kind: 'holdParked', isParked };
      }
      case 'holdEnd': {
        const { holds, outcome, knownUntilMs } = command;
        const before = holds.map(({ holdId }) => {
          const found = this.find(holdId);
          if (found === null) return '';
          const ended = { ...found, holdKind: HOLD_KIND.ended, dueMs: knownUntilMs, outcome };
          if (knownUntilMs === 0) this.holds = this.holds.filter((each) => each !== found);
          else if (isOpen(found)) this.#put(ended);
          return isOpen(found) ? null : found.outcome;
        });
        return { kind: 'holdsEnded', before };
      }
      default:
        return unreachable(command);
    }
  }

  find(holdId: number): Hold | null {
    return this.holds.find((each) => each.holdId === holdId) ?? null;
  }

  /** One that waits lies before the offset. */
  needBefore(offset: number): boolean {
    return this.holds.some((each) => isOpen(each) && each.physicalOffset < offset);
  }

  observed(): unknown {
    return KINDS.map((kind) => {
      const due = this.holds
        .filter(({ holdKind }) => holdKind === kind)
        .sort((a, b) => a.dueMs - b.dueMs || a.holdId - b.holdId);
      return { due, count: due.length, nextMs: due[0]?.dueMs ?? null };
    });
  }

  #put(hold: Hold): void {
    this.holds = this.holds.map((each) => (each.holdId === hold.holdId ? hold : each));
  }
}

/** Of all topics: where something is due, and when the first of it is. */
export function observedDue({ holds }: DerivedState): unknown {
  return KINDS.map((kind) => ({
    topics: [...holds.topicsDue(kind, Number.MAX_SAFE_INTEGER)].sort(),
    earliestMs: holds.earliestMs(kind),
    total: holds.total(kind),
  }));
}

export function observedDueOfModel(topics: ReadonlyMap<string, { holds: HoldsModel }>): unknown {
  return KINDS.map((kind) => {
    const due = [...topics].flatMap(([topic, { holds }]) => {
      const times = holds.holds.filter((each) => each.holdKind === kind).map(({ dueMs }) => dueMs);
      return times.length === 0 ? [] : [{ topic, dueMs: Math.min(...times) }];
    });
    const earliestMs = due.length === 0 ? null : Math.min(...due.map(({ dueMs }) => dueMs));
    const total = [...topics.values()].flatMap(({ holds }) => holds.holds);
    return {
      topics: due.map(({ topic }) => topic).sort(),
      earliestMs,
      total: total.filter(({ holdKind }) => holdKind === kind).length,
    };
  });
}

/** The same of the tables; null: there is no such topic. */
export function observedHolds(state: DerivedState, name: string): unknown {
  if (state.topic(name) === null) return null;
  const { holds } = state;
  return KINDS.map((kind) => ({
    due: holds.due(name, kind, Number.MAX_SAFE_INTEGER, Number.POSITIVE_INFINITY),
    count: holds.count(name, kind),
    nextMs: holds.nextDueMs(name, kind),
  }));
}
