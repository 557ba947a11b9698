/** The lag of a group from its subscription on, and what retention by size keeps for it. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { advance, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import type { SegmentStart } from '../../src/broker/group/messaging/retention/retention-decision.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../src/raft/entry.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { numberIn, openClassic } from './classic-client.ts';
import { ClassicMember, type MemberOptions } from './classic-member.ts';

const DAY_MS = 24 * 60 * 60 * 1_000;
const LETTERS = `%DLQ%${GROUP}`;
const BUSY = 'busy';

/** Each entry counts as a segment, and the log may shrink to one byte. */
async function open(t: TestContext) {
  const segments: SegmentStart[] = [];
  let endOffset = PhysicalOffset(0);
  const fixture = await openClassic(t, {
    retention: { ageMsMax: null, sizeBytesMax: 1 },
    retentionBounds: () => ({ segments, endOffset, removableBefore: state.appliedIndex }),
  });
  const { clock, receive, replica, send, serve } = fixture;
  const state: typeof replica.state = replica.state;
  replica.onApplied(({ index, payloadOffset, payload }) => {
    const physicalOffset = advance(payloadOffset, -ENTRY_HEADER_SIZE_BYTES);
    segments.push({ firstIndex: index, physicalOffset });
    endOffset = advance(payloadOffset, payload.length);
  });
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const consumeAll = async (group: string, topic: string) => {
    const handles = (await receive({ group, topic })).map(({ handle }) => handle);
    await serve({ kind: 'ack', group, topic, handles }, 'acked');
  };
  return {
    ...fixture,
    consumeAll,
    /** Traffic of another topic, all consumed; then the leader looks at the retention. */
    churn: async () => {
      await send({ topic: BUSY, body: new Uint8Array(10_000) });
      await consumeAll('workers', BUSY);
      await clock.advanceSettling(RETENTION.checkPeriodMs);
    },
    keptIn: (topic: string) => state.queueRange(topic, 0).next - state.queueRange(topic, 0).min,
    join: async (member: MemberOptions = {}) => {
      const joined = new ClassicMember(await fixture.connect(), member);
      await joined.heartbeat();
      await clock.advanceSettling(1);
      return joined;
    },
    /** For `group describe`, for overviews and metrics, and for mqadmin. */
    lags: async (group = GROUP) => {
      await clock.advanceSettling(5_000);
      const described = (await serve({ kind: 'groupDescribe', group }, 'group')).group;
      const { groups } = await serve({ kind: 'groupLags' }, 'groupLags');
      const { queues } = await serve(
        { kind: 'queueProgress', topic: TOPIC, group },
        'queueProgress',
      );
      return [
        described.queues.reduce((sum, { lag }) => sum + lag, 0),
        groups.find((each) => each.group === group)?.lag,
        queues.reduce((sum, queue) => sum + queue.nextOffset - queue.consumerOffset, 0),
      ];
    },
  };
}

test('by size a topic is kept until a group has consumed it', async (t) => {
  const { churn, consumeAll, keptIn, send } = await open(t);
  await send({}, {}, {});
  await churn();
  equal(keptIn(TOPIC), 3);
  await consumeAll(GROUP, TOPIC);
  await churn();
  equal(keptIn(TOPIC), 0);
});

test('by size the messages of lite topics without a subscriber are kept', async (t) => {
  const { churn, keptIn, send } = await open(t);
  await send({ liteTopic: 'session-7' });
  await churn();
  equal(keptIn(`%LITE%${TOPIC}`), 1);
});

test('by size a dead letter is kept until it is replayed', async (t) => {
  const { churn, consumeAll, keptIn, receive, send, serve } = await open(t);
  await send({});
  const { handle, messageId } = (await receive())[0]!;
  await serve(
    { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId },
    'deadLettered',
  );
  await churn();
  equal(keptIn(LETTERS), 1);
  const order = {
    group: GROUP,
    offsets: [QueueOffset(0)],
    copyTo: TOPIC,
    isRepeated: false,
    runId: 'run',
  };
  await serve({ kind: 'deadLetterReplay', ...order }, 'deadLettersReplayed');
  await consumeAll(GROUP, TOPIC);
  await churn();
  equal(keptIn(LETTERS), 0);
});

test('a retry that no member has pulled is lag, and is kept', async (t) => {
  const { churn, clock, join, keptIn, lags, replica, send } = await open(t);
  await send({});
  await (await join()).consume();
  const { physicalOffset } = replica.state.queueUnit(
    TOPIC,
    0,
    replica.state.queueRange(TOPIC, 0).min,
  )!;
  const client = (await join()).client;
  const back = { offset: physicalOffset, group: GROUP, delayLevel: 1, originTopic: TOPIC };
  equal((await client.ask(REQUEST.consumerSendMessageBack, back)).code, CODE.success);
  await clock.advanceSettling(2_000);
  await churn();
  equal(keptIn(`%RETRY%${GROUP}`), 1);
  equal((await lags())[0], 1);
});

for (const how of ['an empty poll', 'a heartbeat']) {
  test(`after ${how} a group has a lag, and retention waits for it`, async (t) => {
    const { churn, consumeAll, join, keptIn, lags, receive, send } = await open(t);
    if (how === 'a heartbeat') await join();
    else await receive();
    await send({}, {}, {});
    deepEqual(await lags(), [3, 3, 3]);
    await consumeAll('faster', TOPIC);
    await churn();
    equal(keptIn(TOPIC), 3);
  });
}

test('a subscription is written once, and ends with its topic or its group', async (t) => {
  const { lags, receive, replica, send, serve } = await open(t);
  await receive();
  const { appliedIndex } = replica.state;
  await receive();
  equal(replica.state.appliedIndex, appliedIndex);
  const everything = { withOffsets: true, withTopics: true };
  await serve({ kind: 'groupDelete', group: GROUP, ...everything }, 'groupDeleted');
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 3 }, 'groupPut');
  await receive({ group: 'other' });
  await send({});
  equal((await lags())[0], 0);
  await serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await send({});
  equal((await lags('other'))[0], 0);
});

test('a broadcasting group has no lag, and a topic that keeps nothing waits only for members that run', async (t) => {
  const { churn, clock, join, keptIn, lags, send, serve } = await open(t);
  const change = { topic: TOPIC, mayCreate: false, messageTypes: [], keepsUnconsumed: false };
  await serve({ kind: 'topicChange', ...change }, 'topicChanged');
  const fast = await join({ clientId: 'fast', messageModel: 'BROADCASTING' });
  const slow = await join({ clientId: 'slow', messageModel: 'BROADCASTING' });
  await slow.consume();
  await send({}, {}, {});
  await fast.consume();
  deepEqual(await lags(), [0, 0, 0]);
  await churn();
  equal(keptIn(TOPIC), 3);
  equal((await slow.consume()).length, 3);
  await churn();
  equal(keptIn(TOPIC), 0);
  await send({});
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  await churn();
  equal(keptIn(TOPIC), 0);
});

test('a broadcasting member neither hides nor moves the offset of members that share', async (t) => {
  const { clock, join, lags, send } = await open(t);
  const sharing = await join();
  await sharing.consume();
  await send({}, {});
  const broadcasting = await join({ clientId: 'b', messageModel: 'BROADCASTING' });
  await broadcasting.consume();
  deepEqual(await lags(), [2, 2, 2]);
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  await broadcasting.consume();
  await sharing.save();
  deepEqual(await lags(), [2, 2, 2]);
});

test('a delay of 30 days and an open transaction do not pin the log', async (t) => {
  const { churn, clock, receive, replica, send, serve } = await open(t);
  const { state } = replica;
  await send({ messageId: 'later', deliverAtMs: clock.wallMs() + 30 * DAY_MS });
  const [half] = await send({ messageId: 'half', isTransactional: true });
  const placed = state.holds.firstOffset() ?? 0;
  for (let round = 0; round < 3; round++) await churn();
  ok(state.logStart.offset > placed + 30_000);
  await clock.advanceSettling(2 * RETENTION.checkPeriodMs);
  const carriedTo = state.holds.firstOffset();
  await clock.advanceSettling(6 * RETENTION.checkPeriodMs);
  equal(state.holds.firstOffset(), carriedTo, 'an idle log carries nothing');
  const transactionId = half?.recallHandle ?? '';
  await serve(
    { kind: 'transactionEnd', topic: TOPIC, transactionId, decision: 'commit' },
    'transactionEnded',
  );
  deepEqual(
    (await receive()).map(({ messageId }) => messageId),
    ['half'],
  );
  equal((await serve({ kind: 'topicDescribe', topic: TOPIC }, 'topic')).topic.delayedCount, 1);
});

test('CONSUME_FROM_TIMESTAMP: a new group is left to look its time up, but not for its retries', async (t) => {
  const { join, send } = await open(t);
  await send({}, {});
  const consumeFromWhere = 'CONSUME_FROM_TIMESTAMP';
  const member = await join({ consumeFromWhere });
  equal((await member.askOffset()).code, CODE.queryNotFound);
  member.offset = 1;
  equal((await member.consume()).length, 1);
  equal(numberIn(await member.askOffset(), 'offset'), 2);
  const retrying = await join({ consumeFromWhere, topic: `%RETRY%${GROUP}` });
  equal(numberIn(await retrying.askOffset(), 'offset'), 0);
});
