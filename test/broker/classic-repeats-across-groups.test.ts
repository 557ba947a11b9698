/** One message object, sent twice through the classic ports of different broker groups (docs/messages.md#repeated-sends). */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { LocalOffset } from '../../src/base/units.ts';
import { SendBatcher } from '../../src/broker/cluster/send-batcher.ts';
import { BrokerError, type EncodedSend } from '../../src/broker/common/broker-api.ts';
import { MOVED_SENDS } from '../../src/broker/common/limits/produce.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { settled } from '../memory/manual-clock.ts';
import { TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassicAt } from './classic-client.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { storedAt, wholeQueue } from './moved-scene.ts';

type Scene = Awaited<ReturnType<typeof openScene>>;

async function openScene(t: TestContext, { more = '', queueId = 0 } = {}) {
  const scene = await openGroups(t);
  const { groups, clock, a, b } = scene;
  for (const [at, { groupId: brokerGroup }] of groups.all.entries()) {
    const row = { brokerGroup, number: at + 1, isLeaving: false, heir: '' };
    for (const each of groups.all) await each.commit({ kind: 'brokerGroupPut', ...row });
  }
  const ports = new Map<BrokerGroup, () => Promise<ClassicClient>>();
  for (const each of groups.all) ports.set(each, await openClassicAt(t, each));
  let sendCount = 0;
  const sendOn = async (client: ClassicClient, id = 'M') => {
    const i = `UNIQ_KEY\x01${id}\x02${more}`;
    const fields = { a: 'g', b: TOPIC, e: queueId, f: 0, g: clock.wallMs() + sendCount++, i };
    const answer = await client.ask(REQUEST_CODE.sendMessageV2, fields, 'x');
    equal(answer.code, RESPONSE_CODE.success, answer.remark ?? '');
    return answer;
  };
  const connect = (via: BrokerGroup) => ports.get(via)!();
  return {
    ...scene,
    connect,
    sendOn,
    /** Its connection stays open, so the answer has arrived. */
    send: async (via: BrokerGroup) => sendOn(await connect(via)),
    sendUnheard: async (via: BrokerGroup) => {
      const client = await connect(via);
      const answer = await sendOn(client);
      await client.hangUp();
      return answer;
    },
    /** It is stored, and its client gets an error. */
    sendRefused: async (via: BrokerGroup) => {
      const { add } = SendBatcher.prototype;
      const losing = function (this: SendBatcher, send: EncodedSend) {
        const onResult = () => send.onResult(new BrokerError('timeout', 'The answer is lost.'));
        add.call(this, { ...send, onResult });
      };
      t.mock.method(SendBatcher.prototype, 'add', losing, { times: 1 });
      await rejects(sendOn(await connect(via)), /The answer is lost/);
    },
    closeAllButB: () =>
      groups.place(TOPIC, {
        closed: groups.all.flatMap((each) => (each === b ? [] : each.groupId)),
        stopped: [{ brokerGroup: a.groupId, atMs: clock.wallMs() }],
      }),
    copyCount: async () => (await Promise.all(groups.all.map((g) => storedAt(g)))).flat().length,
  };
}

const nothing = async () => {};
const spread = ({ groups }: Scene) => groups.createSpread(1);
const closed = (scene: Scene) => spread(scene).then(scene.closeAllButB);
const fixedIn = (owner: 'a' | 'b') => (scene: Scene) => scene.groups.createFixed([scene[owner]]);
const moveToB = ({ groups, b }: Scene) => groups.move(0, b);
const onlyInB = ({ b }: Scene) =>
  b.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');

/** What there is at first, the group of the first send, what happens then, and the group of the second. */
const SITUATIONS = [
  ['a fixed queue of the first group', fixedIn('a'), 'a', nothing, 'b'],
  ['a fixed queue of the second group', fixedIn('b'), 'a', nothing, 'b'],
  ['a fixed queue of a third group', fixedIn('b'), 'a', nothing, 'c'],
  ['a queue that leaves the group of both sends', fixedIn('a'), 'a', moveToB, 'a'],
  ['a queue that moves to the second group', fixedIn('a'), 'a', moveToB, 'b'],
  ['a queue that moves between two other groups', fixedIn('a'), 'c', moveToB, 'c'],
  ['a topic whose group closes, at an open one', spread, 'a', (s: Scene) => s.closeAllButB(), 'b'],
  ['a topic whose group closes, at that group', spread, 'a', (s: Scene) => s.closeAllButB(), 'a'],
  ['a closed group, then the open one', closed, 'a', nothing, 'b'],
  ['the open group, then a closed one', closed, 'b', nothing, 'a'],
  ['two groups that lack the topic', onlyInB, 'a', nothing, 'c'],
  ['a group that lacks the topic, then its holder', onlyInB, 'a', nothing, 'b'],
] as const;

const FORMS = {
  plain: {},
  'for any queue': { queueId: -1 },
  decoded: { more: 'DELAY\x010\x02' },
  'not ASCII': { more: 'city\x01Zürich\x02' },
};

for (const [what, prepare, first, between, second] of SITUATIONS) {
  for (const [name, form] of Object.entries(FORMS)) {
    test(`${what}: a send on purpose is stored again (${name})`, async (t) => {
      const scene = await openScene(t, form);
      await prepare(scene);
      await scene.send(scene[first]);
      await between(scene);
      await scene.send(scene[second]);
      equal(await scene.copyCount(), 2);
    });

    test(`${what}: a retry gets the first receipt, once (${name})`, async (t) => {
      const scene = await openScene(t, form);
      await prepare(scene);
      await scene.sendRefused(scene[first]);
      await between(scene);
      await scene.send(scene[second]);
      equal(await scene.copyCount(), 1);
      await scene.send(scene[first]);
      await scene.send(scene[second]);
      equal(await scene.copyCount(), 3);
    });
  }
}

for (const [what, prepare, first, between, second] of SITUATIONS) {
  test(`${what}: a send whose OK may have been lost has no retry`, async (t) => {
    const scene = await openScene(t);
    await prepare(scene);
    await scene.sendUnheard(scene[first]);
    await between(scene);
    await scene.send(scene[second]);
    equal(await scene.copyCount(), 2);
  });
}

test('two groups that ask for one unheard receipt do not both get it', async (t) => {
  const { groups, a, b, c, send, sendRefused, copyCount } = await openScene(t);
  await groups.createFixed([a]);
  await sendRefused(a);
  await Promise.all([send(b), send(c)]);
  equal(await copyCount(), 2);
});

test('if the group of the first send is silent, the message is stored again', async (t) => {
  const { groups, a, b, send, sendRefused } = await openScene(t);
  await groups.createFixed([b]);
  await sendRefused(a);
  a.isSilent = true;
  await send(b);
  deepEqual(await wholeQueue(groups), ['M', 'M']);
});

test('the offset id of a retry after a close names the group that has the message', async (t) => {
  const { groups, a, b, closeAllButB, send, sendRefused } = await openScene(t);
  await groups.createSpread(1);
  await sendRefused(a);
  const first = a.replica.state.queueUnit(TOPIC, 0, 0 as LocalOffset)!.physicalOffset;
  await closeAllButB();
  const offsetId = (await send(b)).fields.get('msgId');
  equal(BigInt(`0x${offsetId?.slice(-16)}`), BigInt(first) + (1n << 53n));
});

test('a closed group that is down holds up classic sends once, and they keep their order', async (t) => {
  const { groups, clock, a, b, closeAllButB, connect, sendOn } = await openScene(t);
  await groups.createSpread(1);
  await closeAllButB();
  let askedCount = 0;
  groups.intercept = async (_, pass) => {
    a.isSilent = askedCount++ === 0;
    if (!a.isSilent) return pass();
    await new Promise<void>((resolve) => clock.setTimer(MOVED_SENDS.closedQuestionMs, resolve));
    a.isSilent = true;
    return pass();
  };
  const client = await connect(b);
  const sends = [sendOn(client, 'M0')];
  while (askedCount < 1) await settled();
  sends.push(sendOn(client, 'M1'));
  while (askedCount < 2) await settled();
  await clock.advanceSettling(MOVED_SENDS.closedQuestionMs);
  await Promise.all(sends);
  await sendOn(client, 'M2');
  deepEqual(await wholeQueue(groups), ['M0', 'M1', 'M2']);
  equal(askedCount, 2);
});
