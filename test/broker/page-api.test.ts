/** What the page asks its broker and changes through it, over HTTP and without a browser. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { deflateSync } from 'node:zlib';
import { MIB } from '../../src/base/sizes.ts';
import { TOKEN_HEADER } from '../../src/broker/front/http/api/callers.ts';
import { GROUP, openBroker, TOPIC, timeOut } from './broker-fixture.ts';
import { openMovedQueue } from './moved-queue-scene.ts';
import { openPage, posted, TOKEN } from './page-fixture.ts';

test('lists come with their counts, and messages as the text that they are', async (t) => {
  const { ask, broker } = await openPage(t);
  await broker.send({ messageId: 'M1', keys: ['<b>1</b>'], body: Buffer.from('<script>') });
  await broker.send({ messageId: 'M2', body: Uint8Array.of(0, 255) });
  const topics = await ask('topics', {});
  deepEqual(
    topics.rows.map(({ messageCount, topic }) => [topic, messageCount]),
    [[TOPIC, 2]],
  );
  equal((await ask('topics', { find: 'nothing' })).count, 0);
  const { messages } = await ask('find', { id: '<b>1</b>' });
  deepEqual(
    messages.map(({ message }) => message.body),
    [{ text: '<script>', hex: null, sizeBytes: 8, isCut: false }],
  );
  const [row] = (await ask('rows', { topic: TOPIC })).rows;
  deepEqual(row?.body, { text: null, hex: '00ff', sizeBytes: 2, isCut: false });
  equal((await ask('session', {})).token, TOKEN);
});

test('offsets are reset to the places that the plan has named', async (t) => {
  const { ask, broker, change } = await openPage(t);
  await broker.send({}, {});
  await broker.ack(...(await broker.receive()).map(({ handle }) => handle));
  const wish = { group: GROUP, topic: TOPIC, to: 'earliest' } as const;
  const { queues } = await change('planReset', wish);
  const lag = async () =>
    (await ask('group', { name: GROUP })).group.queues.reduce((sum, queue) => sum + queue.lag, 0);
  equal(await lag(), 0);
  await change('reset', { ...wish, queues });
  equal(await lag(), 2);
});

test('a reset is refused if its queue has moved since the plan', async (t) => {
  const { a, b, moveTo } = await openMovedQueue(t);
  const { change, raw } = await openPage(t, undefined, a);
  await a.receive();
  const wish = { group: GROUP, topic: TOPIC, to: 'earliest' } as const;
  const order = { ...wish, ...(await change('planReset', wish)) };
  await moveTo(b);
  match((await raw('reset', posted(order))).answer.error, /is moving/);
});

test('dead letters are shown and replayed, once for each run', async (t) => {
  const { ask, broker, change } = await openPage(t);
  await broker.send({ messageId: 'M1' });
  const [{ handle, messageId } = { handle: '', messageId: '' }] = await broker.receive();
  const letter = { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId } as const;
  await broker.serve(letter, 'deadLettered');
  const { brokerGroup, letters } = await ask('letters', { group: GROUP });
  deepEqual(
    letters.map((each) => each.messageId),
    ['M1'],
  );
  const offsets = letters.map(({ letterOffset }) => letterOffset);
  const order = { group: GROUP, brokerGroup, offsets, runId: 'run-1' };
  deepEqual(await change('replay', order), { outcomes: ['replayed'] });
  deepEqual(await change('replay', { ...order, runId: 'run-2' }), { outcomes: ['before'] });
});

test('the dead letters of all broker groups are paged together, each once', async (t) => {
  const other = await openBroker();
  const { ask, broker } = await openPage(t, other);
  for (const [name, group] of Object.entries({ g1: broker, g2: other })) {
    for (let at = 0; at < 40; at++) {
      await group.send({ messageId: `${name}-${at}` });
      const [{ handle, messageId } = { handle: '', messageId: '' }] = await group.receive();
      const letter = { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId } as const;
      await group.serve(letter, 'deadLettered');
      await group.clock.advanceSettling(10);
    }
  }
  const first = await ask('letters', { group: GROUP });
  const second = await ask('letters', { group: GROUP, before: String(first.before) });
  deepEqual([first.letters.length, second.letters.length, second.before], [50, 30, null]);
  deepEqual(first.silent, [{ group: 'g3', why: 'No node answers.' }]);
  const all = [...first.letters, ...second.letters];
  equal(new Set(all.map(({ messageId }) => messageId)).size, 80);
  for (const each of all) equal(each.messageId, `${each.brokerGroup}-${each.letterOffset}`);
  equal((await ask('letters', { group: GROUP, brokerGroup: 'g2' })).letters.length, 40);
});

test('the account, the losses and the outlook are of all broker groups that answer', async (t) => {
  const other = await openBroker({ groupId: 'g2' });
  const { ask, broker, raw } = await openPage(t, other);
  for (const each of [broker, other]) {
    await each.send({});
    await each.receive();
    const reset = { group: GROUP, topic: TOPIC, queueId: null, dryRun: false };
    await each.serve({ kind: 'resetOffset', ...reset, to: { kind: 'latest' } }, 'offsetReset');
  }
  const account = await ask('account', { topic: TOPIC, day: 'today' });
  deepEqual([account.balanced, account.groups[0]?.counts.skipped], [true, 2]);
  const losses = await ask('losses', { topic: TOPIC, group: GROUP });
  equal(losses.losses.length, 2);
  for (const { silent } of [account, losses, await ask('outlook', {})])
    deepEqual(silent, [{ group: 'g3', why: 'No node answers.' }]);
  for (const path of [
    'account',
    `account?topic=${TOPIC}&day=soon`,
    `losses?topic=${TOPIC}&group=a+b`,
  ])
    equal((await raw(path)).status, 400, path);
});

test('a transaction gets the decision of the operator', async (t) => {
  const { ask, broker, change } = await openPage(t);
  await broker.send({ messageId: 'M1', isTransactional: true });
  const [open] = (await ask('waiting', {})).transactions;
  const transactionId = open?.transactionId ?? '';
  await change('decide', { topic: TOPIC, transactionId, decision: 'commit' });
  equal((await ask('waiting', {})).openCount, 0);
  equal((await broker.receive()).length, 1);
});

test('what is no question or no change gets a sentence that says why', async (t) => {
  const { raw } = await openPage(t);
  const cases: readonly (readonly [string, RequestInit | undefined, number, RegExp])[] = [
    ['nothing', undefined, 404, /Unknown query nothing/],
    ['nothing', posted({}), 404, /Unknown change nothing/],
    [`rows?topic=${TOPIC}&fromMs=soon`, undefined, 400, /"soon" is not an integer/],
    ['topic?name=absent', undefined, 404, /absent/],
    ['replay', posted('{'), 400, /JSON object/],
    ['replay', posted('"x"'.padEnd(70_000)), 400, /too long/],
    ['signIn', posted('"x"'.padEnd(70_000)), 400, /too long/],
    ['replay', posted({ group: GROUP, offsets: [-1] }), 400, /offsets/],
    ['operate', posted({ change: { kind: 'recover' } }), 400, /change/],
    ['decide', posted({}, { [TOKEN_HEADER]: 'of-an-earlier-start' }), 403, /Reload it/],
    ['decide', posted({}, { origin: 'http://shop.example' }), 403, /Cross-origin/],
    ['topics', { headers: { 'sec-fetch-site': 'cross-site' } }, 403, /Cross-origin/],
  ];
  for (const [path, init, status, error] of cases) {
    const told = await raw(path, init);
    equal(told.status, status, `${path}: ${told.answer.error}`);
    match(told.answer.error, error);
  }
});

test('large dead letters are all shown, and compressed ones expanded', async (t) => {
  const { ask, broker } = await openPage(t);
  const plain = Buffer.alloc(MIB, 'x');
  for (let count = 0; count < 5; count++) {
    await broker.send({ body: plain }, { body: deflateSync(plain), bodyEncoding: 'gzip' });
  }
  const limit = { kind: 'groupChange', group: GROUP, mayCreate: true, maxAttempts: 1 } as const;
  await broker.serve(limit, 'groupChanged');
  while ((await broker.receive({ isClassic: true })).length > 0);
  await timeOut(broker, 30_000);
  const { letters } = await ask('letters', { group: GROUP });
  deepEqual(
    letters.map(({ body }) => [body.sizeBytes, body.text?.[0]]),
    new Array(10).fill([MIB, 'x']),
  );
});
