/** Members that poll with different filters: each leaves what another one wants, and gets its own messages meanwhile. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { MEMBER_FILTERS } from '../../src/broker/common/limits/consume.ts';
import { recordedFilters } from '../../src/store/state/features/consumers/member-filters.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';

type Who = Partial<ReceiveRequest>;

const PAID: Who = { clientId: 'a', filter: { tags: ['paid'] } };
const BOTH: Who = { clientId: 'b', filter: { tags: ['paid', 'refunded'] } };
const tagged = (messageId: string) => ({ messageId, tag: messageId.split('-')[0]! });

async function open(...members: readonly Who[]) {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (const who of members) await fixture.receive(who);
  const consume = async (who: Who) => {
    const messages = await fixture.receive(who);
    if (messages.length > 0) await fixture.ack(...messages.map(({ handle }) => handle));
    return ids(messages);
  };
  return { ...fixture, consume };
}

async function lagOf({ serve }: Fixture): Promise<number> {
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  return group.queues.reduce((sum, { lag }) => sum + lag, 0);
}

const filtersIn = ({ replica: { state } }: Fixture) =>
  recordedFilters(state.tables, GROUP, state.topicNumber(TOPIC)).map(({ filter }) => filter);

const PAIRS: Readonly<Record<string, readonly [Who, Who]>> = {
  tags: [PAID, BOTH],
  SQL: [
    { clientId: 'a', filter: { sql: "TAGS = 'paid'" } },
    { clientId: 'b', filter: { sql: "TAGS <> 'other'" } },
  ],
  'classic POP': [
    { ...PAID, isClassic: true },
    { ...BOTH, isClassic: true },
  ],
};

for (const [name, [one, other]] of Object.entries(PAIRS)) {
  test(`${name}: a member gets its messages past those of a busy one, which gets them later`, async () => {
    const scene = await open(one, other);
    await scene.send(...['refunded-0', 'paid-0', 'other-0', 'refunded-1', 'paid-1'].map(tagged));
    deepEqual(await scene.consume(one), ['paid-0', 'paid-1']);
    equal(await lagOf(scene), 2);
    const left = await scene.receive(other);
    deepEqual(
      left.map(({ attempt, messageId }) => `${messageId} ${attempt}`),
      ['refunded-0 1', 'refunded-1 1'],
    );
    equal(scene.broker.counters.redelivered, 0);
  });
}

test('a message group waits for the other member, and other message groups go on', async () => {
  const scene = await open(PAID, BOTH);
  const of = (messageGroup: string, id: string) => ({ ...tagged(id), messageGroup });
  await scene.send(of('x', 'refunded-0'), of('x', 'paid-0'));
  await scene.send(of('y', 'paid-1'));
  deepEqual(await scene.consume(PAID), ['paid-1']);
  deepEqual(await scene.consume(PAID), []);
  deepEqual(await scene.consume(BOTH), ['refunded-0']);
  deepEqual(await scene.consume(PAID), ['paid-0']);
});

test('a member that reads a queue in order waits for the other member', async () => {
  const [one, other] = [PAID, BOTH].map((who) => ({ ...who, isInQueueOrder: true }));
  const scene = await open(one!, other!);
  await scene.send(tagged('refunded-0'), tagged('paid-0'));
  deepEqual(await scene.consume(one!), []);
  deepEqual(await scene.consume(other!), ['refunded-0']);
  deepEqual(await scene.consume(one!), ['paid-0']);
});

test('a tag with the hash of another is left for the member that wants it', async () => {
  const [one, other] = ['Aa', 'BB'].map((tag) => ({ clientId: tag, filter: { tags: [tag] } }));
  const scene = await open(one!, other!);
  await scene.send(tagged('BB-0'));
  deepEqual([await scene.consume(one!), await scene.consume(other!)], [[], ['BB-0']]);
});

test('when the other member has gone, its messages are filtered out and make no dead letter', async () => {
  const scene = await open(PAID, BOTH);
  await scene.send(tagged('refunded-0'));
  await scene.send({ ...tagged('refunded-1'), messageGroup: 'x' });
  await scene.consume(PAID);
  equal(await lagOf(scene), 2);
  await scene.serve({ kind: 'clientGone', clientId: 'b' }, 'noted');
  // It may only have lost its connection.
  await scene.consume(PAID);
  equal(await lagOf(scene), 2);
  await scene.clock.advanceSettling(MEMBER_FILTERS.presumedMs);
  deepEqual(await scene.consume(PAID), []);
  deepEqual([await lagOf(scene), scene.broker.counters.deadLettered], [0, 0]);
  deepEqual(filtersIn(scene), [PAID.filter]);
});

test('a filter that is changed by stopping all members and starting all applies at once', async () => {
  const scene = await open(BOTH);
  await scene.serve({ kind: 'clientGone', clientId: 'b' }, 'noted');
  await scene.send(tagged('refunded-0'), tagged('paid-0'));
  deepEqual([await scene.consume(PAID), await lagOf(scene)], [['paid-0'], 0]);
});

test('a member that changes its own filter leaves nothing for its former one', async () => {
  const scene = await open(BOTH);
  await scene.send(tagged('refunded-0'), tagged('paid-0'));
  deepEqual(await scene.consume({ ...PAID, clientId: 'b' }), ['paid-0']);
  equal(await lagOf(scene), 0);
});

for (const [name, busy] of Object.entries({ wider: BOTH, absent: { clientId: 'b' } })) {
  test(`a new leader skips nothing for a member whose filter is ${name}, and that has yet to poll it`, async () => {
    const scene = await open(busy);
    await scene.clock.advanceSettling(1_000);
    scene.replica.loseLeadership(null);
    scene.replica.lead();
    await scene.send(tagged('refunded-0'), tagged('paid-0'));
    await scene.clock.advanceSettling(MEMBER_FILTERS.presumedMs - 1_000);
    deepEqual(await scene.consume(PAID), ['paid-0']);
    deepEqual(await scene.consume(busy), ['refunded-0']);
  });
}

test('heartbeats keep the filter of a busy member alive under a new leader', async () => {
  const scene = await open(PAID, BOTH);
  scene.replica.loseLeadership(null);
  scene.replica.lead();
  await scene.send(tagged('refunded-0'));
  for (let count = 0; count < 30; count++) {
    await scene.serve({ kind: 'clientSeen', clientId: 'b' }, 'noted');
    await scene.consume(PAID);
    await scene.clock.advanceSettling(10_000);
  }
  deepEqual(await scene.consume(BOTH), ['refunded-0']);
});

test('only so many messages are left for another member, and then the queue waits for it', async () => {
  const scene = await open(PAID, BOTH);
  const count = MEMBER_FILTERS.leftMax + 1;
  for (let at = 0; at < count; at++) await scene.send(tagged(`refunded-${at}`));
  await scene.send(tagged('paid-0'));
  deepEqual(await scene.consume(PAID), []);
  equal((await scene.consume(BOTH)).length, 16);
  deepEqual(await scene.consume(PAID), ['paid-0']);
  equal(await lagOf(scene), count - 16);
});

test('the filters of a stopped group stay in the log, and go with the group', async () => {
  const scene = await open(PAID);
  await scene.clock.advanceSettling(3_600_000);
  deepEqual(filtersIn(scene), [PAID.filter]);
  await scene.serve(
    { kind: 'groupDelete', group: GROUP, withOffsets: false, withTopics: false },
    'groupDeleted',
  );
  deepEqual(filtersIn(scene), [{ tags: [] }]);
});

test('the lag of a stopped group that wants 3 of 303 messages is shown as an upper bound', async () => {
  const scene = await open(PAID, { group: 'audit' });
  for (let at = 0; at < 303; at++) await scene.send(tagged(at < 3 ? `paid-${at}` : `other-${at}`));
  const shown = async (...args: readonly string[]) => (await runAt(scene, 'group', ...args)).stdout;
  match(await shown('describe', GROUP), /up to 303 messages to consume.*payments .* <=303 /s);
  match(await shown('describe', 'audit'), /audit, 303 messages to consume/);
  match(await shown('list'), /audit +\d+ +303 .*billing +\d+ +<=303 /s);
});
