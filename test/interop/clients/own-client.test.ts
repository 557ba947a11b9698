/** The client of this package, as an application uses it, against real processes. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { connect } from '../../../src/bin/library.ts';
import { type Cluster, startCluster } from '../../../src/bin/testing.ts';
import { extent } from '../../extent.ts';
import { beginOwning } from '../helpers/deadline.ts';
import { mqRaft } from '../helpers/dev-process.ts';
import { runExample } from '../helpers/example.ts';
import { waitFor } from '../helpers/test-cluster.ts';

function first(mq: ReturnType<typeof connect>, about: { topic: string; group: string }) {
  return waitFor(
    'a message',
    async () => (await mq.receive({ ...about, waitMs: 1_000 }))[0] ?? null,
  );
}

suite('the client of this package', { timeout: 280_000 }, () => {
  let cluster: Cluster;
  const endOwning = beginOwning();
  before(async () => {
    cluster = await startCluster({ nodes: 3 });
  });
  after(async () => {
    await cluster.stop();
    endOwning();
  });

  test('the program of the documentation', async () => {
    const text = readFileSync('docs/examples/node/own-client.mjs', 'utf8');
    ok(readFileSync('docs/client.md', 'utf8').includes(text), 'the page shows it');
    const lines = ['A-1 paid', 'A-3 shipped', 'A-2 open'];
    await runExample(text.replace('127.0.0.1:8081', cluster.endpoint), lines);
  });

  test('delayed messages are listed and recalled by key', async (t) => {
    const mq = connect(cluster.endpoint);
    t.after(() => mq.close());
    const [topic, deliverAt] = ['timers', new Date(Date.now() + 3_600_000)];
    for (const key of ['a', 'b', 'a']) await mq.send({ topic, body: 'x', keys: [key], deliverAt });
    await rejects(mq.recallByKey({ topic, key: '' }), TypeError);
    equal((await mq.recallByKey({ topic, key: 'a' })).length, 2);
    const left = await mq.delayed({ topic, from: deliverAt });
    deepEqual(
      left.map((each) => [each.keys, each.deliverAt]),
      [[['b'], deliverAt]],
    );
    await mq.recall(left[0]!);
    deepEqual(await mq.recallByKey({ topic, key: 'b' }), []);
  });

  test('the leader dies: every send succeeds, each message is consumed, none is stored twice', async (t) => {
    const mq = connect(cluster.nodes.map(({ endpoint }) => endpoint).join(';'));
    t.after(() => mq.close());
    const got: string[] = [];
    const consumer = mq.consume({ topic: 'killed', group: 'g' }, async ({ body }) => {
      got.push(body.toString());
    });
    const leader = await cluster.leader();
    const sent: string[] = [];
    const count = extent(60, 300);
    for (let i = 0; i < count; i++) {
      if (i === count / 3 && leader !== null) void cluster.kill(leader);
      await mq.send({ topic: 'killed', body: String(i) });
      sent.push(String(i));
    }
    await waitFor('all messages', async () => (new Set(got).size === count ? true : null));
    await consumer.stop();
    const again = connect(cluster.nodes.map(({ endpoint }) => endpoint).join(';'));
    t.after(() => again.close());
    const stored: string[] = [];
    for (;;) {
      const some = await again.receive({ topic: 'killed', group: 'reader', waitMs: 500 });
      if (some.length === 0) break;
      for (const message of some) {
        stored.push(message.body.toString());
        await message.ack();
      }
    }
    deepEqual(stored.sort(), sent.sort());
    if (leader !== null) await cluster.restart(leader);
  });

  test('a message whose handler fails comes again; filters and refusals', async (t) => {
    const mq = connect(cluster.endpoint);
    t.after(() => mq.close());
    await mq.send({ topic: 'retried', tag: 'a', body: 'one', properties: { amount: '7' } });
    await mq.send({ topic: 'retried', tag: 'b', body: 'two', properties: { amount: '3' } });
    const about = { topic: 'retried', group: 'sql', sql: 'amount > 5' };
    const [first, ...none] = await mq.receive(about);
    deepEqual(
      [first?.body.toString(), first?.tag, first?.attempt, none.length],
      ['one', 'a', 1, 0],
    );
    await first?.comeAgainAfter(0);
    const [second] = await mq.receive(about);
    equal(second?.attempt, 2);
    await second?.ack();
    await rejects(mq.receive({ ...about, sql: 'amount >' }), {
      name: 'MessagingError',
      code: 40_010,
    });
    const refused = mq.consume({ ...about, sql: 'amount >' }, async () => {});
    await rejects(refused.ended, { code: 40_010 });
    await rejects(mq.send({ topic: 'no blanks', body: 'x' }), { code: 40_002 });
  });

  test('somebody else decides a transaction whose producer is gone', async (t) => {
    const lost = connect(cluster.endpoint);
    t.after(() => lost.close());
    void lost.transaction({ topic: 'pay', keys: ['T-1'], body: 'x' }, () => new Promise(() => {}));
    const successor = connect(cluster.endpoint);
    t.after(() => successor.close());
    successor.answerTransactions(['pay'], async ({ keys }) =>
      keys[0] === 'T-1' ? 'commit' : 'later',
    );
    const [message] = await waitFor('the message', async () => {
      const some = await successor.receive({ topic: 'pay', group: 'cash', waitMs: 1_000 });
      return some.length === 0 ? null : some;
    });
    deepEqual(message?.keys, ['T-1']);
    await message?.ack();
  });

  test('given one address, it goes on when that node dies', async (t) => {
    const { endpoint, name } = cluster.nodes[0]!;
    const mq = connect(endpoint);
    t.after(() => mq.close());
    await mq.send({ topic: 'before', body: 'x' });
    await cluster.kill(name);
    t.after(() => cluster.restart(name));
    await mq.send({ topic: 'after', body: 'y' });
    equal((await first(mq, { topic: 'after', group: 'g' })).body.toString(), 'y');
  });

  test('a handler that asks for its message again is not overruled by its return', async (t) => {
    const mq = connect(cluster.endpoint);
    t.after(() => mq.close());
    await mq.send({ topic: 'again', body: 'x' });
    const attempts: number[] = [];
    mq.consume({ topic: 'again', group: 'g' }, async (message) => {
      if (attempts.push(message.attempt) === 1) void message.comeAgainAfter(100);
    });
    await waitFor('the second attempt', async () => attempts.length === 2 || null);
    deepEqual(attempts, [1, 2]);
  });

  test('a transaction whose work throws is decided by the check', async (t) => {
    const mq = connect(cluster.endpoint);
    t.after(() => mq.close());
    const work = () => Promise.reject(new Error('no answer to COMMIT'));
    await rejects(mq.transaction({ topic: 'unsure', body: 'x' }, work), /COMMIT/);
    mq.answerTransactions(['unsure'], async () => 'commit');
    equal((await first(mq, { topic: 'unsure', group: 'g' })).body.toString(), 'x');
  });

  test("failures follow the consumer group's policy, and the dead letter has the error", async (t) => {
    const mq = connect(cluster.endpoint);
    t.after(() => mq.close());
    const run = async (...args: string[]) => {
      const end = await mqRaft(t, '.', ...args, '--namesrv', cluster.nameServers, '-o', 'json');
      equal(end.code, 0, end.stderr);
      return end.stdout;
    };
    // The client's own delays for as many attempts would take an hour.
    await run('group', 'create', 'strict', '--attempts', '12', '--backoff', '10ms..20ms');
    await mq.send({ topic: 'poison', body: 'x' });
    const warnings = t.mock.method(process, 'emitWarning', () => {});
    mq.consume({ topic: 'poison', group: 'strict' }, () =>
      Promise.reject(new RangeError('no\nrate')),
    );
    await waitFor('the last attempt', async () => warnings.mock.callCount() === 12 || null);
    const text = await waitFor(
      'the letter',
      async () => (await run('dlq', 'list', 'strict')) || null,
    );
    const { attempts, error, reason } = JSON.parse(text);
    deepEqual([attempts, reason], [12, 'failed']);
    match(error, /^RangeError: no.+rate$/);
  });

  test('sends of a message group keep the order of the calls, and none follows a failed one', async (t) => {
    const mq = connect(cluster.endpoint);
    t.after(() => mq.close());
    const warnings = t.mock.method(process, 'emitWarning');
    const sent = Array.from({ length: 40 }, (_, at) => String(at));
    const send = (body: string) => mq.send({ topic: 'ledger', messageGroup: 'a', body });
    const others = sent.map((body) => mq.send({ topic: 'beside', body }));
    // The broker refuses an empty body.
    const ends = await Promise.allSettled([...sent, '', 'overtaker'].map(send));
    await Promise.all(others);
    deepEqual(ends.map(({ status }) => status).slice(-3), ['fulfilled', 'rejected', 'rejected']);
    await send('last');
    const got: string[] = [];
    mq.consume({ topic: 'ledger', group: 'g' }, async ({ body }) => void got.push(body.toString()));
    await waitFor('the last message', async () => got.includes('last') || null);
    deepEqual([got, warnings.mock.callCount()], [[...sent, 'last'], 0]);
  });

  test('an address that is none is refused at once', () => {
    for (const wrong of ['', 'localhost']) {
      let thrown: unknown;
      try {
        connect(wrong);
      } catch (error) {
        thrown = error;
      }
      ok(thrown instanceof RangeError);
    }
  });
});
