import { deepEqual, doesNotMatch, equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openClassic } from './classic-client.ts';

const detailsOf = ({ serve }: Fixture) =>
  serve({ kind: 'groupDetails', group: GROUP }, 'groupDetails');

test('a consumer that stops polling stays listed until its messages are acknowledged', async () => {
  const fixture = await openBroker();
  await fixture.send({ tag: 'b' });
  const [message] = await fixture.receive({
    clientId: 'c1',
    filter: { tags: ['b', 'a'] },
    invisibleMs: 60_000,
  });
  const [member] = (await detailsOf(fixture)).members;
  deepEqual(member?.subscriptions, [{ topic: TOPIC, filter: 'a || b' }]);
  equal(member?.isConnected, true);

  await fixture.clock.advanceSettling(7_000);
  const { members, heads } = await detailsOf(fixture);
  deepEqual(
    members.map((each) => [each.clientId, each.isConnected, each.inFlightCount]),
    [['c1', false, 1]],
  );
  deepEqual(
    heads.map((each) => [each.ageMs, each.attempt, each.clientId]),
    [[7_000, 1, 'c1']],
  );
  const { groups, topics } = await fixture.serve(
    { kind: 'activity', withTopics: true },
    'activity',
  );
  deepEqual(groups, [
    {
      group: GROUP,
      lag: 1,
      lagMs: 7_000,
      inFlightCount: 1,
      memberCount: 0,
      deliveredCount: 1,
      isFiltered: true,
    },
  ]);
  deepEqual(
    topics.map((each) => [each.topic, each.storedCount, each.deliveredCount]),
    [[TOPIC, 1, 1]],
  );

  await fixture.ack(message?.handle ?? '');
  deepEqual(await detailsOf(fixture), {
    kind: 'groupDetails',
    members: [],
    heads: [],
    silentNodes: [],
  });
});

for (const [messageModel, want] of [
  ['CLUSTERING', [[0], [1]]],
  ['BROADCASTING', [[0, 1], [1]]],
] as const) {
  test(`classic members are listed with the queues that they pull: ${messageModel}`, async (t) => {
    const fixture = await openClassic(t);
    await fixture.send({});
    for (const [clientID, queueIds] of [
      ['a', [0, 1]],
      ['b', [1]],
    ] as const) {
      const client = await fixture.connect();
      const subscriptionDataSet = [{ topic: TOPIC, subString: clientID, subVersion: 1 }];
      const consumerDataSet = [{ groupName: GROUP, messageModel, subscriptionDataSet }];
      await client.ask(REQUEST_CODE.heartbeat, {}, JSON.stringify({ clientID, consumerDataSet }));
      for (const queueId of queueIds) {
        await client.ask(REQUEST_CODE.pullMessage, {
          consumerGroup: GROUP,
          topic: TOPIC,
          queueId,
          queueOffset: 0,
          maxMsgNums: 1,
          sysFlag: 0,
          commitOffset: 0,
          subVersion: 0,
          suspendTimeoutMillis: 0,
        });
      }
      await fixture.clock.advanceSettling(100);
    }
    const { members } = await detailsOf(fixture);
    deepEqual(
      members.map(({ queues }) => queues.map(({ queueId }) => queueId)),
      want,
    );
    for (const { address, clientId, language, protocol, subscriptions, version } of members) {
      match(address, /^127\.0\.0\.1:\d+$/);
      deepEqual([protocol, language, version], ['remoting', 'JAVA', '5.3.3']);
      deepEqual(subscriptions, [{ topic: TOPIC, filter: clientId }]);
    }
    const { groups } = await fixture.serve({ kind: 'activity', withTopics: false }, 'activity');
    equal(groups[0]?.memberCount, 2);
  });
}

test('a dry run of a group change writes nothing and predicts the result', async () => {
  const { serve, replica } = await openBroker();
  const request = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
  const changes = [
    { maxAttempts: 3 },
    { firstDelayMs: 1_000, lastDelayMs: 8_000, isExclusive: true },
    { deadLetterTopic: 'failed' },
    { firstDelayMs: 0, lastDelayMs: 0, deadLetterTopic: '', isExclusive: false },
  ];
  for (const change of changes) {
    const { appliedIndex } = replica.state;
    const predicted = await serve({ ...request, ...change, dryRun: true }, 'groupChanged');
    equal(replica.state.appliedIndex, appliedIndex);
    const done = await serve({ ...request, ...change }, 'groupChanged');
    deepEqual(predicted, { ...done, group: { isExclusive: false, ...done.group } });
  }
  await rejects(serve({ ...request, group: 'a b', dryRun: true }, 'groupChanged'), {
    code: 'illegalGroup',
  });
});

test('two classic consumers with one client id are reported until one leaves', async (t) => {
  const fixture = await openClassic(t);
  const join = async (clientID: string) => {
    const client = await fixture.connect();
    const consumerDataSet = [
      { groupName: GROUP, messageModel: 'CLUSTERING', subscriptionDataSet: [] },
    ];
    await client.ask(REQUEST_CODE.heartbeat, {}, JSON.stringify({ clientID, consumerDataSet }));
    return client;
  };
  const [twin] = [await join('same'), await join('same'), await join('other')];
  deepEqual(fixture.broker.sharedClientIds(), [{ group: GROUP, clientId: 'same' }]);
  const describe = async () => (await runAt(fixture, 'group', 'describe', GROUP)).stdout;
  match(await describe(), /^warning: 2 clients share one id.*\n +client id +same\n/m);
  await twin.ask(REQUEST_CODE.unregisterClient, { clientID: 'same', consumerGroup: GROUP });
  deepEqual(fixture.broker.sharedClientIds(), []);
  doesNotMatch(await describe(), /warning/);
});
