/** Every id that a producer or consumer is given finds its message. */

import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { concatBytes } from '../../src/base/bytes.ts';
import { LogIndex, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import type { OutgoingMessage, SendReceipt } from '../../src/broker/common/broker-api.ts';
import { placeId } from '../../src/broker/front/classic/place-id.ts';
import { deliveredAt } from '../../src/broker/group/core/messages/hold-records.ts';
import { findMessageAt } from '../../src/broker/group/core/messages/message-reader.ts';
import {
  decodeMessageRecord,
  decodeMessageRecords,
  encodeMessageRecord,
  messageIdOf,
  PHYSICAL_OFFSET_AT,
} from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { openClassicAt } from './classic-client.ts';
import { type BrokerGroup, Groups } from './groups-fixture.ts';
import { PullingMember } from './pulling-member.ts';

const RETENTION_MS = 60_000;
const DELAY_MS = 10 * RETENTION_MS;

/** A fixed queue in `broker-a`, and a classic tool that asks there. */
async function open(t: TestContext) {
  const segments = [{ firstIndex: LogIndex(1), physicalOffset: PhysicalOffset(0) }];
  const groups = new Groups();
  const { clock } = groups;
  const a: BrokerGroup = await groups.add(t, 'broker-a', {
    retention: { ageMsMax: RETENTION_MS, sizeBytesMax: null },
    retentionBounds: () => {
      const { appliedIndex, endOffset } = a.replica.status();
      return { segments, endOffset, removableBefore: appliedIndex };
    },
  });
  const b = await groups.add(t, 'broker-b');
  const c = await groups.add(t, 'broker-c');
  for (const [at, { groupId: brokerGroup }] of groups.all.entries()) {
    const row = { brokerGroup, number: at + 1, heir: '', isLeaving: false };
    for (const each of groups.all) await each.commit({ kind: 'brokerGroupPut', ...row });
  }
  await groups.createFixed([a]);
  const connect = await openClassicAt(t, a);
  const viewAt = async (offset: bigint) => {
    const answer = await (await connect()).ask(REQUEST_CODE.viewMessageById, {
      offset: `${offset}`,
    });
    if (answer.code !== RESPONSE_CODE.success) return null;
    const record = Buffer.from(answer.body);
    const shown = record.readBigUInt64BE(PHYSICAL_OFFSET_AT);
    record.writeBigUInt64BE(0n, PHYSICAL_OFFSET_AT);
    return { ...decodeMessageRecord(record), shown };
  };
  return {
    a,
    b,
    c,
    clock,
    groups,
    /** The message id, and the queue offset. The offset id that the tool makes from the record finds it again. */
    view: async (receipt: Pick<SendReceipt, 'physicalOffset' | 'groupNumber'>) => {
      const found = await viewAt(BigInt(`0x${placeId(receipt, '10.0.0.1:1').slice(-16)}`));
      if (found === null) return null;
      deepEqual(await viewAt(found.shown), found);
      return `${messageIdOf(found)} ${found.queueOffset}`;
    },
    /** Lets retention remove everything that is in the log so far. */
    expire: async () => {
      const { appliedIndex, endOffset } = a.replica.status();
      segments.push({ firstIndex: LogIndex(appliedIndex + 1), physicalOffset: endOffset });
      await clock.advanceSettling(3 * RETENTION_MS);
      // A segment is as old as the first message after it.
      await a.send({ topic: 'other' });
      await clock.advanceSettling(2 * RETENTION_MS);
      equal(a.replica.state.logStart.offset, endOffset);
    },
    decide: ({ recallHandle: transactionId = '' }: SendReceipt, decision: 'commit' | 'rollback') =>
      a.call({ kind: 'transactionEnd', topic: TOPIC, transactionId, decision }),
  };
}

const HELD: Readonly<Record<string, Partial<OutgoingMessage>>> = {
  delayed: { delayMs: DELAY_MS },
  transactional: { isTransactional: true },
};
const COURSES = [{}, { isMoved: true }, { isExpired: true }, { isExpired: true, isMoved: true }];

for (const [kind, held] of Object.entries(HELD)) {
  test(`the offset id of a ${kind} message finds the record that 0.4.0 has released, which names no hold`, async (t) => {
    const { a, clock, view } = await open(t);
    const [receipt] = await a.produce({ messageId: 'held', ...held });
    ok(receipt);
    await a.produce({ messageId: 'held', bornTimestampMs: 1, body: Buffer.from('another') });
    const holdId = receipt.physicalOffset;
    const stored = await findMessageAt(a.replica, holdId);
    ok(stored);
    const place = { queueId: 0, queueOffset: QueueOffset(1), storeTimestampMs: clock.wallMs() };
    const outcome = kind === 'delayed' ? 'delivered' : 'committed';
    const records = concatBytes([
      encodeMessageRecord(deliveredAt(stored, place, stored.storeHost)),
      encodeCommandRecord({
        kind: 'holdEnd',
        topic: TOPIC,
        holds: [{ holdId }],
        outcome,
        knownUntilMs: 0,
      }),
    ]);
    await a.replica.propose({ records, messageRecordAt: [0] });
    equal(await view(receipt), 'held 1');
  });

  for (const course of COURSES) {
    test(`the offset id of a ${kind} message finds it before and after its release: ${JSON.stringify(course)}`, async (t) => {
      const { a, b, clock, decide, expire, groups, view } = await open(t);
      const [receipt] = await a.produce({ messageId: 'held', ...held });
      ok(receipt);
      equal(await view(receipt), 'held 0');
      if (course.isExpired) await expire();
      equal(await view(receipt), 'held 0');
      await a.produce({ messageId: 'held', bornTimestampMs: 1, body: Buffer.from('another') });
      if (course.isMoved) await groups.move(0, b);
      if (kind === 'transactional') await decide(receipt, 'commit');
      await clock.advanceSettling(kind === 'delayed' ? DELAY_MS : 1_000);
      equal(await view(receipt), 'held 1');
    });
  }
}

test('the offset id of a delayed message finds it at each step of a second move', async (t) => {
  const { a, b, c, clock, groups, view } = await open(t);
  await a.produce({ messageId: 'plain' });
  const [receipt] = await a.produce({ messageId: 'held', delayMs: 1_000 });
  ok(receipt);
  await groups.move(0, b);
  const move = groups.planMove(0, c);
  await move.seal();
  await clock.advanceSettling(2_000);
  const between = await view(receipt);
  const forTools = await a.call({ kind: 'findByPlace', physicalOffset: receipt.physicalOffset });
  await move.adopt();
  await clock.advanceSettling(5_000);
  deepEqual([between, forTools.records.length, await view(receipt)], ['held 0', 0, 'held 1']);
});

test('the offset ids of a batch, of a relayed send and of a moved queue find their messages', async (t) => {
  const { a, b, groups, view } = await open(t);
  const batch = await a.produce({ messageId: 'first' }, { messageId: 'second' });
  await groups.move(0, b);
  const relayed = await a.produce({ messageId: 'relayed' });
  const found = await Promise.all([...batch, ...relayed].map(view));
  deepEqual(found, ['first 0', 'second 1', 'relayed 2']);
});

test('the offset ids of a retry and of a dead letter find them', async (t) => {
  const { a, clock, view } = await open(t);
  await a.produce({ messageId: 'failing' });
  const member = new PullingMember(a);
  await member.fail(await member.takeOne(TOPIC), { delayLevel: 1 });
  await member.take(member.retryTopic);
  await clock.advanceSettling(2_000);
  const retry = await member.takeOne(member.retryTopic);
  await member.fail(retry, { isGivenUp: true });
  const letter = await new PullingMember(a).takeOne(`%DLQ%${GROUP}`);
  deepEqual([await view(retry), await view(letter)], ['failing 0', 'failing 0']);
});

test('a recall names its message, which is then gone, like one that was rolled back', async (t) => {
  const { a, decide, view } = await open(t);
  const [delayed] = await a.produce({ messageId: 'recalled', ...HELD['delayed'] });
  const [half] = await a.produce({ messageId: 'rolled-back', isTransactional: true });
  ok(delayed && half);
  const handle = delayed.recallHandle ?? '';
  equal((await a.call({ kind: 'recall', topic: TOPIC, handle })).messageId, 'recalled');
  await decide(half, 'rollback');
  deepEqual([await view(delayed), await view(half)], [null, null]);
});

test('only a look by offset id shows a message that waits, so no tool has it consumed early', async (t) => {
  const { a } = await open(t);
  for (const held of Object.values(HELD)) {
    const { physicalOffset } = (await a.produce(held))[0]!;
    equal((await a.call({ kind: 'findByPlace', physicalOffset })).records.length, 0);
  }
});

test('the id of a lite message finds it in the topic that its producer named', async (t) => {
  const { a } = await open(t);
  await a.send({ topic: 'chats', messageId: 'lite', liteTopic: 'chat' });
  const query = { topic: 'chats', countMax: 8, fromMs: 0, toMs: Number.MAX_SAFE_INTEGER };
  const { records } = await a.serve({ kind: 'findByKey', ...query, key: 'lite' }, 'found');
  const { messages } = await a.serve(
    { kind: 'messageFind', ...query, id: 'lite' },
    'messagesFound',
  );
  deepEqual(decodeMessageRecords(records).map(messageIdOf), ['lite']);
  deepEqual(
    messages.map(({ message }) => message.messageId),
    ['lite'],
  );
});

test('an offset id finds its message at an owner that the catalogue does not list yet', async (t) => {
  const { a, b, clock, groups, view } = await open(t);
  const [receipt] = await a.produce({ messageId: 'held', ...HELD['delayed'] });
  ok(receipt);
  const move = groups.planMove(0, b);
  await move.seal();
  await move.adopt();
  await clock.advanceSettling(DELAY_MS);
  equal(await view(receipt), 'held 0');
});
