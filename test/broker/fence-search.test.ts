/**
 * Visits every state of fence-model.ts: no save skips an owed message, a new member begins at its checkpoint, and either
 * member can finish the queue alone.
 */
import { equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { chainStepOf } from '../../src/broker/cluster/queue-pulls.ts';
import { beginsWhereItAsks, fenceVerdict } from '../../src/broker/common/pull-fence.ts';
import { extent } from '../extent.ts';
import { FenceModel, RULES, type Rules } from './fence-model.ts';
import { firstWorld, keyOf, MEMBERS, type Size, type World } from './fence-world.ts';

const SMALL: Size = { lengths: [1, 1], raisesMax: 1, hasSlowListeners: false, isYoung: false };
const YOUNG: Size = { ...SMALL, lengths: [1, null], isYoung: true };
const TWO_RAISES: Size = { ...SMALL, raisesMax: 2 };
const SIZES = extent<readonly Size[]>(
  [SMALL, YOUNG],
  [
    TWO_RAISES,
    { ...YOUNG, raisesMax: 2 },
    { ...YOUNG, lengths: [1, 1] },
    { ...SMALL, hasSlowListeners: true },
    { ...SMALL, lengths: [2, 1] },
  ],
);

/** Breadth first, so a failure has its shortest history. */
function search(rules: Rules, size: Size, wanted = /./) {
  const model = new FenceModel(rules, size);
  let frontier = [firstWorld(size)];
  const cameBy = new Map<string, readonly [string, string] | null>([[keyOf(frontier[0]!), null]]);
  const storyOf = (key: string): string => {
    const [from, step] = cameBy.get(key) ?? [];
    return from === undefined ? '' : `${storyOf(from)}${step}; `;
  };
  const faultIn = (world: World): string | null => {
    const skipped = model.skipped(world);
    if (skipped !== null) return `message ${skipped} is skipped`;
    // The search reaches the settled form of every world.
    if (model.settled(world) !== world) return null;
    const refused = model.refusedCheckpoint(world);
    if (refused !== null) return `a new member at ${refused} is sent back`;
    const stuck = MEMBERS.find((id) => !model.finishes(world, id));
    return stuck === undefined ? null : `member ${stuck} never finishes`;
  };
  let stepCount = 0;
  while (frontier.length > 0) {
    const reached: World[] = [];
    for (const world of frontier) {
      const key = keyOf(world);
      const fault = faultIn(world);
      if (fault !== null && wanted.test(fault))
        return { fault: storyOf(key) + fault, stateCount: cameBy.size, stepCount };
      for (const [step, next] of model.steps(world)) {
        if (next === world) continue;
        stepCount++;
        const nextKey = keyOf(next);
        if (cameBy.has(nextKey)) continue;
        cameBy.set(nextKey, [key, step]);
        reached.push(next);
      }
    }
    frontier = reached;
  }
  return { fault: null, stateCount: cameBy.size, stepCount };
}

for (const size of SIZES) {
  test(`no history skips a message or stops a member: ${JSON.stringify(size)}`, (t) => {
    const { fault, stateCount, stepCount } = search(RULES, size);
    equal(fault, null);
    t.diagnostic(`${stateCount} states, ${stepCount} steps`);
  });
}

const PLANTED: Readonly<Record<string, readonly [Partial<Rules>, RegExp, Size?]>> = {
  'the entries are in the memory of the leader': [{ survivesElection: false }, /skipped$/],
  'an entry counts in a later epoch': [{ checksEpochAtApply: false }, /skipped$/],
  'a member enters one message past the offset': [
    { verdict: (act, at, facts) => fenceVerdict(act, at - Number(isOnePast(at, facts)), facts) },
    /skipped$/,
  ],
  'the fence stops new members too': [{ admits: () => false }, /is sent back$/],
  'a paused member counts as new': [{ admits: ({ isTakenUp }) => isTakenUp }, /skipped$/],
  'a new member need not follow a pending reset': [{ admits: ({ isNew }) => isNew }, /skipped$/],
  'a position counts as new that was carried past a later message before the first save': [
    { admits: (facts) => beginsWhereItAsks({ ...facts, hasSelfPlaced: false }) },
    /skipped$/,
    YOUNG,
  ],
  'the chain ignores the epochs of earlier spans': [
    {
      chainStep: (chain, at) =>
        chainStepOf(
          chain.map((span) => ({
            ...span,
            isMemberOutside: span.isMemberOutside && at < span.end,
          })),
          at,
        ),
    },
    /never finishes$/,
  ],
  'a save that an earlier span has stopped has no effect on pulls': [
    { recallsFromLaterSpan: false },
    /never finishes$/,
  ],
};

function isOnePast(at: number, { groupOffset, resetTo }: Parameters<typeof fenceVerdict>[2]) {
  return resetTo === null && at - 1 === groupOffset;
}

for (const [bug, [change, expected, size = TWO_RAISES]] of Object.entries(PLANTED)) {
  test(`the search finds a planted bug: ${bug}`, (t) => {
    const { fault } = search({ ...RULES, ...change }, size, expected);
    match(fault ?? 'none', expected);
    t.diagnostic(fault ?? '');
  });
}
