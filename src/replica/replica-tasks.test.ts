import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { LogIndex } from '../base/units.ts';
import { ReplicaTasks } from './replica-tasks.ts';

interface Look {
  readonly leader: number;
  readonly durable: number;
  readonly applied?: number;
  readonly base?: number;
  readonly isInstalling?: boolean;
}

/** One look a second. */
function tasksAt(looks: readonly Look[]) {
  let nowMs = 0;
  const tasks = new ReplicaTasks({ monotonicMs: () => nowMs });
  return looks.map(({ leader, durable, applied = durable, base = 0, isInstalling }) => {
    nowMs += 1_000;
    const status = {
      firstIndex: LogIndex(base + 1),
      durableIndex: LogIndex(durable),
      commitIndex: LogIndex(Math.min(leader, durable)),
      appliedIndex: LogIndex(applied),
      install: isInstalling ? ({ phase: 'waiting', index: null, percent: 100 } as const) : null,
    };
    return tasks.look(status, LogIndex(leader));
  });
}

const textsAt = (looks: readonly Look[]): readonly string[] =>
  tasksAt(looks).map((tasks) =>
    tasks.map(({ kind, done, total }) => `${kind} ${done}/${total}`).join(),
  );

test('a follower that is less than a second behind has no task, at any load', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(1e6)), (steps) => {
      let leader = 0;
      const looks = steps.map((step) => {
        const durable = leader;
        leader += step;
        return { leader, durable };
      });
      deepEqual(tasksAt(looks).flat(), []);
    }),
  );
});

test('a task has work left and nothing negative, however the positions move', () => {
  const index = fc.nat(30);
  const look = fc.record({ leader: index, durable: index, applied: index, base: index });
  fc.assert(
    fc.property(fc.array(look), (looks) => {
      for (const { done, total } of tasksAt(looks).flat()) ok(done >= 0 && done < (total ?? 0));
    }),
  );
});

test('a catch-up is one task until the follower keeps pace, while the leader goes on', () => {
  const durable = [100, 500, 900, 1_300, 1_350, 1_490, 1_590];
  deepEqual(textsAt(durable.map((each, i) => ({ leader: 1_000 + 100 * i, durable: each }))), [
    '',
    'catch-up 400/1000',
    'catch-up 800/1100',
    '',
    '',
    '',
    '',
  ]);
  const slower = [100, 500, 900, 1_100, 1_250, 1_490, 1_590];
  deepEqual(
    textsAt(slower.map((each, i) => ({ leader: 1_000 + 100 * i, durable: each }))).slice(3),
    ['catch-up 1000/1200', 'catch-up 1150/1300', 'catch-up 1390/1400', ''],
  );
});

test('entries that a snapshot replaces are no work, and none is applied before it', () => {
  const installing = { leader: 1_000, applied: 10, base: 800, isInstalling: true };
  deepEqual(
    textsAt([
      { leader: 1_000, durable: 10 },
      { ...installing, durable: 850 },
      { ...installing, durable: 900 },
    ]),
    ['', 'catch-up 50/200', 'catch-up 100/200'],
  );
});

test('committed entries that wait to be applied are a replay', () => {
  deepEqual(textsAt([0, 30, 100].map((applied) => ({ leader: 100, durable: 100, applied }))), [
    '',
    'replay 30/100',
    '',
  ]);
});
