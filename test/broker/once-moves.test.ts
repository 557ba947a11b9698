/** A topic with a period among several broker groups. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { TOPIC } from './broker-fixture.ts';
import { diskOf, reconcile } from './lost-site.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { keyed, keysAt, OTHER } from './once-scene.ts';
import { backUp, finishAll, rejoin, restore } from './restore-scene.ts';

const PERIOD_MS = 60_000;
const CHANGE = {
  kind: 'topicChange',
  topic: TOPIC,
  mayCreate: true,
  messageTypes: [],
  onceMs: PERIOD_MS,
} as const;

async function open(t: TestContext) {
  const scene = await aCluster(t);
  await scene.ask({ ...CHANGE, queueCount: 2 });
  await scene.run(500);
  equal(scene.owners(), 'aa');
  return scene;
}

test('a period needs one owner, and no move splits the topic', async (t) => {
  const { ask, carryOut, create, plan } = await aCluster(t);
  await create(2, false);
  await rejects(ask(CHANGE), /topic move payments --fixed --to broker-a/);
  await carryOut(moveTo('broker-a', { makesFixed: true }));
  await ask(CHANGE);
  for (const wish of [moveTo('broker-b,broker-c'), moveTo('broker-b', { queueIds: [0] })])
    await rejects(plan(wish), /all its queues go to one broker group/);
  match(String((await plan(moveTo('broker-b'))).warnings), /refused while broker-a is down/);
});

test('the owner asks every earlier one for the period, and refuses while one is silent', async (t) => {
  const { a, b, c, carryOut, run, send } = await open(t);
  const [first] = await send(b, keyed('a'));
  await carryOut(moveTo('broker-b'));
  await send(c, keyed('b'));
  await carryOut(moveTo('broker-c'));
  const [again] = await send(b, keyed('a'));
  deepEqual(again, { ...first, duplicate: true, isOfKey: true });
  await rejects(send(a, keyed('b', OTHER)), /ONCE_CONFLICT/);
  b.isSilent = true;
  await rejects(send(c, keyed('c')), /broker-b owned this topic earlier/);
  await run(PERIOD_MS);
  await send(c, keyed('c'));
  equal(keysAt(a, b, c), 'a | b | c');
});

test('held messages keep their keys and receipts while they pass to the next owner', async (t) => {
  const { a, ask, b, carryOut, run, send } = await open(t);
  const [delayed] = await send(b, keyed('d', { delayMs: 6_000 }));
  const [half] = await send(b, keyed('t', { isTransactional: true }));
  await carryOut(moveTo('broker-b'));
  await rejects(send(b, keyed('t')), /ONCE_UNDECIDED/);
  await ask({
    kind: 'transactionEnd',
    topic: TOPIC,
    transactionId: half!.recallHandle!,
    decision: 'commit',
  });
  for (let count = 0; count < 3; count++, await run()) {
    equal((await send(b, keyed('d')))[0]?.recallHandle, delayed?.recallHandle);
    equal((await send(b, keyed('t')))[0]?.recallHandle, half?.recallHandle);
  }
  equal(keysAt(a, b), ' | t,d');
});

test('a retirement moves the topic whole, and waits until its keys have left the period', async (t) => {
  const { b, carryOut, consume, owners, progress, run, send } = await open(t);
  await carryOut(moveTo('broker-b'));
  await send(b, keyed('a'));
  await consume(b);
  match(
    (await carryOut(retire('broker-b'))) ?? '',
    /the keys of payments to leave its idempotency window/,
  );
  match(owners(), /^(aa|cc)$/);
  await run(PERIOD_MS + 10_000);
  equal((await progress(retire('broker-b'))).isDone, true);
});

test('site reconcile stores only the lost keys that nobody has sent again, at the present owner', async (t) => {
  const scene = await open(t);
  const { a, b, carryOut, groups, send } = scene;
  const kept = backUp(a);
  for (const key of 'abc') await send(a, keyed(key, { messageId: key }));
  const disk = diskOf(a);
  const survivor = await restore(t, groups, 'broker-a', kept, 1);
  await finishAll(scene, [survivor]);
  await send(b, keyed('a'));
  await carryOut(moveTo('broker-b'));
  await send(b, keyed('b', OTHER));
  deepEqual((await reconcile(survivor, [disk], '--resend')).states, [
    'a present',
    'b refused',
    'c resent',
  ]);
  await send(b, keyed('c'));
  equal(keysAt(survivor, b), 'a | b,c');
});

test('an earlier owner that has forgotten passing a held message on makes no second copy', async (t) => {
  const scene = await open(t);
  const { a, b, carryOut, groups, run, send } = scene;
  await send(a, keyed('d', { delayMs: 5_000 }));
  await carryOut(moveTo('broker-b'));
  const kept = backUp(a);
  await run(5_000);
  await finishAll(scene, [await restore(t, groups, 'broker-a', kept, 1)]);
  await run(5_000);
  equal(keysAt(groups.named('broker-a'), b), ' | d');
});

for (const last of ['broker-a', 'broker-c']) {
  test(`held messages that a failover brings back are not queued again in ${last}, their third owner`, async (t) => {
    const scene = await open(t);
    const { a, ask, b, c, carryOut, groups, run, send } = scene;
    await send(a, keyed('d', { delayMs: 5_000 }));
    await send(a, keyed('late', { delayMs: 25_000 }));
    const [half] = await send(a, keyed('t', { isTransactional: true }));
    const transactionId = half!.recallHandle!;
    const commit = () =>
      ask(
        { kind: 'transactionEnd', topic: TOPIC, transactionId, decision: 'commit' },
        groups.named('broker-a'),
      );
    const kept = backUp(a);
    await carryOut(moveTo('broker-b'));
    await commit();
    await run(5_000);
    await carryOut(moveTo(last));
    const survivor = await restore(t, groups, 'broker-a', kept, 1);
    await finishAll(scene, [survivor]);
    await commit();
    await run(20_000);
    await send(b, keyed('late'));
    equal(keysAt(survivor, b, c), last === 'broker-a' ? 'late | t,d | ' : ' | t,d | late');
  });
}

test('an owner that passes on a message which it has had before still reports the first one', async (t) => {
  const { a, b, c, carryOut, groups, run, send } = await open(t);
  await send(a, keyed('d', { delayMs: 5_000 }));
  await carryOut(moveTo('broker-b'));
  b.isSilent = true;
  await run(5_000);
  const kept = backUp(a);
  b.isSilent = false;
  await run(5_000);
  await carryOut(moveTo('broker-c'));
  await rejoin(groups, await restore(t, groups, 'broker-a', kept));
  await run(5_000);
  equal(keysAt(b, c), 'd | ');
});
