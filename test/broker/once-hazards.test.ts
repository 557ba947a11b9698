/** Once keys together with other features. */
import { deepEqual, doesNotMatch, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { TRANSACTION } from '../../src/protocol/remoting/requests.ts';
import { HOLD_KIND } from '../../src/store/state/tables/holds/hold-table.ts';
import { classicSend } from './both-ports.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openClassic } from './classic-client.ts';
import { batchedOf } from './classic-producers.ts';
import { HOUR_MS, openScene } from './keeping-scene.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { keyed, keysAt, queuedAt } from './once-scene.ts';
import { backUp, finishAll, restore } from './restore-scene.ts';

const CHANGE = {
  kind: 'topicChange',
  topic: TOPIC,
  mayCreate: true,
  messageTypes: [],
  onceMs: HOUR_MS,
  queueCount: 2,
} as const;

async function openOne(t: TestContext, onceMs = HOUR_MS) {
  const scene = await openScene(t);
  await scene.set({ queueCount: 1, onceMs });
  return scene;
}

async function openSeveral(t: TestContext) {
  const scene = await aCluster(t);
  await scene.ask(CHANGE);
  await scene.run(500);
  return scene;
}

test('one classic message object is stored for each of its keys', async (t) => {
  const scene = await openClassic(t);
  await runAt(scene, 'topic', 'create', TOPIC, '--once', '1h');
  const client = await scene.connect();
  for (const keys of ['abab', 'cb']) {
    const answers = await Promise.all(
      [...keys].map((key) => classicSend(client, { UNIQ_KEY: 'A', ONCE_KEY: key })),
    );
    deepEqual(
      answers.filter(({ code }) => code !== 0),
      [],
    );
  }
  equal(keysAt(scene), 'a,b,c');
});

test('a classic repeat with system properties equals its first message, before and after a delay', async (t) => {
  const scene = await openClassic(t);
  await runAt(scene, 'topic', 'create', TOPIC, '--once', '1h');
  const client = await scene.connect();
  const kinds: readonly Record<string, string>[] = [
    { DELAY: '1' },
    { TIMER_DELAY_SEC: '1' },
    { TIMER_DELIVER_MS: String(scene.clock.wallMs() + 1_000) },
    { __SHARDINGKEY: 'g', WAIT: 'true' },
    { KEYS: ' a  b a ', TAGS: 't', BUYER_ID: 'x', empty: '' },
    { REPLY_TO_CLIENT: 'c', CORRELATION_ID: '1', TTL: '5' },
  ];
  for (const round of 'ABC') {
    for (const [at, kind] of kinds.entries()) {
      const { code, remark } = await classicSend(client, {
        ...kind,
        UNIQ_KEY: round + at,
        ONCE_KEY: `${at}`,
      });
      equal(code, 0, `${remark}`);
    }
    await scene.clock.advanceSettling(900);
  }
  equal(queuedAt(scene).length, kinds.length);
});

for (const [from, to] of [
  [0, HOUR_MS],
  [HOUR_MS, 0],
] as const) {
  test(`a client's retry is stored once although the period changes from ${from} to ${to} ms`, async (t) => {
    const scene = await openOne(t, from);
    const request = {
      kind: 'send',
      clientId: 'c',
      messages: [outgoing(keyed('k', { messageId: 'm' }))],
    } as const;
    await scene.serve(request, 'sent');
    await scene.set({ onceMs: to });
    await scene.serve(request, 'sent');
    equal(queuedAt(scene).length, 1);
  });
}

test('a purged delayed message keeps its key when the period grows', async (t) => {
  const scene = await openOne(t, 2 * HOUR_MS);
  await scene.send(keyed('k', { delayMs: HOUR_MS }));
  await runAt(scene, 'topic', 'purge', TOPIC, '--yes');
  const { stdout } = await runAt(scene, 'message', 'trace', 'k', '-o', 'json');
  const timesMs = [...stdout.matchAll(/"at":"(.*?)"/g)].map(([, at]) => Date.parse(at!));
  equal(Math.max(...timesMs), scene.clock.wallMs(), 'the trace has the time of the purge');
  await scene.set({ onceMs: 10 * HOUR_MS });
  await scene.pass(3 * HOUR_MS);
  await scene.pass(HOUR_MS);
  equal((await scene.send(keyed('k')))[0]?.duplicate, true);
  doesNotMatch((await runAt(scene, 'message', 'trace', 'k', '-o', 'json')).stdout, /checked/);
  await scene.pass(7 * HOUR_MS);
  equal(scene.replica.state.holds.total(HOLD_KIND.ended), 0);
});

test('dead letters, lite topics and priorities cannot bypass the keys', async (t) => {
  const { send, serve } = await openOne(t);
  await rejects(
    serve(
      { kind: 'groupChange', group: GROUP, mayCreate: true, deadLetterTopic: TOPIC },
      'groupChanged',
    ),
    /fixed/,
  );
  await rejects(send(keyed('k', { liteTopic: 'l' })), /fixed/);
  await rejects(send(keyed('k', { priority: 1 })), /fixed/);
});

test('keys that are sent through every broker group during moves there and back are stored once', async (t) => {
  const { begin, clock, groups, run, send } = await openSeveral(t);
  let count = 0;
  for (const to of 'bcab') {
    await begin(moveTo(`broker-${to}`));
    for (const end = count + 6; count < end; count++) {
      const messages = [count, count >> 1].map((key) =>
        keyed(`${key}`, key % 2 ? { delayMs: 3_500 } : {}),
      );
      await Promise.all(groups.all.flatMap((at) => messages.map((each) => send(at, each))));
      await clock.advanceSettling(50);
    }
    await run();
  }
  await run(9_000);
  equal(groups.all.flatMap(queuedAt).length, count);
});

test('after its owner is declared lost, a topic keeps the keys of the earlier owners', async (t) => {
  const { a, ask, b, c, carryOut, run, send } = await openSeveral(t);
  await carryOut(moveTo('broker-b'));
  await send(a, keyed('b'));
  await carryOut(moveTo('broker-c'));
  c.replica.loseLeadership(null);
  c.broker.close();
  c.isSilent = true;
  await ask({ kind: 'lossDeclare', brokerGroups: ['broker-c'], actor: 'ann' }, a);
  await run(6_000);
  for (const key of 'bnn') await send(b, keyed(key));
  equal(keysAt(a, b), 'n | b');
});

for (const name of ['broker-a', 'broker-b']) {
  test(`${name}, restored from before the topic moved, respects the keys of the other owners`, async (t) => {
    const scene = await openSeveral(t);
    const { c, carryOut, groups, run, send } = scene;
    const kept = backUp(groups.named(name));
    await carryOut(moveTo('broker-c'));
    await send(c, keyed('k'));
    await carryOut(moveTo(name));
    const restored = await restore(t, groups, name, kept, 1);
    await finishAll(scene, [restored]);
    await run();
    for (const key of 'knn') await send(restored, keyed(key));
    equal(groups.all.flatMap(queuedAt).length, 2);
  });
}

test('a classic batch gets the first offset id of each key, and a committed transaction is found', async (t) => {
  const scene = await openClassic(t);
  await runAt(scene, 'topic', 'create', TOPIC, '--once', '1h');
  const client = await scene.connect();
  const header = { a: 'shop', b: TOPIC, e: 0, f: 0, g: 1, i: '' };
  const idsOf = async (keys: string) => {
    const parts = [...keys].map((key) => batchedOf(`${keys}${key}\x02ONCE_KEY\x01${key}`, 'pay'));
    const { fields } = await client.ask(
      REQUEST_CODE.sendBatchMessage,
      { ...header, m: 'true' },
      Buffer.concat(parts),
    );
    return fields.get('msgId')!.split(',');
  };
  const [[a, b], again] = [await idsOf('ab'), await idsOf('bca')];
  deepEqual(again, [b, again[1], a]);
  for (const msgId of ['first', 'second']) {
    const i = `UNIQ_KEY\x01${msgId}\x02PGROUP\x01shop\x02TRAN_MSG\x01true\x02ONCE_KEY\x01t\x02`;
    const { fields } = await client.ask(REQUEST_CODE.sendMessageV2, { ...header, f: 4, i }, 'pay');
    const { code, remark } = await client.ask(REQUEST_CODE.endTransaction, {
      producerGroup: 'shop',
      msgId,
      transactionId: fields.get('transactionId')!,
      commitOrRollback: TRANSACTION.commit,
    });
    equal(code, 0, `${remark}`);
  }
  equal(keysAt(scene), 'a,b,c,t');
});
