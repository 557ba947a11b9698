import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { NodeId } from '../../../../base/units.ts';
import type { LeaderStanding } from '../../../../protocol/requests/machines.ts';
import { nextHandOver } from './next-hand-over.ts';

/** A node has the name of its machine. */
function standing(machine: string, machines: readonly string[], more = {}): LeaderStanding {
  const others = machines.filter((each) => each !== machine);
  const successors = others.map((each) => ({ nodeId: NodeId(each), machine: each }));
  return { machine, successors, isMoving: false, drainedMachines: [], ...more };
}

const MACHINES = ['m1', 'm2', 'm3', 'm4', 'm5', 'm6'];
const aGroup = fc.record({
  /** The first one leads. */
  machines: fc.shuffledSubarray(MACHINES, { minLength: 1 }),
  isHeld: fc.boolean(),
});

function spread(groups: readonly { machines: readonly string[]; isHeld: boolean }[]) {
  const leaders = groups.map(({ machines }) => machines[0]!);
  const countAt = (machine: string) => leaders.filter((each) => each === machine).length;
  const squares = () => MACHINES.reduce((sum, machine) => sum + countAt(machine) ** 2, 0);
  for (;;) {
    const standings = groups.map(
      ({ machines, isHeld }, at) =>
        [`${at}`, standing(leaders[at]!, isHeld ? [] : machines)] as const,
    );
    const next = nextHandOver(new Map(standings));
    deepEqual(nextHandOver(new Map(standings.toReversed())), next, 'all leaders agree');
    if (next === null) return { leaders, countAt };
    const [before, at] = [squares(), Number(next.brokerGroup)];
    ok(!groups[at]!.isHeld && groups[at]!.machines.includes(next.to));
    leaders[at] = next.to;
    ok(squares() < before, 'each move brings the end nearer');
  }
}

test('the moves end, and then no single move would help', () => {
  fc.assert(
    fc.property(fc.array(aGroup, { maxLength: 40, size: 'max' }), (groups) => {
      const { leaders, countAt } = spread(groups);
      for (const [at, { machines, isHeld }] of groups.entries())
        ok(isHeld || machines.every((machine) => countAt(leaders[at]!) - countAt(machine) <= 1));
    }),
  );
});

test('seven groups on the same three machines end as 3, 2 and 2', () => {
  const machines = MACHINES.slice(0, 3);
  const { countAt } = spread(Array.from({ length: 7 }, () => ({ machines, isHeld: false })));
  deepEqual(machines.map(countAt), [3, 2, 2]);
});

test('nothing moves while a group moves, or to a machine that any group has drained', () => {
  const next = (more: object) =>
    nextHandOver(
      new Map([
        ['a', standing('m1', ['m2', 'm3'])],
        ['b', standing('m1', [], more)],
      ]),
    );
  deepEqual(next({}), { brokerGroup: 'a', to: 'm2' });
  deepEqual(next({ drainedMachines: ['m2'] }), { brokerGroup: 'a', to: 'm3' });
  equal(next({ isMoving: true }), null);
});
