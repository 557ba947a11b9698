/** An object that is sent again on purpose is stored in its place or fails, and two of its sends never share a copy. */
import { deepEqual, equal, match, notEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { CLASSIC_REPEATS } from '../../src/broker/common/limits/produce.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { settled } from '../memory/manual-clock.ts';
import { ClassicClient } from './classic-client.ts';
import { batchedOf, openTwoNodes } from './classic-producers.ts';

async function openScene(t: TestContext) {
  const sockets: Socket[] = [];
  // Before the ports close, which wait for their connections.
  t.after(() => {
    for (const socket of sockets) socket.destroy();
  });
  const scene = await openTwoNodes(t);
  const { clock, fieldsOf } = scene;
  /** The name is id and body. */
  const write = (client: ClassicClient, name: string, form = 'plain') => {
    const fields = fieldsOf(0, { UNIQ_KEY: name, ...(form === 'decoded' && { KEYS: '订单' }) });
    return form === 'batch'
      ? client.ask(REQUEST_CODE.sendBatchMessage, fields, batchedOf(name, name))
      : client.ask(REQUEST_CODE.sendMessageV2, fields, name);
  };
  /** Without waiting for answers, and a millisecond after the sends before. */
  const pipeline = async (client: ClassicClient, names: readonly string[], form?: string) => {
    clock.advance(1);
    for (const answer of await Promise.all(names.map((name) => write(client, name, form))))
      equal(answer.code, RESPONSE_CODE.success, answer.remark ?? '');
  };
  /** A connection to each node, both from the same port. */
  const connectTwins = async () => {
    const open = async (port: number, localPort?: number) => {
      const socket = connect({ port, host: '127.0.0.1', localAddress: '127.0.0.1', localPort });
      sockets.push(socket);
      await once(socket, 'connect');
      return socket;
    };
    const first = await open(scene.a.portNumber);
    const second = await open(scene.b.portNumber, first.localPort);
    return [new ClassicClient(first), new ClassicClient(second)] as const;
  };
  /** Lets time pass, a millisecond at a time, until the send has its OK. */
  const sendInTime = async (client: ClassicClient, name: string) => {
    const timers = t.mock.method(clock, 'setTimer');
    let isOpen = true;
    const sending = pipeline(client, [name]).finally(() => {
      isOpen = false;
    });
    const waitsMs: unknown[] = [CLASSIC_REPEATS.checkMs, CLASSIC_REPEATS.hurriedCheckMs];
    while (!timers.mock.calls.some(({ arguments: [ms] }) => waitsMs.includes(ms))) await settled();
    timers.mock.restore();
    while (isOpen) await clock.advanceSettling(1);
    await sending;
  };
  return { ...scene, write, pipeline, connectTwins, sendInTime };
}

type Scene = Awaited<ReturnType<typeof openScene>>;

/** Each runs after the first send at node a, and gives the connection of the repeats. */
const WAYS: Readonly<Record<string, (scene: Scene) => Promise<ClassicClient>>> = {
  'on its connection': async ({ a }) => a.client,
  'on another connection': ({ a }) => a.connect(),
  'at another node': async ({ b }) => b.client,
  'after a pause': ({ a, clock }) => clock.advanceSettling(10_000).then(() => a.client),
  'after its node has forgotten it': async ({ a, b, clock }) => {
    a.die();
    await clock.advanceSettling(CLASSIC_REPEATS.retryMs);
    return b.client;
  },
  'after a failed send': async ({ a, fieldsOf }) => {
    const empty = await a.client.ask(REQUEST_CODE.sendMessageV2, fieldsOf(0, {}), '');
    equal(empty.code, RESPONSE_CODE.messageIllegal);
    return a.client;
  },
};

for (const [way, connectionOf] of Object.entries(WAYS)) {
  test(`an object that is sent again ${way} keeps its place`, async (t) => {
    for (const form of ['plain', 'decoded', 'batch']) {
      const scene = await openScene(t);
      await scene.pipeline(scene.a.client, ['x', 'y'], form);
      const client = await connectionOf(scene);
      await scene.pipeline(client, [...'x1y2x3x4'], form);
      await scene.pipeline(client, [...'y5x6'], form);
      equal((await scene.bodiesOf(0)).join(''), 'xy' + 'x1y2x3x4' + 'y5x6', form);
    }
  });
}

test(`an object keeps its place while its first send waits for its answer`, async (t) => {
  const { a, bodiesOf, pipeline } = await openScene(t);
  await pipeline(a.client, [...'x1x2xx3']);
  await pipeline(a.client, [...'y4y5'], 'decoded');
  equal((await bodiesOf(0)).join(''), 'x1x2xx3' + 'y4y5');
});

test(`a pool of 1,000 objects keeps its order at both nodes`, async (t) => {
  const { a, b, bodiesOf, pipeline } = await openScene(t);
  const pool = Array.from({ length: 1_000 }, (_, at) => `m${at}`);
  for (const { client } of [a, b, a]) await pipeline(client, pool);
  deepEqual(await bodiesOf(0), [...pool, ...pool, ...pool]);
});

test(`two nodes see one address, port and millisecond, and each OK has its copy`, async (t) => {
  for (const form of ['plain', 'decoded', 'batch']) {
    const { connectTwins, counts, write } = await openScene(t);
    const [atA, atB] = await connectTwins();
    const [first, second] = [await write(atA, 'x', form), await write(atB, 'x', form)];
    deepEqual([first.code, second.code, counts()[0]], [0, 0, 2], form);
    notEqual(first.fields.get('msgId'), second.fields.get('msgId'));
  }
});

test('a node that has failed a send proves nothing about its twin at another node', async (t) => {
  const { a, b, connectTwins, counts, fieldsOf, pipeline, write } = await openScene(t);
  const [atA, atB] = await connectTwins();
  await write(atA, 'm');
  a.die();
  const twin = await atB.ask(REQUEST_CODE.sendMessageV2, fieldsOf(0, {}), '');
  equal(twin.code, RESPONSE_CODE.messageIllegal);
  await pipeline(b.client, ['m']);
  equal(counts()[0], 2);
});

test('a silent node holds up a queue for 200 ms, and then for less', async (t) => {
  const { a, b, bodiesOf, clock, pipeline, replica } = await openScene(t);
  await pipeline(a.client, ['x', 'y']);
  a.fallSilent();
  for (const [names, waitMs] of [
    ['x1', CLASSIC_REPEATS.checkMs],
    ['y2', CLASSIC_REPEATS.hurriedCheckMs],
  ] as const) {
    const { next } = replica.state.queueRange('payments', 0);
    const [timers, sending] = [t.mock.method(clock, 'setTimer'), pipeline(b.client, [...names])];
    while (!timers.mock.calls.some(({ arguments: [ms] }) => ms === waitMs)) await settled();
    timers.mock.restore();
    equal(replica.state.queueRange('payments', 0).next, next);
    await clock.advanceSettling(waitMs);
    await sending;
  }
  equal((await bodiesOf(0)).join(''), 'xyx1y2');
});

const DISTANT_MS = 3 * CLASSIC_REPEATS.hurriedCheckMs;

test('a silent node does not shorten the wait for a distant one', async (t) => {
  const { a, b, bodiesOf, pipeline, sendInTime, sendTimingOut } = await openScene(t);
  await pipeline(a.client, ['x']);
  await sendTimingOut(b.client, { UNIQ_KEY: 'pay' });
  a.fallSilent();
  b.answerIn(DISTANT_MS);
  await sendInTime(b.client, 'x');
  await sendInTime(a.client, 'pay');
  deepEqual(await bodiesOf(0), ['x', 'pay', 'x']);
});

test('a distant node that answers again gets the full wait', async (t) => {
  const { a, b, bodiesOf, clock, pipeline, sendInTime, sendTimingOut } = await openScene(t);
  await pipeline(a.client, ['x', 'y']);
  await sendTimingOut(a.client, { UNIQ_KEY: 'pay' });
  a.fallSilent();
  await sendInTime(b.client, 'x');
  a.answerIn(DISTANT_MS);
  await sendInTime(b.client, 'y');
  await clock.advanceSettling(DISTANT_MS);
  await sendInTime(b.client, 'pay');
  deepEqual(await bodiesOf(0), ['x', 'y', 'pay', 'x', 'y']);
});

test('a node that answers the leader late tells a retry from a repeat by itself', async (t) => {
  for (const isRetry of [true, false]) {
    const { a, bodiesOf, clock, pipeline, sendTimingOut } = await openScene(t);
    await (isRetry ? sendTimingOut(a.client, { UNIQ_KEY: 'pay' }) : pipeline(a.client, ['pay']));
    a.fallSilent();
    const [timers, sending] = [t.mock.method(clock, 'setTimer'), pipeline(a.client, ['pay'])];
    const isAsked = () =>
      timers.mock.calls.some(({ arguments: [ms] }) => ms === CLASSIC_REPEATS.checkMs);
    while (!isAsked()) await settled();
    timers.mock.restore();
    await clock.advanceSettling(CLASSIC_REPEATS.checkMs);
    await sending;
    equal((await bodiesOf(0)).join(''), isRetry ? 'pay' : 'paypay');
  }
});

test("a node tells a retry from a repeat by itself if the leader's call to it breaks", async (t) => {
  for (const isRetry of [true, false]) {
    const { a, bodiesOf, pipeline, sendTimingOut } = await openScene(t);
    await (isRetry ? sendTimingOut(a.client, { UNIQ_KEY: 'pay' }) : pipeline(a.client, ['pay']));
    t.mock.method(a.told, 'answer', async () => null);
    await pipeline(a.client, ['pay']);
    equal((await bodiesOf(0)).join(''), isRetry ? 'pay' : 'paypay');
  }
});

test('a repeat that is recognised after later sends were stored fails, and can be sent again', async (t) => {
  const { a, b, bodiesOf, clock, pipeline, sendTimingOut, write } = await openScene(t);
  await sendTimingOut(a.client, { UNIQ_KEY: 'pay' });
  clock.advance(1);
  // Both look like the retry to the leader, and only one gets its receipt.
  let release: (() => void) | undefined;
  const { prove } = b.told;
  t.mock.method(
    b.told,
    'prove',
    async (...given: Parameters<typeof prove>) => {
      await new Promise<void>((resolve) => {
        release = resolve;
      });
      return prove.apply(b.told, given);
    },
    { times: 1 },
  );
  const repeat = write(b.client, 'pay');
  while (release === undefined) await settled();
  await pipeline(b.client, ['1']);
  await pipeline(await a.connect(), ['pay']);
  release();
  const refusal = await repeat;
  equal(refusal.code, RESPONSE_CODE.serviceNotAvailable);
  match(refusal.remark ?? '', /later sends of its connection have overtaken it/);
  await pipeline(b.client, ['pay', '2']);
  equal((await bodiesOf(0)).join(''), 'pay1pay2');
});
