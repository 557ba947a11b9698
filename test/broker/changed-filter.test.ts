/** A consumer widens its filter while its pull or poll waits. It gets all messages that are sent after that. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset, Term } from '../../src/base/units.ts';
import type { Gateway } from '../../src/broker/cluster/gateway.ts';
import {
  ask as askAt,
  type BrokerGateway,
  type MessageFilter,
  type ReceiveRequest,
} from '../../src/broker/common/broker-api.ts';
import { NEVER } from '../../src/broker/common/call-scope.ts';
import { STOPPED } from '../../src/broker/common/limits/consume.ts';
import { logEndOf } from '../../src/broker/common/log-ends.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { type Fixture, GROUP, ids, openBroker, receiveRequest, TOPIC } from './broker-fixture.ts';
import { numberIn, openClassic } from './classic-client.ts';
import { messagesIn, openFollowerScene, pullAt } from './follower-scene.ts';
import { loneGateway } from './lone-gateway.ts';
import { aCluster } from './move-scene.ts';

const WAIT_MS = 15_000;
const FILTERS = {
  tags: [{ tags: ['A'] }, { tags: ['A', 'C'] }],
  SQL: [{ sql: "TAGS = 'A'" }, { sql: "TAGS IN ('A', 'C')" }],
} as const;

/** Asks once, and returns the ids of the messages. */
type Ask = (filter: MessageFilter, context?: { isRetry: boolean }) => Promise<readonly string[]>;

const WAYS = {
  pull: ({ serve }: Fixture): Ask => {
    let offset = QueueOffset(0);
    return async (filter, context) => {
      const pulled = await serve(pullAt(offset, { filter, waitMs: WAIT_MS }), 'pulled', context);
      offset = pulled.nextOffset;
      return messagesIn(pulled).map((each) => messageIdOf(each) ?? '');
    };
  },
  poll:
    ({ receive }: Fixture): Ask =>
    async (filter, context) =>
      ids(await receive({ filter, waitMs: WAIT_MS }, context)),
};

async function open(): Promise<Fixture> {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  return fixture;
}

/** A client that asks again at once. The test can change its filter. */
function consume(ask: Ask, filter: MessageFilter) {
  const client = { filter, got: [] as string[], askCount: 0, isOver: false };
  const running = (async () => {
    for (; !client.isOver; client.askCount++) client.got.push(...(await ask(client.filter)));
  })();
  const stop = async ({ clock }: Pick<Fixture, 'clock'>) => {
    client.isOver = true;
    await clock.advanceSettling(WAIT_MS);
    await running;
  };
  return Object.assign(client, { stop });
}

const tagged = (messageId: string) => ({ messageId, tag: messageId[0]! });

for (const [way, askOf] of Object.entries(WAYS)) {
  for (const [kind, [before, after]] of Object.entries(FILTERS)) {
    for (const sent of [
      ['C1', 'C2'],
      ['C1', 'A1', 'C2'],
      ['A1', 'C1'],
    ]) {
      test(`a waiting ${way} by ${kind} skips none of ${sent} after a change that nobody tells`, async () => {
        const fixture = await open();
        const client = consume(askOf(fixture), before);
        await fixture.clock.advanceSettling(1_000);
        client.filter = after;
        await fixture.send(...sent.map(tagged));
        await fixture.clock.advanceSettling(STOPPED.waitMsMax);
        deepEqual(client.got.toSorted(), sent.toSorted());
        await client.stop(fixture);
      });
    }

    test(`a ${way} by ${kind} that does not change gets a match behind unwanted messages at once`, async () => {
      const fixture = await open();
      const client = consume(askOf(fixture), before);
      for (const id of ['B1', 'B2', 'A1']) {
        await fixture.clock.advanceSettling(1);
        await fixture.send(tagged(id));
      }
      await fixture.clock.advanceSettling(1);
      deepEqual(client.got, ['A1']);
      await client.stop(fixture);
    });
  }

  const [before, after] = FILTERS.tags;

  test(`a run of unwanted messages costs one ${way} a second`, async () => {
    const fixture = await open();
    const client = consume(askOf(fixture), before);
    await fixture.clock.advanceSettling(1);
    for (let count = 0; count < 25; count++) {
      await fixture.send(tagged(`B${count}`));
      await fixture.clock.advanceSettling(100);
    }
    equal(client.askCount, 2);
    await client.stop(fixture);
  });

  test(`a ${way} that a node repeats at a new leader skips nothing`, async () => {
    const fixture = await open();
    const ask = askOf(fixture);
    await fixture.send(tagged('C1'), tagged('A1'));
    deepEqual(await ask(before, { isRetry: true }), []);
    deepEqual((await ask(after)).toSorted(), ['A1', 'C1']);
  });
}

test('of many waiting polls, an unwanted message ends one', async () => {
  const fixture = await open();
  const clients = [0, 1, 2].map(() => consume(WAYS.poll(fixture), FILTERS.tags[0]));
  await fixture.clock.advanceSettling(1);
  await fixture.send(tagged('B1'));
  await fixture.clock.advanceSettling(5 * STOPPED.waitMsMax);
  deepEqual(clients.map(({ askCount }) => askCount).sort(), [0, 0, 1]);
  for (const client of clients) await client.stop(fixture);
});

test('an outdated poll does not skip a message that waited for its message group', async () => {
  const fixture = await open();
  const [before, after] = FILTERS.tags;
  await fixture.send({ ...tagged('A1'), messageGroup: 'account' });
  const [first] = await fixture.receive({ filter: before });
  const client = consume(WAYS.poll(fixture), before);
  await fixture.clock.advanceSettling(1);
  client.filter = after;
  await fixture.send({ ...tagged('C1'), messageGroup: 'account' });
  await fixture.clock.advanceSettling(1);
  await fixture.ack(first!.handle);
  await fixture.clock.advanceSettling(STOPPED.waitMsMax);
  deepEqual(client.got, ['C1']);
  await client.stop(fixture);
});

test('a poll that goes round the broker groups skips nothing in a later round', async (t) => {
  const { clock, create, groups, send } = await aCluster(t);
  await create(3, false);
  const at = groups.named('broker-a');
  const ask: Ask = async (filter) =>
    ids((await at.call(receiveRequest({ filter, waitMs: WAIT_MS }))).messages);
  const client = consume(ask, FILTERS.tags[0]);
  await clock.advanceSettling(2_000);
  client.filter = FILTERS.tags[1];
  for (const [count, group] of groups.all.entries()) await send(group, tagged(`C${count}`));
  await clock.advanceSettling(3_000);
  deepEqual(client.got.toSorted(), ['C0', 'C1', 'C2']);
  await client.stop({ clock });
});

for (const [name, sysFlag] of [
  ['push', PULL_FLAG.suspend],
  ['lite pull', PULL_FLAG.suspend | PULL_FLAG.subscription | PULL_FLAG.lite],
] as const) {
  test(`a pull of a ${name} consumer that arrives after the change and its messages skips nothing`, async (t) => {
    const { connect, send, serve } = await openClassic(t);
    await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    const client = await connect();
    const subscribe = (subString: string, subVersion: number) => {
      const subscriptionDataSet = [{ topic: TOPIC, subString, expressionType: 'TAG', subVersion }];
      const consumerDataSet = [
        { groupName: GROUP, messageModel: 'CLUSTERING', subscriptionDataSet },
      ];
      const body = JSON.stringify({ clientID: 'c', consumerDataSet });
      return client.ask(REQUEST_CODE.heartbeat, {}, body);
    };
    const pull = async (queueOffset: number, subscription: string, subVersion: number) => {
      const place = { consumerGroup: GROUP, topic: TOPIC, queueId: 0, queueOffset };
      const rest = { maxMsgNums: 32, commitOffset: 0, sysFlag, suspendTimeoutMillis: WAIT_MS };
      const fields = { ...place, ...rest, subscription, subVersion };
      const answer = await client.ask(REQUEST_CODE.pullMessage, fields);
      return [answer.code, numberIn(answer, 'nextBeginOffset')];
    };
    await subscribe('A', 1);
    await send(tagged('B1'), tagged('B2'));
    const again = RESPONSE_CODE.pullRetryImmediately;
    deepEqual(await pull(0, 'A', 1), [again, 0], 'the first pull knows no message');
    // The next pull is made here, and the subscription changes.
    await send(tagged('C1'), tagged('A1'));
    deepEqual(await pull(0, 'A', 1), [again, 2]);
    await subscribe('A || C', 2);
    deepEqual(await pull(2, 'A || C', 2), [RESPONSE_CODE.success, 4]);
  });
}

const CONSUMERS = {
  'gRPC simple': {},
  'gRPC push': { autoRenew: true },
  'classic POP': { isClassic: true },
} as const;

function pollsAt(
  gateway: BrokerGateway,
  { clock }: Pick<Fixture, 'clock'>,
  fields: Partial<ReceiveRequest>,
): Ask {
  return async (filter) => {
    const request = receiveRequest({ ...fields, filter, waitMs: WAIT_MS });
    const context = { deadlineAtMonotonicMs: clock.monotonicMs() + 2 * WAIT_MS, signal: NEVER };
    return ids((await askAt(gateway, request, context)).messages);
  };
}

function aBarrier() {
  let release = () => {};
  const opened = new Promise<void>((resolve) => {
    release = resolve;
  });
  return { opened, release };
}

/** A follower, whose calls to the leader the test can hold up. */
async function openRelay(t: TestContext) {
  const leader = await openBroker();
  const way = { opened: Promise.resolve() };
  const answer: Gateway['answer'] = async (call, signal) => {
    await way.opened;
    return leader.ownGateway.answer(call, signal);
  };
  const given = { ...leader, gateway: withOverrides(leader.ownGateway, { answer }) };
  const scene = await openFollowerScene(null, given);
  const gateway = loneGateway(scene.gateway, { ...scene, broker: scene.follower });
  t.after(() => gateway.close());
  const holdUp = () => {
    const { opened, release } = aBarrier();
    way.opened = opened;
    return release;
  };
  return { ...scene, gateway, holdUp };
}

for (const [name, fields] of Object.entries(CONSUMERS)) {
  const [before, after] = FILTERS.tags;

  test(`a ${name} poll on its way to the leader skips nothing that is sent meanwhile`, async (t) => {
    const { catchUp, clock, gateway, holdUp, leader } = await openRelay(t);
    const release = holdUp();
    const client = consume(pollsAt(gateway, leader, fields), before);
    await clock.advanceSettling(1);
    client.filter = after;
    await leader.send(tagged('C1'), tagged('A1'));
    catchUp();
    release();
    await clock.advanceSettling(1);
    deepEqual(client.got, ['A1', 'C1']);
    await client.stop(leader);
  });

  test(`a ${name} poll on its way to another broker group skips nothing that is sent meanwhile`, async (t) => {
    const { clock, create, groups, send } = await aCluster(t);
    await create(3, true);
    const [here, ...others] = groups.all;
    // The polls of a push consumer leave a node only if its broker group lacks the topic.
    const stranger = 'autoRenew' in fields ? await groups.add(t, 'broker-z') : here!;
    const { opened, release } = aBarrier();
    groups.intercept = (call, pass) =>
      call.request.kind === 'receive' ? opened.then(pass) : pass();
    const client = consume(pollsAt(stranger.gateway, { clock }, fields), before);
    await clock.advanceSettling(1);
    client.filter = after;
    for (const [count, group] of others.entries()) await send(group, tagged(`C${count}`));
    release();
    await clock.advanceSettling(5_000);
    deepEqual(client.got.toSorted(), ['C0', 'C1']);
    await client.stop({ clock });
  });

  test(`a follower that is far behind does not starve a ${name} consumer`, async (t) => {
    const { clock, gateway, leader } = await openRelay(t);
    await leader.send(tagged('B1'), tagged('A1'));
    const client = consume(pollsAt(gateway, leader, fields), before);
    await clock.advanceSettling(1);
    deepEqual([client.got, client.askCount], [['A1'], 2]);
    await client.stop(leader);
  });

  test(`${name} members with different filters both go on, as in a rolling deployment`, async (t) => {
    const { catchUp, clock, gateway, leader } = await openRelay(t);
    const members = [before, { tags: ['C'] }].map((filter, at) =>
      consume(pollsAt(gateway, leader, { ...fields, clientId: `member-${at}` }), filter),
    );
    for (let count = 0; count < 6; count++) {
      await clock.advanceSettling(1);
      await leader.send(tagged(`B${count}`), tagged(`${'AC'[count % 2]}${count}`));
      catchUp();
      await clock.advanceSettling(3 * STOPPED.waitMsMax);
      equal(leader.replica.state.progress(GROUP, TOPIC, 0).nextOffset, 2 * (count + 1));
    }
    for (const { askCount, got } of members)
      ok(got.length > 0 && askCount < 12, `${got} ${askCount}`);
    await Promise.all(members.map((member) => member.stop(leader)));
  });
}

test("the library's receive on its way to the leader skips nothing that is sent meanwhile", async (t) => {
  const { catchUp, clock, gateway, holdUp, leader } = await openRelay(t);
  const [[before, after], release] = [FILTERS.tags, holdUp()];
  const client = consume(async (filter) => {
    const request = receiveRequest({ filter, waitMs: WAIT_MS });
    const call = {
      request,
      remainingMs: 2 * WAIT_MS,
      hops: 0,
      leaderTerm: Term(0),
      retried: false,
    };
    const reply = await gateway.answer(call, NEVER);
    ok(reply.kind === 'answer' && reply.response.kind === 'received');
    return ids(reply.response.messages);
  }, before);
  await clock.advanceSettling(1);
  client.filter = after;
  await leader.send(tagged('C1'), tagged('A1'));
  catchUp();
  release();
  await clock.advanceSettling(1);
  deepEqual(client.got, ['A1', 'C1']);
  await client.stop(leader);
});

test('the first receive of a simple consumer gets a match behind unwanted messages', async (t) => {
  const { catchUp, gateway, leader } = await openRelay(t);
  await leader.send(tagged('B1'), tagged('A1'));
  catchUp();
  deepEqual(await pollsAt(gateway, leader, {})(FILTERS.tags[0]), ['A1']);
});

test('a POP that reaches its first node after the change and its messages skips nothing', async (t) => {
  const { catchUp, gateway, leader } = await openRelay(t);
  const [[before, after], pop] = [FILTERS.tags, pollsAt(gateway, leader, { isClassic: true })];
  await leader.send(tagged('A1'));
  deepEqual(await pop(before), ['A1']);
  // The next POP is made here, and the subscription changes.
  await leader.send(tagged('C1'), tagged('A2'));
  catchUp();
  deepEqual(await pop(before), []);
  deepEqual(await pop(after), ['A2', 'C1']);
});

test('the end of a log from another term lets a poll skip nothing', async () => {
  const { receive, replica, send } = await open();
  await send(tagged('C1'), tagged('A1'));
  const end = logEndOf(replica);
  const poll = { filter: FILTERS.tags[0], waitMs: WAIT_MS };
  deepEqual(await receive({ ...poll, knownEnds: [{ ...end, term: end.term - 1 }] }), []);
  deepEqual(ids(await receive({ ...poll, knownEnds: [end] })), ['A1']);
});

test('a run of unwanted messages in another broker group costs few polls', async (t) => {
  const { clock, create, groups, send } = await aCluster(t);
  await create(3, false);
  const [here, other] = groups.all;
  const polls = pollsAt(here!.gateway, { clock }, {});
  let count = 0;
  // A new message is there whenever the client asks.
  const client = consume(async (filter) => {
    if (count < 100) await send(other!, tagged(`B${count++}`));
    return polls(filter);
  }, FILTERS.tags[0]);
  await clock.advanceSettling(3_000);
  ok(client.askCount <= 3, `${client.askCount}`);
  await client.stop({ clock });
});
