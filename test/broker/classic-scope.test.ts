/** RocketMQ's tools address one broker at a time. Three broker groups, with the catalogue in `broker-a`. */

import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { differencesIn } from '../../src/broker/group/topology/catalogue/differences.ts';
import { itemOf } from '../../src/broker/group/topology/catalogue/items.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { extent } from '../extent.ts';
import { GROUP, receiveRequest, TOPIC } from './broker-fixture.ts';
import { openClassic, openClassicAt } from './classic-client.ts';
import { ClassicMember } from './classic-member.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { finished } from './moved-scene.ts';
import { aRestorableCluster, backUp } from './restore-scene.ts';

type Request = readonly [code: number, fields: Record<string, string | number | boolean>, string?];

const DELETE_TOPIC: Request = [REQUEST.deleteTopicInBroker, { topic: TOPIC }];
const DELETE_GROUP: Request = [REQUEST.deleteGroup, { groupName: GROUP, cleanOffset: true }];
const putTopic = (count: number, perm = 6): Request => [
  REQUEST.putTopic,
  { topic: TOPIC, readQueueNums: count, writeQueueNums: count, perm },
];
const putGroup = (retryMaxTimes: number): Request => [
  REQUEST.putGroup,
  {},
  JSON.stringify({ groupName: GROUP, retryMaxTimes }),
];
/** The catalogue's group first, in the middle and last. */
const ORDERS = ['abc', 'cab', 'bca'];

async function openTools(t: TestContext, settings: Parameters<typeof aCluster>[1] = {}) {
  const scene = await aCluster(t, settings);
  const { groups } = scene;
  const clients = await Promise.all(groups.all.map(async (at) => (await openClassicAt(t, at))()));
  const each = <T>(read: (state: BrokerGroup['replica']['state'], name: string) => T) =>
    groups.all.map(({ replica, groupId }) => read(replica.state, groupId));
  const askAt = (letter: string, request: Request) =>
    clients['abc'.indexOf(letter)]!.ask(...request);
  return {
    ...scene,
    each,
    askAt,
    /** @param letters of the broker groups, which are asked in turn */
    tool: async (letters: string, request: Request) => {
      for (const letter of letters) {
        const { code, remark } = await askAt(letter, request);
        equal(code, CODE.success, remark ?? '');
      }
      await scene.run(500);
    },
    fill: async (...at: readonly BrokerGroup[]) => {
      for (const group of at) await finished(groups, group.send({ messageId: group.groupId }));
    },
    stored: () =>
      each((state) => {
        if (state.topic(TOPIC) === null) return null;
        const { min, next } = state.queueRange(TOPIC, 0);
        return next - min;
      }),
    settings: () =>
      each((state) => {
        const { queueCount, permission, minRetentionMs } = state.topic(TOPIC) ?? {};
        return `${queueCount} ${permission} ${minRetentionMs}`;
      }),
    closed: () => scene.placement()?.closed.map((name) => name.at(-1)) ?? [],
    differences: () => each((state) => differencesIn(state).map(({ key }) => key)).flat(),
  };
}

for (const [from, to] of ['ab', 'ba']) {
  test(`deleting a topic in broker-${from} after a move leaves the messages in broker-${to}`, async (t) => {
    const { carryOut, create, fill, groups, stored, tool } = await openTools(t);
    await create(1, false);
    await fill(groups.named(`broker-${from}`));
    equal(await carryOut(moveTo(`broker-${to}`)), null);
    await fill(groups.named(`broker-${to}`));
    await tool(from!, DELETE_TOPIC);
    deepEqual(stored(), to === 'a' ? [1, 0, 0] : [0, 1, 0]);
  });
}

test('a topic that is deleted in one broker is closed there, until it is created there again', async (t) => {
  const { a, b, c, closed, create, fill, stored, tool } = await openTools(t);
  await create(1, false);
  await fill(a, b, c);
  await tool('b', DELETE_TOPIC);
  deepEqual([stored(), closed()], [[1, 0, 1], ['b']]);
  await tool('b', putTopic(1));
  deepEqual(closed(), []);
});

for (const [at, letter] of [...'ab'].entries()) {
  test(`a topic that only clients have created is deleted in broker-${letter} alone`, async (t) => {
    const { a, b, c, each, fill, tool } = await openTools(t, { autoCreateTopics: true });
    await fill(a, b, c);
    await tool(letter, DELETE_TOPIC);
    deepEqual(
      each((state) => state.topic(TOPIC) !== null),
      [true, true, true].with(at, false),
    );
  });
}

test('deleting a fixed topic at its home leaves the queue that has moved, and is forgotten', async (t) => {
  const { a, carryOut, create, placement, run, send, stored, tool } = await openTools(t);
  await create(1);
  equal(placement()?.home, 'broker-a');
  await send(a, { messageId: 'old' });
  equal(await carryOut(moveTo('broker-b')), null);
  await send(a, { messageId: 'new' });
  await tool('a', DELETE_TOPIC);
  deepEqual(stored(), [0, 1, 0]);
  equal(await carryOut(moveTo('broker-a')), null);
  await send(a, { messageId: 'newest' });
  await run(61_000);
  await tool('b', DELETE_TOPIC);
  deepEqual(stored(), [1, 0, 0]);
});

for (const order of ORDERS) {
  test(`a tool that asks the brokers in the order ${order} acts on the cluster`, async (t) => {
    const { a, b, c, closed, create, differences, each, fill, stored, tool } = await openTools(t);
    await tool(order, putTopic(1));
    await tool(order, putGroup(2));
    deepEqual([stored(), closed()], [[0, 0, 0], []]);
    await fill(a, b, c);
    await tool(order, putTopic(2, 4));
    await tool(order, putGroup(4));
    const settings = each((state) => {
      const { queueCount, permission } = state.topic(TOPIC) ?? {};
      return `${queueCount} ${permission} ${state.group(GROUP)?.maxAttempts}`;
    });
    deepEqual([settings, differences()], [['2 4 5', '2 4 5', '2 4 5'], []]);
    await tool(order, DELETE_TOPIC);
    await tool(order, DELETE_GROUP);
    deepEqual([...stored(), ...each((state) => state.group(GROUP))], Array(6).fill(null));
    await create(3);
    await tool(order, DELETE_TOPIC);
    deepEqual([stored(), differences()], [[null, null, null], []]);
  });
}

for (const letter of ['a', 'b']) {
  const only = <T>(here: T, others: T) => [...'abc'].map((at) => (at === letter ? here : others));

  test(`a topic that is created or changed in broker-${letter} stays as it is in the others`, async (t) => {
    const { closed, differences, each, tool } = await openTools(t);
    await tool(letter, putTopic(1));
    deepEqual(closed(), [...'abc'.replace(letter, '')]);
    await tool('abc', putTopic(1));
    await tool(letter, putTopic(1, 4));
    deepEqual(
      each((state) => state.topic(TOPIC)?.permission),
      only(4, 6),
    );
    await tool(letter, putTopic(1));
    deepEqual(differences(), []);
  });

  test(`a consumer group that is changed or deleted in broker-${letter} stays in the others`, async (t) => {
    const { a, b, c, consume, create, each, fill, tool } = await openTools(t);
    await create(1, false);
    await fill(a, b, c);
    for (const group of [a, b, c]) equal(await consume(group), 1);
    const standard = a.replica.state.group(GROUP)?.maxAttempts;
    await tool(letter, putGroup(0));
    deepEqual(
      each((state) => state.group(GROUP)?.maxAttempts),
      only<number | undefined>(1, standard),
    );
    await tool('abc', putGroup(3));
    await a.clock.advanceSettling(120_000);
    await tool(letter, DELETE_GROUP);
    deepEqual(
      each((state) => [state.group(GROUP)?.maxAttempts, state.topicsOf(GROUP).length]),
      only([undefined, 0], [4, 1]),
    );
  });
}

test('a deletion whose caller was told of a failure takes no later message', async (t) => {
  const { askAt, b, create, fill, groups, run, stored } = await openTools(t);
  await create(1, false);
  let release = (): void => {};
  const isLate = new Promise<void>((resolve) => {
    release = resolve;
  });
  groups.intercept = async ({ request }, pass) => {
    if (request.kind === 'catalogueShare') await isLate;
    return pass();
  };
  const answer = await finished(groups, askAt('b', DELETE_TOPIC));
  equal(answer.code, CODE.serviceNotAvailable);
  await fill(b);
  release();
  await run(500);
  deepEqual(stored(), [0, 1, 0]);
});

test('a follower, to which the relay name points, deletes nothing', async (t) => {
  const { connect, replica, send, receive } = await openClassic(t, {
    around: (gateway) => ({
      ...gateway,
      call: async (request, context) => {
        const answer = await gateway.call(request, context);
        if (answer.kind !== 'status') return answer;
        return { ...answer, status: { ...answer.status, role: 'follower' } };
      },
    }),
  });
  const client = await connect();
  equal((await client.ask(...DELETE_TOPIC)).code, CODE.success, 'there is nothing to delete');
  await send({ messageId: 'm' });
  await receive();
  for (const request of [DELETE_TOPIC, DELETE_GROUP]) {
    const { code, remark } = await client.ask(...request);
    equal(code, CODE.noPermission);
    match(remark ?? '', /^Nothing was deleted: .* mq-raft (topic|group) delete \w+$/);
  }
  equal(replica.state.topicsOf(GROUP).length, 1);
});

for (const order of ORDERS) {
  test(`a tool pauses a consumer group one broker at a time, in the order ${order}`, async (t) => {
    const { ask, create, differences, each, fill, groups, run, tool } = await openTools(t);
    const pause: Request = [
      REQUEST.putGroup,
      {},
      JSON.stringify({ groupName: GROUP, consumeEnable: false }),
    ];
    const paused = () => each((state, name) => (state.group(GROUP)?.isPaused ? name.at(-1) : ''));
    await create(1, false);
    await tool('abc', putGroup(3));
    await fill(...groups.all);
    const [first = '', ...others] = order;
    await tool(first, pause);
    equal(paused().join(''), first);
    const polled: string[] = [];
    for (const _ of others) {
      const poll = groups.named(`broker-${first}`).call(receiveRequest());
      const { messages } = await finished(groups, poll);
      polled.push(...messages.map(({ messageId }) => messageId.slice(-1)));
    }
    deepEqual(polled.sort(), others.toSorted());
    await tool(others.join(''), pause);
    deepEqual([paused().join(''), differences()], ['abc', []]);
    await ask({ kind: 'groupChange', group: GROUP, mayCreate: false, isPaused: false });
    await run(500);
    deepEqual([paused().join(''), differences()], ['', []]);
  });
}

const change = (some: object) =>
  ({ kind: 'topicChange', topic: TOPIC, mayCreate: false, messageTypes: [], ...some }) as const;

test('a change at the catalogue needs no other group, and one elsewhere needs the catalogue', async (t) => {
  const { a, askAt, c, create, groups, run, settings, tool } = await openTools(t);
  await create(1, false);
  c.isSilent = true;
  equal((await askAt('a', DELETE_TOPIC)).code, CODE.serviceNotAvailable);
  await tool('a', putTopic(2, 4));
  await tool('b', putTopic(3));
  c.isSilent = false;
  await run();
  deepEqual(settings(), ['2 4 0', '3 6 0', '1 6 0']);
  groups.intercept = ({ request }, pass) => {
    a.isSilent ||= request.kind === 'catalogueOverride';
    return pass();
  };
  equal((await finished(groups, askAt('c', putTopic(1, 2)))).code, CODE.serviceNotAvailable);
  deepEqual(settings(), ['2 4 0', '3 6 0', '1 6 0']);
});

test('a change for all groups ends the overrides that it names, and takes no queue away', async (t) => {
  const { a, ask, b, create, differences, run, settings, tool } = await openTools(t);
  await create(1, false);
  await tool('b', putTopic(3, 4));
  const forAll = (some: object) => ask(change(some), a).then(() => run(500));
  await forAll({ minRetentionMs: 5 });
  deepEqual(settings(), ['1 6 5', '3 4 5', '1 6 5']);
  deepEqual(differencesIn(b.replica.state), [
    {
      key: `topic ${TOPIC}`,
      sentence: 'queue count 3 (catalogue: 1), permission 4 (catalogue: 6)',
    },
  ]);
  await forAll({ permission: 6, queueCount: 2 });
  deepEqual([settings(), differences()], [['2 6 5', '3 6 5', '2 6 5'], [`topic ${TOPIC}`]]);
  await forAll({ queueCount: 3 });
  deepEqual([settings(), differences()], [['3 6 5', '3 6 5', '3 6 5'], []]);
});

test('an override ends when it is settled or taken, and with its item', async (t) => {
  const { a, ask, b, create, differences, each, run, settings, tool } = await openTools(t);
  const key = `topic ${TOPIC}`;
  const expect = async (permission: number) => {
    await run(500);
    deepEqual([settings(), differences()], [Array(3).fill(`1 ${permission} 0`), []]);
    deepEqual(
      each((state) => itemOf(state, key).overrides),
      Array(3).fill(undefined),
    );
  };
  await create(1, false);
  await tool('b', putTopic(1, 4));
  equal((await ask({ kind: 'catalogueSettle', key }, b)).sentence, '');
  await expect(6);
  await tool('b', putTopic(1, 4));
  await ask({ kind: 'catalogueTake', key, from: 'broker-b', mayReplace: true }, a);
  await expect(4);
  await tool('b', putTopic(1, 2));
  await ask({ kind: 'topicDelete', topic: TOPIC }, a);
  await create(1, false);
  await expect(6);
});

for (const letter of ['a', 'b'] as const) {
  test(`an override outlives a restore of broker-${letter} from before it`, async (t) => {
    const scene = await aRestorableCluster(t);
    const { ask, b, create, groups, rejoin, restore, run } = scene;
    await create(1, false);
    const backup = backUp(scene[letter]);
    await ask(change({ permission: 4, isForThisGroup: true }), b);
    scene.c.isSilent = letter === 'a';
    await ask(change({ minRetentionMs: 5 }), b);
    const restored = await restore(scene[letter], backup);
    scene.c.isSilent = false;
    await rejoin(restored);
    await run();
    const topics = [...'abc'].map((at) => groups.named(`broker-${at}`).replica.state.topic(TOPIC));
    deepEqual(
      topics.map((each) => `${each?.permission} ${each?.minRetentionMs}`),
      ['6 5', '4 5', '6 5'],
    );
  });
}

test('the overrides of the others outlive the loss of the catalogue', async (t) => {
  const { a, ask, b, create, differences, run, settings, tool } = await openTools(t);
  await create(1, false);
  await tool('b', putTopic(2));
  await tool('c', putTopic(1, 4));
  a.isSilent = true;
  await ask({ kind: 'lossDeclare', brokerGroups: ['broker-a'], actor: 'ann' }, b);
  await run(6_000);
  deepEqual([settings().slice(1), differences()], [['2 6 0', '2 4 0'], [`topic ${TOPIC}`]]);
});

const deleteHere = {
  kind: 'groupDelete',
  group: GROUP,
  withOffsets: false,
  withTopics: false,
  isForThisGroup: true,
} as const;
const putAttempts = { kind: 'groupPut', group: GROUP, maxAttempts: 2 } as const;

for (const order of ['ba', 'ab']) {
  test(`a consumer group that is created in the order ${order} with two values follows the catalogue`, async (t) => {
    const { a, ask, each, run, tool } = await openTools(t);
    for (const letter of order) await tool(letter, putGroup(letter === 'a' ? 1 : 4));
    await ask({ kind: 'groupChange', group: GROUP, mayCreate: false, isPaused: true }, a);
    await run(500);
    deepEqual(
      each((state) => `${state.group(GROUP)?.maxAttempts} ${state.group(GROUP)?.isPaused}`),
      ['2 true', '5 true', '2 true'],
    );
  });
}

test('a consumer group stays deleted in one broker until it is created there, without its old override', async (t) => {
  const { a, ask, differences, each, run, tool } = await openTools(t);
  const attempts = () => each((state) => state.group(GROUP)?.maxAttempts);
  await ask(putAttempts);
  await tool('b', putGroup(4));
  await tool('bb', DELETE_GROUP);
  deepEqual(differences(), [`group ${GROUP}`]);
  await tool('c', putGroup(2));
  deepEqual(attempts(), [2, undefined, 3]);
  await ask({ kind: 'groupChange', group: GROUP, mayCreate: true }, a);
  await run(500);
  deepEqual(attempts(), [2, 2, 3]);
  await tool('b', DELETE_GROUP);
  await tool('b', putGroup(5));
  deepEqual(attempts(), [2, 6, 3]);
  await ask(putAttempts, a);
  await tool('b', DELETE_GROUP);
  await ask({ kind: 'catalogueSettle', key: `group ${GROUP}` });
  deepEqual([attempts(), differences()], [[2, 2, 2], []]);
});

test("a restored catalogue does not take one broker's deletion of a consumer group for its own", async (t) => {
  const { a, ask, b, groups, rejoin, restore, run } = await aRestorableCluster(t);
  await ask(putAttempts);
  const backup = backUp(a);
  await ask(deleteHere, b);
  await ask({ ...putAttempts, group: 'later' });
  await run(500);
  await rejoin(await restore(a, backup));
  await run();
  for (const name of ['broker-a', 'broker-c'])
    equal(groups.named(name).replica.state.group(GROUP)?.maxAttempts, 2);
});

const pauseAll = { kind: 'groupChange', group: GROUP, mayCreate: false, isPaused: true } as const;

/** `broker-c` neither answers nor copies while `act` runs. @returns the attempts of the consumer group afterwards */
async function withoutC(
  { each, groups, run }: Awaited<ReturnType<typeof openTools>>,
  act: () => Promise<unknown>,
) {
  groups.intercept = ({ from, to }, pass) =>
    [from, to].includes('broker-c')
      ? Promise.reject(new BrokerError('timeout', 'No answer.'))
      : pass();
  await run();
  await act();
  groups.intercept = (_, pass) => pass();
  await run();
  return each((state) => state.group(GROUP)?.maxAttempts);
}

test("a consumer group still follows the catalogue after a failed deletion at the catalogue's group", async (t) => {
  const scene = await openTools(t);
  const { a, ask, each, run } = scene;
  await ask(putAttempts);
  const member = new ClassicMember(await (await openClassicAt(t, a))());
  await member.heartbeat();
  await rejects(ask(deleteHere, a), /has consumers/);
  await member.client.ask(REQUEST.unregisterClient, { clientID: 'member', consumerGroup: GROUP });
  await ask(pauseAll, a);
  await run(500);
  deepEqual(
    each((state) => state.group(GROUP)?.isPaused),
    [true, true, true],
  );
  const everywhere = () => ask({ ...deleteHere, isForThisGroup: false }, a);
  deepEqual(await withoutC(scene, everywhere), Array(3).fill(undefined));
});

for (const [what, requests, attempts] of [
  ['deleted', [DELETE_GROUP], undefined],
  ['deleted twice', [DELETE_GROUP, DELETE_GROUP], undefined],
  ['deleted and created again', [DELETE_GROUP, putGroup(4)], 5],
] as const) {
  test(`a broker group that was away keeps a consumer group that was ${what} at the catalogue's group`, async (t) => {
    const scene = await openTools(t);
    await scene.ask(putAttempts);
    await scene.run(500);
    const act = async () => {
      for (const request of requests) await scene.tool('a', request);
    };
    deepEqual(await withoutC(scene, act), [attempts, 2, 2]);
  });
}

test("a broker group that was away keeps its automatic consumer group when the catalogue's group creates one", async (t) => {
  const scene = await openTools(t);
  await scene.create(1, false);
  await scene.c.receive();
  deepEqual(await withoutC(scene, () => scene.tool('a', putGroup(4))), [5, 5, 17]);
});

test("a deletion at the catalogue's group spares the others, also if the consumer group is changed meanwhile", async (t) => {
  const { a, ask, each, groups, run } = await openTools(t);
  await ask(putAttempts);
  await run(500);
  const deleting = a.serve(deleteHere, 'groupDeleted');
  const changing = a.serve({ ...putAttempts, maxAttempts: 3 }, 'groupPut');
  await finished(groups, Promise.all([deleting, changing]));
  await run(500);
  deepEqual(each((state) => state.group(GROUP)?.maxAttempts).slice(1), [3, 3]);
});

const aChange = fc.record({
  at: fc.constantFrom(0, 1, 2),
  isForThisGroup: fc.boolean(),
  some: fc.oneof(
    fc.record(
      { permission: fc.constantFrom(4, 6), minRetentionMs: fc.nat(1) },
      { requiredKeys: [] },
    ),
    fc.record({ maxAttempts: fc.constantFrom(2, 3), isPaused: fc.boolean() }, { requiredKeys: [] }),
  ),
});

test('after any changes, each group has the last value that was meant for it', async (t) => {
  const { ask, create, differences, each, groups, run } = await openTools(t);
  const start = { permission: 6, minRetentionMs: 0, maxAttempts: 2, isPaused: false };
  const model = [{ ...start }, { ...start }, { ...start }];
  await create(1, false);
  await ask({ kind: 'groupPut', group: GROUP, maxAttempts: 2 });
  const check = fc.asyncProperty(aChange, async ({ at, isForThisGroup, some }) => {
    const asked = { ...some, isForThisGroup };
    const ofGroup = { kind: 'groupChange', group: GROUP, mayCreate: false, ...asked } as const;
    await ask(
      'maxAttempts' in some || 'isPaused' in some ? ofGroup : change(asked),
      groups.all[at],
    );
    await run(250);
    for (const own of isForThisGroup ? [model[at]!] : model) Object.assign(own, some);
    const found = each((state) => {
      const [{ permission, minRetentionMs }, group] = [state.topic(TOPIC)!, state.group(GROUP)!];
      return {
        permission,
        minRetentionMs,
        maxAttempts: group.maxAttempts,
        isPaused: !!group.isPaused,
      };
    });
    deepEqual(found, model);
    equal(differences().length === 0, new Set(model.map((own) => JSON.stringify(own))).size === 1);
  });
  // The runs are the steps of one history.
  await fc.assert(check, {
    numRuns: extent(150, 1_500),
    endOnFailure: true,
    includeErrorInReport: true,
  });
});
