/** The client of this package, as an application uses it, against real processes. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { connect } from '../../../src/bin/library.ts';
import { type Cluster, startCluster } from '../../../src/bin/testing.ts';
import { extent } from '../../extent.ts';
import { beginOwning } from '../helpers/deadline.ts';
import { runExample } from '../helpers/example.ts';
import { waitFor } from '../helpers/test-cluster.ts';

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
