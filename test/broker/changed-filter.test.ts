/** A consumer widens its filter while its pull or poll waits. It gets all messages that are sent after that. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { MessageFilter } from '../../src/broker/common/broker-api.ts';
import { STOPPED } from '../../src/broker/common/limits/consume.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { type Fixture, GROUP, ids, openBroker, receiveRequest, TOPIC } from './broker-fixture.ts';
import { numberIn, openClassic } from './classic-client.ts';
import { messagesIn, pullAt } from './follower-scene.ts';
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
