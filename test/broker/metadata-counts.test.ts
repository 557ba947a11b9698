import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { METADATA_LIMITS } from '../../src/broker/common/limits/metadata.ts';
import { forEachInSlices } from '../../src/broker/common/slices.ts';
import { attemptMsOf } from '../../src/client/attempt.ts';
import { ATTEMPT_TIMEOUT_MS } from '../../src/client/limits.ts';
import type { Clock } from '../../src/io/clock.ts';
import { Overlay } from '../../src/store/state/kv/overlay.ts';
import { ClusterTerminal } from '../cli/cluster-terminal.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { GROUP, openBroker } from './broker-fixture.ts';

test('creating a topic or a group does not list the others', async (t) => {
  const broker = await openBroker();
  const { state } = broker.replica;
  const lists = [t.mock.method(state, 'topics'), t.mock.method(state, 'groups')];
  const terminal = new ClusterTerminal(broker);
  for (const noun of ['topic', 'group']) equal(await terminal.run(noun, 'create', 'a'), 0);
  for (const { mock } of lists) equal(mock.callCount(), 0);
  equal(state.topicCount(), state.topics().length);
  equal(state.groupCount(), 1);
});

test('a topic that is deleted or asked about, and a client that leaves, read no rows of other groups', async (t) => {
  const rowsReadWith = async (groupCount: number): Promise<number> => {
    const { receive, replica, send, serve, ack } = await openBroker();
    for (const topic of ['first', 'gone', 'other']) await send({ topic });
    await send({});
    await receive({ topic: 'gone' });
    await ack(...(await receive()).map(({ handle }) => handle));
    for (let i = 0; i < groupCount; i++) {
      const subscription = { group: `g${i}`, topics: ['other'] };
      await serve({ kind: 'subscribe', ...subscription }, 'subscribed');
    }
    // The first deletion builds the index of subscribers.
    await serve({ kind: 'topicDelete', topic: 'first' }, 'topicDeleted');
    const reads = [
      t.mock.method(Overlay.prototype, 'get'),
      t.mock.method(Overlay.prototype, 'range'),
    ];
    await serve({ kind: 'clientGone', clientId: 'c1' }, 'noted');
    deepEqual((await serve({ kind: 'groupsOfTopic', topic: 'gone' }, 'groupsOfTopic')).groups, [
      GROUP,
    ]);
    await serve({ kind: 'topicPurgePlan', topic: 'gone' }, 'topicPurgePlanned');
    await serve({ kind: 'topicDelete', topic: 'gone' }, 'topicDeleted');
    deepEqual(replica.state.groupsOf('gone'), []);
    const count = reads.reduce((sum, { mock }) => sum + mock.callCount(), 0);
    t.mock.restoreAll();
    return count;
  };
  equal(await rowsReadWith(100), await rowsReadWith(1));
});

test("a request about all topics of a consumer group, or all groups of a topic, gets half of the caller's time", () => {
  const requests = [
    { kind: 'groupDescribe', group: GROUP },
    { kind: 'groupDetails', group: GROUP },
    { kind: 'groupChange', group: GROUP, mayCreate: false },
    { kind: 'topicPurgePlan', topic: 'orders' },
  ] as const;
  for (const request of requests) equal(attemptMsOf(request, 60_000), 30_000, request.kind);
});

test("a long list gets half of the caller's time, and ends when the caller gives up", async () => {
  equal(attemptMsOf({ kind: 'topicList' }, 60_000), 30_000);
  const search = { kind: 'messageFind', by: 'key', id: 'k', topic: '', countMax: 1 } as const;
  equal(attemptMsOf(search, 60_000), 30_000);
  equal(attemptMsOf({ kind: 'topicList' }, 4_000), ATTEMPT_TIMEOUT_MS);
  const clock = new ManualClock();
  const caller = new AbortController();
  const visited: number[] = [];
  const slow: Clock = {
    monotonicMs: () => visited.length * METADATA_LIMITS.sliceMsMax,
    wallMs: () => 0,
    setTimer: (delayMs, onFire) => clock.setTimer(delayMs, onFire),
  };
  const listing = forEachInSlices(
    slow,
    [1, 2, 3],
    (item) => void visited.push(item),
    caller.signal,
  );
  const refused = rejects(listing, { code: 'timeout' });
  caller.abort();
  await clock.advanceSettling(0);
  await refused;
  deepEqual(visited, [1]);
});

test('a broker group knows which topics take dead letters without listing its consumer groups', async (t) => {
  const { replica, send, serve } = await openBroker();
  const topics = ['one', 'two'];
  for (const topic of topics) await send({ topic });
  const choose = (group: string, deadLetterTopic: string) =>
    serve({ kind: 'groupChange', group, mayCreate: true, deadLetterTopic }, 'groupChanged');
  const taking = async () => {
    const list = t.mock.method(replica.state, 'groups');
    const request = { kind: 'topicHoldings', topics, withBacklog: true } as const;
    const { holdings } = await serve(request, 'topicHoldings');
    equal(list.mock.callCount(), 0);
    list.mock.restore();
    return holdings.filter((each) => each.takesDeadLetters).map(({ topic }) => topic);
  };
  await choose('a', 'one');
  await choose('b', 'one');
  await choose('a', 'two');
  await serve({ kind: 'groupPut', group: 'a', maxAttempts: 3 }, 'groupPut');
  deepEqual(await taking(), ['one', 'two']);
  await serve(
    { kind: 'groupDelete', group: 'b', withOffsets: true, withTopics: false },
    'groupDeleted',
  );
  deepEqual(await taking(), ['two']);
  await choose('a', '');
  deepEqual(await taking(), []);
});
