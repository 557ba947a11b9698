/** The page's message table: filters, paging, the live tail, and what a search says about its coverage. */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { MIB } from '../../src/base/sizes.ts';
import { SEARCH_LIMITS } from '../../src/broker/common/limits/queries.ts';
import type { SearchQuery, SearchStep } from '../../src/page/api-messages.ts';
import { coverageOf, fillPage, PAGE_ROWS, tail } from '../../src/page/search-pages.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { failOver, keptCountOf, openMainSite } from './lost-site.ts';
import { openMovedQueue } from './moved-queue-scene.ts';
import { openPage } from './page-fixture.ts';

const idsOf = ({ rows }: SearchStep) => rows.map(({ messageId }) => messageId);
const names = (count: number, prefix = 'M') =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const withIds = (ids: readonly string[]) => ids.map((messageId) => ({ messageId }));

async function openSearch(t: TestContext, other?: Fixture, own?: Fixture) {
  const page = await openPage(t, other, own);
  const step = (query: Partial<SearchQuery> = {}) => page.ask('rows', { topic: TOPIC, ...query });
  const steps = async (query: Partial<SearchQuery>) => {
    const all: SearchStep[] = [];
    while (all.at(-1)?.reachedMs !== null)
      all.push(await step({ ...query, cursor: all.at(-1)?.next ?? '' }));
    return all;
  };
  return { ...page, step, steps };
}

test('pages have each message of all broker groups once, by time, in both directions', async (t) => {
  const other = await openBroker();
  const { broker, step, steps } = await openSearch(t, other);
  for (const [at, messageId] of names(30).entries()) {
    await (at % 5 < 2 ? other : broker).send({ messageId, keys: ['all'] });
    await Promise.all([broker, other].map(({ clock }) => clock.advanceSettling(10)));
  }
  for (const key of ['', 'all']) {
    const pages = await steps({ key, count: '7' });
    deepEqual(pages.flatMap(idsOf), names(30).reverse());
    deepEqual((await steps({ key, count: '7', towards: 'newer' })).flatMap(idsOf), names(30));
    const back = await step({ key, count: '7', towards: 'newer', cursor: pages[2]?.start ?? '' });
    deepEqual(back.rows.toReversed(), pages[1]?.rows);
  }
});

test('a message must pass every filter', async (t) => {
  const { broker, raw, step } = await openSearch(t);
  for (const [at, messageId] of names(6).entries()) {
    const contents = { tag: `t${at % 3}`, keys: [`k${at % 2}`], body: Buffer.from(`body-${at}`) };
    await broker.send({ messageId, ...contents, userProperties: { amount: String(at * 100) } });
    await broker.clock.advanceSettling(10);
  }
  await broker.send({ keys: ['k0'], isTransactional: true });
  const { rows } = await step({ towards: 'newer' });
  const range = {
    fromMs: String(rows[1]?.storeTimestampMs),
    toMs: String(rows[3]?.storeTimestampMs),
  };
  for (const [query, expected] of [
    [{ tag: 't0 || t2' }, 'M5 M3 M2 M0'],
    [{ key: 'k0', tag: '*' }, 'M4 M2 M0'],
    [{ key: 'M1' }, ''],
    [{ sql: "amount > 200 AND TAGS <> 't1'" }, 'M5 M3'],
    [{ text: 'body-4' }, 'M4'],
    [range, 'M3 M2 M1'],
    [{ ...range, key: 'k1' }, 'M3 M1'],
    [{ ...range, key: 'k1', tag: 't0', sql: 'amount > 0', text: '300' }, 'M3'],
  ] as const) {
    equal(idsOf(await step(query)).join(' '), expected, JSON.stringify(query));
  }
  equal((await step({ key: 'k0' })).readCount, 3);
  for (const odd of ['sql=amount+>', 'cursor=g1:-1', 'cursor=x', 'toMs=soon'])
    equal((await raw(`rows?topic=${TOPIC}&${odd}`)).status, 400, odd);
});

test('a key that is too frequent for the index is found in the queues', async (t) => {
  const { broker, step } = await openSearch(t);
  await broker.send({ keys: ['other'] }, { messageId: 'first', keys: ['k'] });
  for (let count = 0; count < SEARCH_LIMITS.keyPlacesMax; count += 100)
    await broker.send(...new Array(100).fill({ keys: ['k'] }));
  deepEqual(idsOf(await step({ key: 'k', towards: 'newer', count: '1' })), ['first']);
});

test('a step is bounded, and a page says how much it covers', async (t) => {
  const other = await openBroker();
  const { broker, step } = await openSearch(t, other);
  await other.send({ messageId: 'oldest', keys: ['a-needle'] });
  await broker.clock.advanceSettling(1_000);
  await broker.send({ messageId: 'packed', body: gzipSync('a needle'), bodyEncoding: 'gzip' });
  const large = { body: gzipSync(Buffer.alloc(3 * MIB, 'x')), bodyEncoding: 'gzip' } as const;
  await broker.send(...new Array(15).fill(large));
  const query = { topic: TOPIC, text: 'needle' };
  const seen = [];
  for await (const page of fillPage(step, query))
    seen.push([idsOf(page), page.readCount, coverageOf(query, page)]);
  deepEqual(seen, [
    [[], 11, 'part'],
    [['packed', 'oldest'], 17, 'silent'],
  ]);
});

test('the live tail shows the newest matches, also after a burst', async (t) => {
  const { broker, step } = await openSearch(t);
  await broker.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 4 }, 'topicPut');
  const pages = tail(step, { topic: TOPIC }, async () => undefined);
  const sent: string[] = [];
  for (const count of [0, 2, 0, 49, 120, 1]) {
    const ids = names(count, `${sent.length}-`);
    if (count > 0) await broker.send(...withIds(ids));
    sent.push(...ids);
    deepEqual(idsOf((await pages.next()).value), sent.slice(-PAGE_ROWS).reverse());
  }
});

test('a row opens its own message, and no other after a purge or in another topic', async (t) => {
  const { ask, broker, raw, step } = await openSearch(t);
  await broker.serve({ kind: 'topicPut', topic: 'other', queueCount: 1 }, 'topicPut');
  for (const text of ['one', 'two'])
    await broker.send({ messageId: 'same', keys: ['k'], body: Buffer.from(text) });
  await broker.send({ topic: 'other' });
  await broker.receive();
  const at = (await step()).rows[1]?.at ?? '';
  const { groups, message } = await ask('row', { topic: TOPIC, at });
  deepEqual([message.body.text, groups[0]?.group], ['one', GROUP]);
  equal((await ask('message', { topic: TOPIC, at }))['body'], 'one');
  ok((await raw(`row?topic=other&at=${at}`)).status >= 400);
  const { plans } = await broker.serve(
    { kind: 'topicPurgePlan', topic: TOPIC },
    'topicPurgePlanned',
  );
  for (const { beforeOffset } of plans)
    await broker.serve(
      { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: true },
      'topicPurged',
    );
  await broker.send({ messageId: 'later', keys: ['k'] });
  match((await raw(`row?topic=${TOPIC}&at=${at}`)).answer.error, /no longer/);
  for (const key of ['', 'k']) deepEqual(idsOf(await step({ key })), ['later']);
});

test('a queue that moved away and back is searched in all its spans', async (t) => {
  const { a, b, moveTo, store } = await openMovedQueue(t);
  const { steps } = await openSearch(t, b, a);
  for (const [at, next] of [b, a, null].entries()) {
    await store(`M${at}`);
    await a.clock.advanceSettling(10);
    if (next !== null) await moveTo(next);
  }
  const rows = (await steps({ count: '1' })).flatMap((page) => page.rows);
  deepEqual(
    rows.map((row) => `${row.messageId}@${row.queueOffset}`),
    ['M2@2', 'M1@1', 'M0@0'],
  );
});

test('a look-up by key says when it has stopped early', async (t) => {
  const { ask, broker } = await openSearch(t);
  await broker.send(...new Array(30).fill({ keys: ['many'] }), { keys: ['one'] });
  for (let count = 0; count < 3; count++)
    await broker.send({ keys: ['large'], body: Buffer.alloc(3 * MIB) });
  for (const id of ['many', 'large', 'one'])
    equal((await ask('find', { id })).mayHaveMore, id !== 'one', id);
});

test("a topic's search includes its lite topics", async (t) => {
  const { broker, step } = await openSearch(t);
  await broker.send({ messageId: 'plain', keys: ['k'] });
  await broker.send({ messageId: 'lite', keys: ['k'], liteTopic: 'chat' });
  for (const key of ['', 'k']) deepEqual(idsOf(await step({ key })), ['lite', 'plain']);
});

test('a cursor from the part that a failover lost skips nothing, and its row opens no other message', async (t) => {
  const main = await openMainSite();
  await main.send({ messageId: 'kept', keys: ['k'] });
  const keptCount = keptCountOf(main);
  await main.send({}, {}, {});
  const { rows, start: cursor } = await (await openSearch(t, undefined, main)).step();
  const { broker, raw, step } = await openSearch(t, undefined, await failOver(main, keptCount));
  await broker.send({ messageId: 'new', keys: ['k'] });
  for (const key of ['', 'k']) {
    deepEqual(idsOf(await step({ key, cursor, towards: 'newer' })), ['new']);
    deepEqual(idsOf(await step({ key, cursor })), ['kept']);
  }
  match((await raw(`row?topic=${TOPIC}&at=${rows[2]?.at}`)).answer.error, /no longer/);
});
