/** Delayed messages are listed and recalled without the producer's handle, and a repeat does not revive them. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { CLI_EXIT } from '../../src/cli/invocation/exit-codes.ts';
import type { DelayedListRequest } from '../../src/protocol/requests/delayed.ts';
import { openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { HOUR_MS, openScene } from './keeping-scene.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { keyed, keysAt, OTHER, queuedAt } from './once-scene.ts';

function listOf(key: string, more: Partial<DelayedListRequest> = {}): DelayedListRequest {
  const request = { topic: TOPIC, key, fromMs: 0, countMax: 10, isPassed: false };
  return { kind: 'delayedList', ...request, ...more };
}

async function open(t: TestContext) {
  const scene = await openScene(t, { retention: { ageMsMax: HOUR_MS / 10, sizeBytesMax: null } });
  return {
    ...scene,
    recall: (key: string, ...flags: readonly string[]) =>
      runAt(scene, 'message', 'recall', TOPIC, '--key', key, ...flags),
    listed: async (key: string, more: Partial<DelayedListRequest> = {}) => {
      const { hasMore, messages } = await scene.serve(listOf(key, more), 'delayedList');
      return [...messages.map(({ messageId }) => messageId), ...(hasMore ? ['...'] : [])].join();
    },
  };
}

test('a key or an id recalls every delayed message that has it, and no other', async (t) => {
  const scene = await open(t);
  const { clock, listed, recall, send } = scene;
  await send({ messageId: 'late', keys: ['order-7'], delayMs: 3 * HOUR_MS });
  await send({ messageId: 'soon', keys: ['x', 'order-7'], delayMs: HOUR_MS });
  await send({ messageId: 'other', keys: ['order-70'], delayMs: 2 * HOUR_MS });
  await send({ messageId: 'plain', keys: ['order-7'] });
  await send({ messageId: 'half', keys: ['order-7'], isTransactional: true });
  equal(await listed(''), 'soon,other,late');
  equal(await listed('', { countMax: 1, fromMs: clock.wallMs() + 1.5 * HOUR_MS }), 'other,...');
  // Retention carries them forward.
  await scene.pass(HOUR_MS / 2);
  equal(await listed('order-7'), 'soon,late');
  equal(await listed('other'), 'other');
  match((await recall('order-7', '--dry-run')).stdout, /would recall message soon.*late/s);
  match((await recall('order-7')).stdout, /^message soon .* is recalled.*\nmessage late /);
  equal((await recall('order-7')).exit, CLI_EXIT.notFound);
  equal((await recall('')).exit, CLI_EXIT.usage);
  await scene.pass(4 * HOUR_MS);
  deepEqual(await scene.consumeAll(), ['other']);
  await rejects(scene.serve(listOf('', { topic: '%RETRY%billing' }), 'delayedList'), /retries/);
});

test('a repeat does not revive a recalled message, and another time or other contents are new', async (t) => {
  const scene = await open(t);
  const { clock, listed, recall, send } = scene;
  await scene.set({ queueCount: 1, onceMs: 5 * HOUR_MS });
  const deliverAtMs = clock.wallMs() + HOUR_MS;
  const [first] = await send(keyed('a', { deliverAtMs }));
  const isRepeat = async () => {
    const [again] = await send(keyed('a', { deliverAtMs }));
    deepEqual([again?.duplicate, again?.messageId], [true, first?.messageId]);
  };
  for (const other of [{ deliverAtMs: deliverAtMs + 1 }, { deliverAtMs, ...OTHER }]) {
    equal((await recall('a')).exit, CLI_EXIT.ok);
    await isRepeat();
    equal(await listed('a'), '');
    await send(keyed('a', { messageId: 'new', ...other }));
    equal(await listed('a'), 'new');
  }
  await recall('a');
  // Beyond the time for which other outcomes are known, and beyond the delivery time.
  for (const ms of [HOUR_MS / 2, HOUR_MS]) {
    await scene.pass(ms);
    await isRepeat();
  }
  deepEqual(queuedAt(scene), []);
  await scene.pass(4 * HOUR_MS);
  equal((await send(keyed('a', { deliverAtMs })))[0]?.duplicate, false);
});

test('all broker groups are asked, and a silent one is named', async (t) => {
  const { a, ask, b, c, create, send } = await aCluster(t);
  await create(1, false);
  for (const at of [a, b, c])
    await send(at, { messageId: at.groupId, keys: ['k'], delayMs: HOUR_MS });
  c.isSilent = true;
  const part = await ask(listOf('k'));
  deepEqual([part.messages.length, part.silent.map(({ group }) => group)], [2, ['broker-c']]);
  c.isSilent = false;
  for (const { messageId, recallHandle: handle } of (await ask(listOf('k'))).messages)
    equal((await ask({ kind: 'recall', topic: TOPIC, handle }, a)).messageId, messageId);
  deepEqual(await ask(listOf('')), { ...part, messages: [], silent: [] });
  await rejects(ask(listOf('k', { topic: 'absent' })), { code: 'topicNotFound' });
});

test('the next owner of a topic does not revive what was recalled at an earlier one', async (t) => {
  const { a, ask, b, carryOut, clock, run, send } = await aCluster(t);
  const change = { topic: TOPIC, mayCreate: true, messageTypes: [], onceMs: 60_000, queueCount: 2 };
  await ask({ kind: 'topicChange', ...change });
  await run(500);
  const deliverAtMs = clock.wallMs() + 10_000;
  for (const key of ['gone', 'moved']) await send(b, keyed(key, { deliverAtMs }));
  await carryOut(moveTo('broker-b'));
  for (const key of ['gone', 'moved']) {
    const [found] = (await ask(listOf(key))).messages;
    await ask({ kind: 'recall', topic: TOPIC, handle: found!.recallHandle });
  }
  await send(b, keyed('gone', { deliverAtMs }));
  await send(b, keyed('moved', { deliverAtMs: deliverAtMs + 1 }));
  await run(10_000);
  equal(keysAt(a, b), ' | moved');
});

test('level 6 refuses the list', async (t) => {
  const { broker, serve } = await openBroker({ featureLevel: 6 });
  t.after(() => broker.close());
  await rejects(serve(listOf('a'), 'delayedList'), /feature level/);
});
