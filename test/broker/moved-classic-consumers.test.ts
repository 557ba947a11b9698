/** What classic consumers of a fixed topic hand back to its home: physical offsets, POP handles and queue locks. */

import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PhysicalOffset } from '../../src/base/units.ts';
import { classicListing } from '../../src/broker/cluster/classic-listing.ts';
import { QUEUE_LOCKS } from '../../src/broker/common/limits/pull.ts';
import {
  decodeMessageRecord,
  decodeMessageRecords,
  messageIdOf,
  PHYSICAL_OFFSET_AT,
} from '../../src/protocol/message/message-record.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { settled } from '../memory/manual-clock.ts';
import { TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { aCluster } from './move-scene.ts';
import { finished } from './moved-scene.ts';

const GROUP = 'billing';
const OF_QUEUE = { consumerGroup: GROUP, topic: TOPIC, queueId: 0 };

/** A queue with A0 in broker-a and B1 in broker-b, and a classic port in front of broker-a. */
async function openHome(t: TestContext) {
  const scene = await openGroups(t);
  const { groups, a, b, clock } = scene;
  const list = async (of: BrokerGroup, heir: string, at = groups.all) => {
    const row = { brokerGroup: of.groupId, number: groups.all.indexOf(of) + 1, heir };
    for (const each of at)
      await each.commit({ kind: 'brokerGroupPut', ...row, isLeaving: heir !== '' });
    await settled();
  };
  for (const each of groups.all) await list(each, '');
  await groups.createFixed([a]);
  await a.send({ messageId: 'A0' });
  await groups.move(0, b);
  await b.send({ messageId: 'B1' });
  const port = await openClassic(t, {
    clock,
    around: (gateway) => ({
      ...gateway,
      call: (...asked) => a.gateway.call(...asked),
      send: a.gateway.send,
    }),
  });
  const lock = async (at: BrokerGroup, clientId: string, queueIds = [0]) => {
    const request = { kind: 'queueLock', group: GROUP, topic: TOPIC, queueIds, clientId } as const;
    return (await at.call({ ...request, isLocked: true })).queueIds;
  };
  return { ...scene, list, lock, client: await port.connect() };
}

/** The id, queue offset and physical offset of the first record. Tools ask for the message again by the last. */
function foundIn({ body }: Frame) {
  const record = Buffer.from(body);
  const shown = record.readBigUInt64BE(PHYSICAL_OFFSET_AT);
  record.writeBigUInt64BE(0n, PHYSICAL_OFFSET_AT);
  const message = decodeMessageRecord(record);
  return [messageIdOf(message), message.queueOffset, shown];
}

test('the offset of a pulled record leads back to its broker group, which keeps the dead letter', async (t) => {
  const { a, b, client } = await openHome(t);
  const pull = { ...OF_QUEUE, queueOffset: 1, maxMsgNums: 8, sysFlag: 4, subscription: '*' };
  const { body } = await client.ask(REQUEST_CODE.pullMessage, pull);
  const shown = Buffer.from(body).readBigUInt64BE(PHYSICAL_OFFSET_AT);
  equal(shown >> 53n, 2n);
  const offset = String(shown);
  deepEqual(foundIn(await client.ask(REQUEST_CODE.viewMessageById, { offset })), ['B1', 1, shown]);
  const search = { topic: TOPIC, key: 'B1', maxNum: 8, beginTimestamp: 0, endTimestamp: 2 ** 52 };
  deepEqual(foundIn(await client.ask(REQUEST_CODE.queryMessage, search)), ['B1', 1, shown]);
  const back = await client.ask(REQUEST_CODE.consumerSendMessageBack, {
    group: GROUP,
    offset,
    delayLevel: -1,
  });
  equal(back.code, CODE.success);
  const letters = [a, b].map(({ replica }) => replica.state.queueRange(`%DLQ%${GROUP}`, 0).next);
  deepEqual(letters, [0, 1]);
});

test('a number that names no broker group is refused, and so is one beside a name', async (t) => {
  const { a, client } = await openHome(t);
  for (const offset of [9n << 53n, 1023n << 53n, 1n << 63n, 10n ** 19n]) {
    const { code } = await client.ask(REQUEST_CODE.viewMessageById, { offset: String(offset) });
    equal(code === CODE.success, false);
  }
  const request = {
    kind: 'findByPlace',
    physicalOffset: PhysicalOffset(0),
    groupNumber: 2,
  } as const;
  await rejects(a.cluster.ask(a.groupId, request, 1_000), { code: 'badRequest' });
});

test('the offset id of a send that another broker group stored leads to the message', async (t) => {
  const { client } = await openHome(t);
  const fields = { a: 'g', b: TOPIC, e: 0, f: 0, g: 17, i: 'UNIQ_KEY\x01B2\x02' };
  const sent = await client.ask(REQUEST_CODE.sendMessageV2, fields, 'x');
  const offset = String(BigInt(`0x${sent.fields.get('msgId')?.slice(-16)}`));
  equal(foundIn(await client.ask(REQUEST_CODE.viewMessageById, { offset }))[0], 'B2');
});

test('POP shows cluster offsets, and its handles reach the broker group that delivered', async (t) => {
  const { groups, a, b, client } = await openHome(t);
  const seen: string[] = [];
  for (let round = 0; seen.length < 2 && round < 10; round++) {
    const pop = { ...OF_QUEUE, maxMsgNums: 8, invisibleTime: 60_000, pollTime: 0 };
    const { body } = await finished(groups, client.ask(REQUEST_CODE.popMessage, pop));
    for (const message of decodeMessageRecords(body)) {
      seen.push(`${messageIdOf(message)}@${message.queueOffset}`);
      const parts = message.properties.get('POP_CK')?.split(' ') ?? [];
      const named = () => ({ ...OF_QUEUE, offset: parts[7] ?? '', extraInfo: parts.join(' ') });
      const changed = await client.ask(REQUEST_CODE.changeInvisibleTime, {
        ...named(),
        invisibleTime: 90_000,
      });
      parts[3] = changed.fields.get('reviveQid') ?? '';
      equal((await client.ask(REQUEST_CODE.ackMessage, named())).code, CODE.success);
    }
  }
  deepEqual(seen.sort(), ['A0@0', 'B1@1']);
  const consumed = [a, b].map(
    ({ replica }) => replica.state.progress(GROUP, TOPIC, 0).consumerOffset,
  );
  deepEqual(consumed, [1, 1]);
});

test('a lock stays with its member when the name passes to an heir, whichever node is asked', async (t) => {
  const { a, b, c, list, lock } = await openHome(t);
  deepEqual(await lock(b, 'first'), [0]);
  await list(a, c.groupId, [c]);
  deepEqual(
    [await lock(c, 'second'), await lock(c, 'first'), await lock(a, 'second')],
    [[], [0], []],
  );
  a.isSilent = true;
  deepEqual([await lock(c, 'second'), await lock(c, 'first')], [[], [0]]);
});

test('an heir that cannot ask gives no new lock until those of the retired group have expired', async (t) => {
  const { a, c, clock, list, lock } = await openHome(t);
  await lock(a, 'first');
  await list(a, c.groupId);
  a.isSilent = true;
  deepEqual(await lock(c, 'second'), []);
  await clock.advanceSettling(QUEUE_LOCKS.handOverMs);
  deepEqual(await lock(c, 'second'), [0]);
});

test('a fixed topic is registered by its home, heir and owner, and a closed one for reading if it was used', async (t) => {
  const { groups, a, b, c, list } = await openHome(t);
  await groups.createSpread(2, 'spread');
  await b.send({ topic: 'spread' });
  await groups.place('spread', { closed: [b.groupId, c.groupId] });
  await list(a, c.groupId);
  const listed = groups.all.map(({ groupId, replica: { state } }) =>
    classicListing(
      state,
      groupId,
      [TOPIC, 'spread'].flatMap((each) => state.topic(each) ?? []),
    ),
  );
  const homes = [{ name: 'broker-a', positions: [0] }];
  deepEqual(listed, [
    { queueCounts: [1, 2], permissions: [6, 6], homes },
    { queueCounts: [0, 2], permissions: [0, 4], relayedHomes: homes },
    { queueCounts: [1, 0], permissions: [6, 0], homes },
  ]);
});

test("a consume mode is also kept by the catalogue's group, which inherits the names of retired ones", async (t) => {
  const { a, b, ask, create } = await aCluster(t);
  await create(2);
  const mode = { kind: 'popMode', group: 'billing', topic: TOPIC } as const;
  for (const wanted of [true, false]) {
    await ask({ ...mode, wanted }, b);
    for (const at of [a, b]) equal((await ask({ ...mode, wanted: null }, at)).isPop, wanted);
  }
});
