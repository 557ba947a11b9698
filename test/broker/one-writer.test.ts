/** A broker group that has joined takes every item as the catalogue has it, and keeps no form of its own. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { idsOf } from '../../src/broker/group/core/metadata/item-ids.ts';
import { itemOf } from '../../src/broker/group/topology/catalogue/items.ts';
import { catalogueItems } from '../../src/store/state/features/catalogue/tables.ts';
import { extent } from '../extent.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import type { Groups } from './groups-fixture.ts';
import { aCluster } from './move-scene.ts';
import { finished } from './moved-scene.ts';
import { aRestorableCluster, backUp } from './restore-scene.ts';

const HERE = { isForThisGroup: true } as const;
const PUT = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
const DELETE = { kind: 'groupDelete', group: GROUP, withOffsets: true, withTopics: false } as const;
const PUT_TOPIC = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;

const statesOf = (groups: Groups) =>
  [...'abc'].map((at) => groups.named(`broker-${at}`).replica.state);
const attemptsIn = (groups: Groups) =>
  statesOf(groups).map((each) => each.group(GROUP)?.maxAttempts);
const topicsIn = (groups: Groups) =>
  statesOf(groups).map((state) => {
    const { queueCount, permission, minRetentionMs } = state.topic(TOPIC) ?? {};
    return `${queueCount} ${permission} ${minRetentionMs}`;
  });

async function open(t: TestContext) {
  const scene = await aCluster(t, { autoCreateTopics: true });
  const merged = new Set<string>();
  for (const { groupId, replica } of scene.groups.all) {
    replica.onApplied(() => {
      for (const { key, standing } of replica.state.rows(catalogueItems).rows())
        if (standing === 'kept') merged.add(`${key} in ${groupId}`);
    });
  }
  return { ...scene, merged };
}

const aStep = fc.record({
  at: fc.constantFrom(0, 1, 2),
  isEverywhere: fc.nat(5).map((drawn) => drawn === 3),
  maxAttempts: fc.constantFrom(2, 3, undefined, undefined),
});

test('after any creations and deletions, each broker group has what was meant for it, without a merge', async (t) => {
  const { ask, groups, merged, run } = await open(t);
  let model: (number | undefined)[] = [undefined, undefined, undefined];
  const check = fc.asyncProperty(aStep, async ({ at, isEverywhere, maxAttempts }) => {
    const request = maxAttempts === undefined ? DELETE : { ...PUT, maxAttempts };
    if (isEverywhere) {
      for (const turn of [0, 1, 2]) await ask(request, groups.all[(at + turn) % 3]);
      model.fill(maxAttempts);
    } else {
      await ask({ ...request, ...HERE }, groups.all[at]);
      if (at === 0 && model[0] === undefined) model = model.map((had) => had ?? maxAttempts);
      model[at] = maxAttempts;
    }
    await run(250);
    deepEqual([attemptsIn(groups), [...merged]], [model, []]);
    const isListed = model.some((each) => each !== undefined);
    for (const state of statesOf(groups)) equal(itemOf(state, `group ${GROUP}`).id > 0, isListed);
  });
  // The runs are the steps of one history.
  const numRuns = extent(80, 600);
  await fc.assert(check, { numRuns, endOnFailure: true, includeErrorInReport: true });
});

for (const mayCreate of [true, false]) {
  test(`a ${mayCreate ? 'creation' : 'change'} for all reaches a consumer group that a tool has made elsewhere`, async (t) => {
    const { ask, b, c, groups, merged, run } = await open(t);
    await ask({ ...PUT, ...HERE, maxAttempts: 2 }, b);
    await ask({ ...PUT, ...HERE, maxAttempts: 3 }, c);
    await ask({ ...PUT, mayCreate, isPaused: true }, b);
    await run(500);
    for (const state of statesOf(groups)) equal(state.group(GROUP)?.isPaused, true);
    deepEqual([attemptsIn(groups), [...merged]], [[mayCreate ? 17 : 2, 2, 3], []]);
  });
}

test('automatic consumer groups and one that a tool has made elsewhere leave each other alone', async (t) => {
  const { a, ask, b, c, create, groups, run } = await open(t);
  await create(1, false);
  for (const each of [a, c]) await finished(groups, each.receive());
  await run();
  await ask({ ...PUT, ...HERE, maxAttempts: 2 }, b);
  await a.commit({ kind: 'groupDelete', group: GROUP, withOffsets: false });
  await run(500);
  deepEqual(attemptsIn(groups), [undefined, 2, 17]);
  await ask({ ...DELETE, ...HERE }, b);
  await run(500);
  deepEqual(attemptsIn(groups), [undefined, undefined, 17]);
});

for (const letter of ['a', 'b'] as const) {
  test(`a late deletion spares the consumer group that a tool has made again in broker-${letter}`, async (t) => {
    const { ask, groups, run, [letter]: at } = await open(t);
    await ask({ ...PUT, maxAttempts: 2 }, at);
    const ids = idsOf({ groupId: at.groupId, state: at.replica.state }, DELETE);
    await ask({ ...DELETE, ...HERE, ids }, at);
    await ask({ ...PUT, ...HERE, maxAttempts: 2 }, at);
    await ask({ ...DELETE, ...HERE, ids }, at);
    await run(500);
    deepEqual(attemptsIn(groups), [2, 2, 2]);
  });

  test(`a deletion in broker-${letter} alone stays so after the loss of the catalogue`, async (t) => {
    const scene = await open(t);
    const { a, ask, b, groups, run } = scene;
    await ask({ ...PUT, maxAttempts: 2 });
    await ask({ ...DELETE, ...HERE }, scene[letter]);
    await run(500);
    a.isSilent = true;
    await ask({ kind: 'lossDeclare', brokerGroups: ['broker-a'], actor: 'ann' }, b);
    await run(6_000);
    deepEqual(attemptsIn(groups).slice(1), [letter === 'a' ? 2 : undefined, 2]);
  });

  test(`a consumer group of broker-b alone outlives a restore of broker-${letter}`, async (t) => {
    const scene = await aRestorableCluster(t);
    const { ask, b, groups, rejoin, restore, run } = scene;
    const backup = backUp(scene[letter]);
    await ask({ ...PUT, ...HERE, maxAttempts: 2 }, b);
    await rejoin(await restore(scene[letter], backup));
    await run();
    deepEqual(attemptsIn(groups), [undefined, 2, undefined]);
  });
}

for (const isSilent of [false, true]) {
  test(`a tool's change of an automatic topic is an override${isSilent ? ', although a group is silent' : ''}`, async (t) => {
    const { a, ask, b, c, groups, merged, placement, run } = await open(t);
    for (const each of groups.all) await finished(groups, each.send({}));
    c.isSilent = isSilent;
    await ask({ ...PUT_TOPIC, ...HERE, permission: 4 }, b);
    await ask({ ...PUT_TOPIC, mayCreate: false, minRetentionMs: 5 }, a);
    c.isSilent = false;
    await run();
    deepEqual(topicsIn(groups), ['4 6 5', '4 4 5', '4 6 5']);
    deepEqual([placement()?.closed ?? [], [...merged]], [[], []]);
  });
}

test('a topic that a tool creates while a group is silent enters the catalogue, closed there', async (t) => {
  const { ask, b, c, placement } = await open(t);
  c.isSilent = true;
  await ask({ ...PUT_TOPIC, ...HERE }, b);
  deepEqual(placement()?.closed, ['broker-a', 'broker-c']);
});

test('a topic that a tool creates beside automatic ones changes none of them', async (t) => {
  const { a, ask, b, c, groups, merged, run } = await open(t);
  for (const each of [a, c]) await finished(groups, each.send({}));
  await ask({ ...PUT_TOPIC, ...HERE, queueCount: 2, permission: 4 }, b);
  await run(500);
  deepEqual([topicsIn(groups), [...merged]], [['4 6 0', '2 4 0', '4 6 0'], []]);
});

test("an automatic topic with more queues keeps them, and takes the catalogue's settings", async (t) => {
  const { a, ask, b, groups, merged, run } = await open(t);
  await finished(groups, b.send({}));
  await ask({ ...PUT_TOPIC, queueCount: 2, minRetentionMs: 5 }, a);
  await run(500);
  deepEqual([topicsIn(groups), [...merged]], [['2 6 5', '4 6 5', '2 6 5'], []]);
});

test('a consumer group is made again after a deletion that never reached the catalogue', async (t) => {
  const { ask, b, groups } = await open(t);
  await ask({ ...PUT, ...HERE, maxAttempts: 2 }, b);
  await b.commit({ kind: 'groupDelete', group: GROUP, withOffsets: true });
  await ask({ ...PUT, ...HERE, maxAttempts: 2 }, b);
  deepEqual(attemptsIn(groups), [undefined, 2, undefined]);
});

test('an override makes no consumer group with an illegal name', async (t) => {
  const { a, ask } = await open(t);
  const put = { key: 'group a b', id: 0, brokerGroup: 'broker-b', form: {}, names: [] };
  await rejects(ask({ kind: 'catalogueOverride', ...put }, a), { code: 'illegalGroup' });
});
