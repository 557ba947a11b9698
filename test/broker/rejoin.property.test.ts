/**
 * Whichever broker groups go back to whichever earlier state of a move there and back: after the rejoin each queue has
 * one owner, the catalogue names it, sends and moves work, and no offset is held twice.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { extent } from '../extent.ts';
import { TOPIC } from './broker-fixture.ts';
import type { BrokerGroup, Groups } from './groups-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { keyOfQueue, storedAt } from './moved-scene.ts';
import { backUp, rejoin, restore } from './restore-scene.ts';

type Scene = Awaited<ReturnType<typeof aCluster>>;

const NAMES = ['broker-a', 'broker-b', 'broker-c'] as const;
const QUEUE_IDS = [0, 1, 2];
/** The catalogue is in the first group, so it is a source, a target, and neither. */
const MOVES = ['broker-c', 'broker-b', 'broker-a'] as const;
/** For each move: before and after the two calls, and the copies of its placement. */
const STEPS_PER_MOVE = 5;

interface Disaster {
  /** The step at which everything stops. */
  readonly stepCount: number;
  /** By group: how many entries it loses; null: it survives. */
  readonly losses: readonly (number | null)[];
  readonly order: readonly string[];
  /** Calls that were under way arrive after the rejoin. */
  readonly areCallsLate: boolean;
}

const aDisaster: fc.Arbitrary<Disaster> = fc.record({
  stepCount: fc.nat(MOVES.length * STEPS_PER_MOVE),
  losses: fc.array(fc.option(fc.oneof(fc.nat(4), fc.nat(30)), { freq: 3 }), {
    minLength: 3,
    maxLength: 3,
  }),
  order: fc.shuffledSubarray([...NAMES], { minLength: 3 }),
  areCallsLate: fc.boolean(),
});

async function sendToEach({ groups, send }: Scene): Promise<void> {
  for (const queueId of QUEUE_IDS) {
    await send(groups.named(NAMES[queueId]!), {
      messageGroup: keyOfQueue(queueId, QUEUE_IDS.length),
    });
  }
}

/** Moves until the step, and holds every call between groups from then on. @returns what lets them go on */
async function moveUntil(scene: Scene, stepCount: number): Promise<() => void> {
  const { groups } = scene;
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  let leftCount = stepCount;
  const isStopped = () => leftCount < 0;
  groups.intercept = async ({ request: { kind } }, pass) => {
    const isHandOver = kind === 'queueSeal' || kind === 'queueAdopt';
    const holds = async (isStep: boolean) => {
      if (isStep) leftCount--;
      if (isStopped()) await released;
    };
    await holds(isHandOver);
    const answer = await pass();
    await holds(isHandOver);
    return answer;
  };
  for (const to of MOVES) {
    await scene.ask(
      { kind: 'moveBegin', ...moveTo(to), actor: 'ann', planHash: '', moves: [] },
      groups.named('broker-a'),
    );
    await scene.run(500);
    if (isStopped()) break;
    await sendToEach(scene);
    leftCount--;
    if (isStopped()) break;
  }
  groups.intercept = (_, pass) => pass();
  return release;
}

async function heldOffsets(all: readonly BrokerGroup[]): Promise<readonly string[]> {
  const parts = all.flatMap((group) =>
    QUEUE_IDS.map(async (queueId) => {
      const stored = await storedAt(group, queueId);
      return stored.map(({ id, offset }) => `${queueId}@${offset} ${id}`);
    }),
  );
  return (await Promise.all(parts)).flat();
}

async function rejoinAll(groups: Groups, order: readonly BrokerGroup[]): Promise<void> {
  const waiting: BrokerGroup[] = [];
  for (const group of order) {
    const outcome = await rejoin(groups, group);
    if (!(outcome instanceof BrokerError)) continue;
    ok(outcome.message.includes('resume --broker-group broker-a'), outcome.message);
    waiting.push(group);
  }
  for (const outcome of await Promise.all(waiting.map((group) => rejoin(groups, group)))) {
    if (outcome instanceof BrokerError) throw outcome;
  }
}

async function survive(t: TestContext, disaster: Disaster): Promise<void> {
  const scene = await aCluster(t);
  const { groups, owners, placement, run } = scene;
  const firstCounts = groups.all.map((group) => backUp(group).length);
  await scene.create(QUEUE_IDS.length);
  await sendToEach(scene);
  const release = await moveUntil(scene, disaster.stepCount);
  const backups = groups.all.map((group, at) => {
    const [log, lostCount] = [backUp(group), disaster.losses[at] ?? null];
    return lostCount === null
      ? null
      : log.slice(0, Math.max(firstCounts[at]!, log.length - lostCount));
  });
  const restored = new Map<string, BrokerGroup>();
  for (const [at, backup] of backups.entries()) {
    if (backup !== null) restored.set(NAMES[at]!, await restore(t, groups, NAMES[at]!, backup));
  }
  const kept = await heldOffsets(groups.all);
  if (!disaster.areCallsLate) release();
  await rejoinAll(
    groups,
    disaster.order.flatMap((name) => restored.get(name) ?? []),
  );
  release();
  await run(2_000);
  if (placement() === undefined) {
    deepEqual(
      groups.all.map(({ replica }) => replica.state.topic(TOPIC)),
      [null, null, null],
    );
    return;
  }
  const placed = groups.named('broker-a').replica.state.layout(TOPIC)?.queues ?? [];
  equal(owners(), placed.map(({ spans }) => spans.at(-1)?.brokerGroup.at(-1)).join(''));
  await sendToEach(scene);
  equal(await scene.carryOut(moveTo('broker-b')), null);
  equal(owners(), 'bbb');
  await sendToEach(scene);
  const now = await heldOffsets(groups.all);
  const places = now.map((each) => each.split(' ')[0]);
  equal(new Set(places).size, kept.length + 2 * QUEUE_IDS.length, now.join());
  deepEqual(
    kept.filter((each) => !now.includes(each)),
    [],
  );
  for (const group of groups.all) {
    await scene.ask({ kind: 'catalogueCatchUp' }, group);
    const standing = await group.call({ kind: 'catalogueStanding', withDifferences: true });
    deepEqual([standing.trouble, standing.differences], ['', []]);
    deepEqual(group.replica.state.layout(TOPIC)?.placement, placement());
  }
}

test('a hand-over that both its groups have lost is not published after they have rejoined', (t) =>
  survive(t, {
    stepCount: 4,
    losses: [null, 1, 1],
    order: ['broker-a', 'broker-c', 'broker-b'],
    areCallsLate: true,
  }));

test('after any groups go back during any step of a move, every queue has one owner', (t) =>
  fc.assert(
    fc.asyncProperty(aDisaster, (disaster) => survive(t, disaster)),
    { numRuns: extent(20, 120), includeErrorInReport: true },
  ));
