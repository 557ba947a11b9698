/** A fixed topic is created while clients use its name in other broker groups (seed 2082234228). */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { isFixed } from '../../src/protocol/topic-layout.ts';
import { TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { finished } from './moved-scene.ts';

const JOINING = { joinsCatalogue: true };
const SETTLE_MS = 6_000;
const CHANGE = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
const CREATE = { ...CHANGE, queueCount: 1, isFixed: true } as const;
const BY_ROUTE = { kind: 'topicPut', topic: TOPIC, queueCount: 4, isAutomatic: true } as const;

const countIn = ({ replica }: BrokerGroup) =>
  [0, 1, 2, 3].reduce((sum, id) => sum + replica.state.queueRange(TOPIC, id).next, 0);
const outcomeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'ok',
    (error: Error) => error.message,
  );

function elect({ replica }: BrokerGroup): void {
  replica.loseLeadership(null);
  replica.lead();
}

async function aCluster(t: TestContext) {
  const scene = await openGroups(t, JOINING);
  const { a, clock, groups } = scene;
  const settle = () => clock.advanceSettling(SETTLE_MS);
  await settle();
  /** Begins a creation, and holds back broker-c's last answer to it. @returns what finishes the creation */
  const surveyed = async () => {
    let release = () => {};
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    groups.intercept = async ({ request, to }, pass) => {
      const answer = await pass();
      if (request.kind === 'topicHoldings' && to === 'broker-c') await held;
      return answer;
    };
    const creation = outcomeOf(a.serve(CREATE, 'topicChanged'));
    await clock.advanceSettling(100);
    return async () => {
      await clock.advanceSettling(100);
      release();
      await settle();
      return creation;
    };
  };
  const fixedIn = () => groups.all.map(({ replica }) => isFixed(replica.state.layout(TOPIC)));
  return { ...scene, fixedIn, settle, surveyed };
}

for (const hasUnused of [false, true]) {
  for (const hasElection of [false, true]) {
    const name = `${hasUnused ? ', past an unused automatic one' : ''}${hasElection ? ', under a new leader' : ''}`;
    test(`a send after the survey enters the fixed topic${name}`, async (t) => {
      const { c, fixedIn, groups, surveyed } = await aCluster(t);
      if (hasUnused) await c.serve({ ...BY_ROUTE, queueCount: 1 }, 'topicPut');
      const finish = await surveyed();
      if (hasElection) elect(c);
      const sends = [outcomeOf(c.send({})), outcomeOf(c.produce({ messageGroup: 'bob' }))];
      equal(await finish(), 'ok');
      deepEqual(fixedIn(), [true, true, true]);
      // The first send is not routed, so it is only told the owner.
      match(await sends[0]!, /broker-a/);
      deepEqual([await sends[1], groups.all.map(countIn)], ['ok', [1, 0, 0]]);
    });
  }
}

test('a route query during the creation adds no queues, in any broker group', async (t) => {
  const { groups, surveyed } = await aCluster(t);
  const finish = await surveyed();
  const puts = groups.all.map((each) => outcomeOf(each.serve(BY_ROUTE, 'topicPut')));
  deepEqual([await finish(), ...(await Promise.all(puts))], ['ok', 'ok', 'ok', 'ok']);
  deepEqual(
    groups.all.map(({ replica }) => replica.state.topic(TOPIC)?.queueCount),
    [1, 1, 1],
  );
});

test('a broker group that has not copied the new topic does not create its own', async (t) => {
  const { c, fixedIn, groups, settle, surveyed } = await aCluster(t);
  const finish = await surveyed();
  c.replica.loseLeadership(null);
  equal(await finish(), 'ok');
  groups.intercept = () => Promise.reject(new BrokerError('timeout', 'No answer.'));
  c.replica.lead();
  await rejects(finished(groups, c.send({})), { code: 'timeout' });
  await c.send({ topic: 'another' });
  groups.intercept = (_, pass) => pass();
  await settle();
  deepEqual(fixedIn(), [true, true, true]);
});

test('a delayed message in an automatic topic refuses the creation', async (t) => {
  const { a, c, clock, groups } = await aCluster(t);
  await c.send({ deliverAtMs: clock.wallMs() + 600_000 });
  await rejects(finished(groups, a.call(CREATE)), /exists and is not fixed/);
});

test('so does a send that is not committed yet', async (t) => {
  const { a, c, clock, groups } = await aCluster(t);
  await c.serve(BY_ROUTE, 'topicPut');
  c.replica.commitMode = 'held';
  const creation = outcomeOf(a.call(CREATE));
  await clock.advanceSettling(100);
  const send = outcomeOf(c.send({}));
  await clock.advanceSettling(100);
  c.replica.commitOpen(1);
  await clock.advanceSettling(100);
  c.replica.commitMode = 'auto';
  c.replica.commitOpen();
  match(await finished(groups, creation), /exists and is not fixed/);
  equal(await send, 'ok');
});

test('a silent broker group refuses the creation, and the others free the name', async (t) => {
  const { a, b, c, groups, settle } = await aCluster(t);
  c.isSilent = true;
  await rejects(finished(groups, a.call(CREATE)), /broker-c has not confirmed/);
  await settle();
  a.isSilent = true;
  await b.send({});
  deepEqual([a.replica.state.topic(TOPIC), countIn(b)], [null, 1]);
});

test('a creation ends with its term, and waiting sends then create the topic', async (t) => {
  const { a, c, fixedIn, surveyed } = await aCluster(t);
  const finish = await surveyed();
  elect(a);
  const send = outcomeOf(c.send({}));
  await finish();
  deepEqual([await send, countIn(c), fixedIn()], ['ok', 1, [false, false, false]]);
});

test('a broker group that joins during the creation makes it start again', async (t) => {
  const { a, clock, fixedIn, groups, settle, surveyed } = await aCluster(t);
  const finish = await surveyed();
  await groups.add(t, 'broker-d', JOINING);
  await clock.advanceSettling(1_000);
  match(await finish(), /has just joined/);
  await finished(groups, a.call(CREATE));
  await settle();
  deepEqual(fixedIn(), [true, true, true, true]);
});
