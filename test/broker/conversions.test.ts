/** Pull consumers keep their order and their place while a spread topic becomes fixed, or its broker group retires. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { PullRequest } from '../../src/broker/common/broker-api.ts';
import { PULL_LIMITS, READERS } from '../../src/broker/common/limits/pull.ts';
import { CLI_EXIT } from '../../src/cli/invocation/exit-codes.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { GROUP, ids, TOPIC } from './broker-fixture.ts';
import { runAt, terminalAt } from './broker-terminal.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { finished } from './moved-scene.ts';

const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 } as const;
const CONVERSION = moveTo('broker-a', { makesFixed: true });

/** broker-a has the most messages, so it becomes the home. */
async function openSpread(t: TestContext, queueCount = 1) {
  const scene = await aCluster(t);
  const { a, ask, b, create, run } = scene;
  await create(queueCount, false);
  await a.send({ messageId: 'A0' }, { messageId: 'A1' }, { messageId: 'A2' });
  await b.send({ messageId: 'B0' }, { messageId: 'B1' });
  const pull = async (at: BrokerGroup, offset: number, more: Partial<PullRequest> = {}) => {
    const limits = { filter: { tags: [] }, countMax: 32, waitMs: 1_000, brokerName: at.groupId };
    const asked = { ...QUEUE, ...limits, queueOffset: QueueOffset(offset), ...more };
    const { records } = await ask({ kind: 'pull', ...asked }, at);
    return decodeMessageRecords(records).map(messageIdOf);
  };
  const save = async (at: BrokerGroup, offset: number, group = GROUP) => {
    await ask({ kind: 'offsetPut', ...QUEUE, group, queueOffset: QueueOffset(offset) }, at);
    await run(1_000);
  };
  return { ...scene, pull, save };
}

test('the home gives a consumer group nothing until it has finished the other broker groups', async (t) => {
  const { a, b, carryOut, pull, save, send } = await openSpread(t);
  for (const group of [GROUP, 'slow']) for (const at of [a, b]) await pull(at, 0, { group });
  await save(a, 3);
  match((await carryOut(CONVERSION)) ?? '', /billing to finish 2 messages of payments in broker-b/);
  await send(b, { messageId: 'B2' });
  deepEqual(await pull(a, 3), []);
  await save(b, 2);
  deepEqual(await pull(a, 3), ['B2']);
  deepEqual(await pull(a, 3, { group: 'slow' }), []);
});

test('a new broadcasting member gets nothing from the home until it has read each queue of the others', async (t) => {
  const { a, b, carryOut, clock, pull, run, send } = await openSpread(t, 2);
  // Sends take the queues in turn.
  await a.send({ messageId: 'A3' });
  await b.send({ messageId: 'B2' });
  await pull(b, 0, { group: 'slow' });
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax + READERS.clockSkewMs);
  match((await carryOut(CONVERSION)) ?? '', /slow to finish 3 messages/);
  await send(b, { messageId: 'B3' });
  deepEqual(await pull(a, 3, { group: 'slow' }), []);
  const read = (at: BrokerGroup, offset: number, queueId = 0) =>
    pull(at, offset, { broadcaster: 'c1', isFirst: true, queueId });
  deepEqual(await read(a, 3), [], 'broker-b does not know the member');
  await run(2_000);
  deepEqual(await read(a, 3), [], 'broker-b has only been told of it');
  deepEqual([await read(b, 0), await read(b, 2)], [['B0', 'B1'], []]);
  deepEqual(await read(a, 3), [], 'it has not begun the second queue');
  deepEqual([await read(b, 0, 1), await read(b, 1, 1)], [['B2'], []]);
  deepEqual(await read(a, 3), ['B3']);
});

test('what a broadcasting member has pulled of a deleted topic does not end the wait for it', async (t) => {
  const { a, ask, b, carryOut, clock, create, pull, run } = await openSpread(t);
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  const member = { broadcaster: 'c1', isFirst: true };
  await pull(b, 2, member);
  await ask({ kind: 'topicDelete', topic: TOPIC });
  await create(1, false);
  await pull(a, 0, member);
  await run(READERS.clockSkewMs);
  await a.send({ messageId: 'A0' }, { messageId: 'A1' });
  await b.send({ messageId: 'B0' });
  match((await carryOut(CONVERSION)) ?? '', /broadcasting consumer.* in broker-b/);
});

test('an orderly POP consumer waits too, and a cancel ends the wait', async (t) => {
  const { a, ask, cancel, carryOut, groups, run } = await openSpread(t);
  const pop = async (group: string, isInQueueOrder: boolean) =>
    ids(await a.receive({ group, isInQueueOrder }));
  await ask({ kind: 'subscribe', group: GROUP, topics: [TOPIC] });
  await carryOut(CONVERSION);
  deepEqual([await pop(GROUP, true), await pop('other', false)], [[], ['A0', 'A1', 'A2']]);
  await cancel(CONVERSION);
  await run();
  equal(groups.named('broker-a').replica.state.layout(TOPIC)?.placement.home, '');
  deepEqual(await pop(GROUP, true), ['A0']);
});

for (const command of [
  ['topic', 'move', TOPIC],
  ['cluster', 'rebalance'],
]) {
  test(`${command.join(' ')} --cancel warns before it ends a conversion, and asks on a terminal`, async (t) => {
    const { a, ask, carryOut, groups, progress } = await openSpread(t);
    await ask({ kind: 'subscribe', group: GROUP, topics: [TOPIC] });
    const cancel = async (typed: string[] | null, ...flags: readonly string[]) => {
      await carryOut(CONVERSION);
      const terminal = terminalAt(a);
      terminal.answers = typed;
      const exit = await finished(groups, terminal.run(...command, '--cancel', ...flags));
      match(terminal.stderr.text, new RegExp(`stops ${TOPIC} from becoming fixed`));
      return [exit, (await progress(CONVERSION)).isDone];
    };
    deepEqual(await cancel(['no']), [CLI_EXIT.declined, false]);
    deepEqual(await cancel(['cancel']), [CLI_EXIT.ok, true]);
    deepEqual(await cancel(['no'], '--yes'), [CLI_EXIT.ok, true]);
    deepEqual(await cancel(null), [CLI_EXIT.ok, true], 'without a terminal');
  });
}

test('cancelling a retirement warns only while it makes a topic fixed', async (t) => {
  const { a, ask, carryOut, groups } = await openSpread(t);
  const cancel = () => finished(groups, runAt(a, 'cluster', 'retire', 'broker-b', '--cancel'));
  const stdout = 'nothing to do: it is not under way\n';
  deepEqual(await cancel(), { exit: CLI_EXIT.ok, stdout, stderr: '' });
  await ask({ kind: 'subscribe', group: GROUP, topics: [TOPIC] });
  await carryOut(retire('broker-b'));
  equal((await cancel()).stderr, '');
  await ask({ kind: 'queueLock', ...QUEUE, queueIds: [0], clientId: 'c1', isLocked: true });
  await carryOut(retire('broker-b'));
  match((await cancel()).stderr, new RegExp(`stops ${TOPIC} from becoming fixed`));
});

test('a move or a retirement makes a topic fixed once a consumer has locked a queue', async (t) => {
  const { ask, b, plan, pull } = await openSpread(t);
  const fixings = async () => {
    const plans = [await plan(moveTo('broker-c')), await plan(retire('broker-b'))];
    return plans.map(({ moves }) => moves[0]?.becomesFixed);
  };
  await pull(b, 0);
  deepEqual(await fixings(), [false, false]);
  for (const isLocked of [true, false])
    await ask({ kind: 'queueLock', ...QUEUE, queueIds: [0], clientId: 'c1', isLocked });
  deepEqual(await fixings(), [true, true]);
});

test('a conversion waits until programs have stopped pulling the former queues with gRPC', async (t) => {
  const { b, carryOut, clock, placement, pull, run, save } = await openSpread(t);
  await pull(b, 0);
  await save(b, 2);
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  await pull(b, 2, { brokerName: undefined });
  match(
    (await carryOut({ ...CONVERSION, acceptsSkips: [GROUP] })) ?? '',
    /^the programs of billing to stop calling PullMessage for payments in broker-b: stop them/,
  );
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  await run();
  equal(placement()?.fixedCount, 1);
});

test('the plan of a conversion warns of a gRPC program that may only be pausing', async (t) => {
  const { a, b, clock, plan, pull, save } = await openSpread(t);
  await pull(a, 1, { brokerName: undefined, group: 'at-home' });
  await pull(b, 0);
  await save(b, 2);
  equal((await plan(CONVERSION)).warnings, undefined);
  await pull(b, 2, { brokerName: undefined });
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  equal((await plan(moveTo('broker-c'))).warnings, undefined);
  const { stdout } = await runAt(
    a,
    'topic',
    'move',
    TOPIC,
    '--to',
    'broker-a',
    '--fixed',
    '--dry-run',
  );
  match(stdout, /warning: programs of billing have read payments with PullMessage.* can skip/);
  await a.call({ kind: 'queueLock', ...QUEUE, queueIds: [0], clientId: 'c1', isLocked: true });
  deepEqual((await plan(retire('broker-b'))).warnings, (await plan(CONVERSION)).warnings);
});

test('a conversion is refused until the operator has confirmed for each such group', async (t) => {
  const { a, b, clock, placement, pull, run, save } = await openSpread(t);
  for (const group of [GROUP, 'ledger']) {
    await pull(b, 0, { group });
    await save(b, 2, group);
    await pull(b, 2, { brokerName: undefined, group });
  }
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  const command = `topic move ${TOPIC} --to broker-a --fixed --yes --no-wait`.split(' ');
  for (const [accepted, named] of [
    [[], /programs of billing .* programs of ledger/s],
    [['--accept-skips', GROUP], /^(?!.*billing).*programs of ledger/s],
  ] as const) {
    const { exit, stderr } = await runAt(a, ...command, ...accepted);
    equal(exit, 4, stderr);
    match(stderr, named);
  }
  await run();
  deepEqual(placement()?.closed ?? [], []);
  equal((await runAt(a, ...command, '--accept-skips', 'ledger')).exit, 0);
  await run();
  equal(placement()?.fixedCount, 1);
});

test('a conversion waits for the confirmation of a group that begins to pull meanwhile', async (t) => {
  const { b, carryOut, clock, pull, save } = await openSpread(t);
  await pull(b, 0);
  match((await carryOut(CONVERSION)) ?? '', /billing to finish 2 messages/);
  await pull(b, 1, { brokerName: undefined });
  await save(b, 2);
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  match((await carryOut(CONVERSION)) ?? '', /programs of billing .*--accept-skips billing$/);
  equal(await carryOut({ ...CONVERSION, acceptsSkips: [GROUP] }), null);
});

for (const brokerName of ['', 'broker-b']) {
  test(`the home of a fixed topic ${brokerName ? 'does not wait' : 'waits'} for a client that sends "${brokerName}" as broker name`, async (t) => {
    const { b, carryOut, clock, create, plan, progress, pull, run, save } = await openSpread(t);
    await create(1, false, 'ledger');
    await carryOut(moveTo('broker-b', { topic: 'ledger' }));
    equal(await carryOut(moveTo('broker-b', { topic: 'ledger', makesFixed: true })), null);
    await pull(b, 0);
    await save(b, 2);
    await pull(b, 2, { brokerName });
    await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
    const { warnings = [] } = await plan(retire('broker-b'));
    match(
      warnings.join(),
      brokerName ? /^$/ : /^consumers of billing .* its consumer group skip messages/,
    );
    await pull(b, 2, { brokerName });
    if (brokerName !== '') return equal(await carryOut(retire('broker-b')), null);
    await rejects(carryOut(retire('broker-b')), /consumers of billing .*--accept-skips billing/);
    const waits = await carryOut({ ...retire('broker-b'), acceptsSkips: [GROUP] });
    match(
      waits ?? '',
      /^the consumers of billing, whose client does not send the broker name, to stop/,
    );
    await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
    await run();
    equal((await progress(retire('broker-b'))).isDone, true);
  });
}

test('a handle from before the second broker group works there, and fits none of its deliveries', async (t) => {
  const { groups, a, b, clock } = await openGroups(t);
  await groups.createSpread(1);
  await a.send({ messageId: 'A0' }, { messageId: 'A1' });
  await b.send({ messageId: 'B0' }, { messageId: 'B1' });
  const [first, second] = await a.receive({ invisibleMs: 10_000 });
  await b.receive({ invisibleMs: 10_000 });
  const own = { group: GROUP, topic: TOPIC };
  deepEqual((await b.call({ kind: 'ack', ...own, handles: [first!.handle] })).outcomes, ['ok']);
  await b.call({ kind: 'changeInvisible', ...own, handle: second!.handle, invisibleMs: 60_000 });
  await clock.advanceSettling(20_000);
  deepEqual([ids(await a.receive()), ids(await b.receive())], [[], ['B0', 'B1']]);
});
