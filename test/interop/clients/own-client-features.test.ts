/** What docs/client.md promises beyond plain sends and handlers, against one cluster of real processes. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { after, before, suite, type TestContext, test } from 'node:test';
import * as openTelemetry from '@opentelemetry/api';
import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
import { z } from 'zod';
import { type ConnectOptions, connect, type MessagingError } from '../../../src/bin/library.ts';
import { type Cluster, startCluster } from '../../../src/bin/testing.ts';
import { beginOwning } from '../helpers/deadline.ts';
import { mqRaft } from '../helpers/dev-process.ts';
import { startExample } from '../helpers/example.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const LINE_TIMEOUT_MS = 60_000;
const until = (what: string, isTrue: () => boolean) => waitFor(what, async () => isTrue() || null);
const reasonsOf = (ends: readonly PromiseSettledResult<unknown>[]) =>
  ends.map((end) => (end.status === 'fulfilled' ? 'ok' : end.reason.reason));

let cluster: Cluster;

function open(t: TestContext, options?: ConnectOptions) {
  const mq = connect(cluster.endpoint, options);
  t.after(() => mq.close());
  return mq;
}

/** The bodies that a consumer group gets now, which are acknowledged. */
async function drained(mq: ReturnType<typeof connect>, topic: string, group: string) {
  const messages = await mq.receive({ topic, group, count: 1_000, waitMs: 0 });
  await Promise.all(messages.map((message) => message.ack()));
  return messages.map(({ attempt, body }) => `${body}${attempt > 1 ? ` ${attempt}` : ''}`).sort();
}

async function firstLetter(t: TestContext, group: string) {
  const words = ['dlq', 'list', group, '--namesrv', cluster.nameServers, '-o', 'json'];
  return JSON.parse(
    await waitFor('the letter', async () => (await mqRaft(t, '.', ...words)).stdout || null),
  );
}

suite('the features of the client', { timeout: 280_000 }, () => {
  const endOwning = beginOwning();
  before(async () => {
    cluster = await startCluster();
  });
  after(async () => {
    await cluster.stop();
    endOwning();
  });

  test('the examples of the manual print what they say', async (t) => {
    const blocks = [...readFileSync('docs/client.md', 'utf8').matchAll(/^```js\n(.*?)^```/gms)];
    const code = blocks
      .slice(1)
      .map(([, block]) => `{\n${block}}`)
      .join('\n');
    const imports = new Set(code.match(/^import .*$/gm));
    const head = [
      "import { connect } from 'mq-raft';",
      ...imports,
      "const mq = connect('127.0.0.1:8081');",
    ];
    const text = [...head, code.replaceAll(/^import .*$/gm, '')].join('\n');
    const program = startExample(t, text.replaceAll('127.0.0.1:8081', cluster.endpoint));
    const lines = [...code.matchAll(/\/\/ → (.*)$/gm)].map(([, line]) => line);
    ok(lines.length > 10);
    for (const line of lines)
      await program.written('stdout', new RegExp(`^${line}$`, 'm'), LINE_TIMEOUT_MS);
  });

  test('each send of a shared request has its own outcome and reason', async (t) => {
    const mq = open(t);
    await cluster.createTopic('keyed', { onceMs: 3_600_000 });
    const send = (onceKey: string, body: string) => mq.send({ topic: 'keyed', onceKey, body });
    const first = await send('k', 'first');
    const sends = [
      send('a', 'a'),
      send('k', 'other'),
      send('b', ''),
      send('k', 'first'),
      send('c', 'c'),
      send('c', 'c'),
    ];
    deepEqual(reasonsOf(await Promise.allSettled(sends)), [
      'ok',
      'onceConflict',
      'refused',
      'ok',
      'ok',
      'ok',
    ]);
    const repeat = await sends[3]!;
    deepEqual(
      [repeat.messageId, repeat.isDuplicate, first.isDuplicate],
      [first.messageId, true, false],
    );
    deepEqual(await drained(mq, 'keyed', 'g'), ['a', 'c', 'first']);
  });

  test('message groups share requests, and a failure stops only its own', async (t) => {
    const mq = open(t);
    const send = (messageGroup: string, body: string) =>
      mq.send({ topic: 'groups', messageGroup, body });
    const sends = [
      send('a', 'a1'),
      send('b', 'b1'),
      send('a', ''),
      send('b', 'b2'),
      send('a', 'a3'),
    ];
    deepEqual(reasonsOf(await Promise.allSettled(sends)), [
      'ok',
      'ok',
      'refused',
      'ok',
      'earlierFailed',
    ]);
  });

  test('a batch that fails comes again, but for the messages with a decision of their own', async (t) => {
    const mq = open(t).on('error', () => {});
    await cluster.createGroup('batches', { backoffMs: [10] });
    await Promise.all([...'abcde'].map((body) => mq.send({ topic: 'batched', body })));
    const batches: string[] = [];
    mq.consumeBatches({ topic: 'batched', group: 'batches', batchSize: 5 }, async (messages) => {
      if (batches.push(messages.map(({ body }) => body).join('')) > 1) return;
      await messages[0]?.ack();
      throw new Error('the database is away');
    });
    await until('the retries', () => batches.join('').length === 9);
    deepEqual([batches[0], [...batches.slice(1).join('')].sort().join('')], ['abcde', 'bcde']);
  });

  test('a loop gets several topics, acknowledges by itself, and ends with its signal', async (t) => {
    const mq = open(t);
    await Promise.all(['north', 'south'].map((topic) => mq.send({ topic, body: 'x' })));
    const [stop, topics] = [new AbortController(), [] as string[]];
    for await (const message of mq.messages({
      topic: ['north', 'south'],
      group: 'g',
      signal: stop.signal,
    })) {
      if (message.topic === 'north') await message.ack();
      else await message.comeAgainAfter(3_600_000);
      if (topics.push(message.topic) === 2) stop.abort();
    }
    deepEqual(topics.sort(), ['north', 'south']);
    await rejects(mq.messages({ topic: 'north', group: 'g', sql: 'a >' }).next(), { code: 40_010 });
  });

  test('a consumer waits while its consumer group is paused', async (t) => {
    const mq = open(t);
    const group = async (verb: string) => {
      const { code, stderr } = await mqRaft(
        t,
        '.',
        'group',
        verb,
        'resting',
        '--namesrv',
        cluster.nameServers,
      );
      equal(code, 0, stderr);
    };
    await cluster.createGroup('resting');
    await mq.send({ topic: 'paused', body: 'x' });
    await group('pause');
    const consumer = mq.consume({ topic: 'paused', group: 'resting' }, () => void consumer.stop());
    await Promise.all([consumer.ended, group('resume')]);
  });

  test('a signal ends a poll and a send', async (t) => {
    const [mq, stop] = [open(t), new AbortController()];
    const { signal } = stop;
    const calls = [
      mq.receive({ topic: 'quiet', group: 'g', signal }),
      mq.send({ topic: 'quiet', body: 'x' }, { signal }),
    ];
    stop.abort(new Error('enough'));
    await Promise.all(calls.map((call) => rejects(call, /enough/)));
    await mq.send({ topic: 'quiet', body: 'later' });
    deepEqual(await drained(mq, 'quiet', 'g'), ['later']);
  });

  test('await using finishes sends and handlers, and gives back what no handler has seen', async (t) => {
    const bodies = Array.from({ length: 200 }, (_, at) => `m${at}`);
    {
      await using mq = connect(cluster.endpoint);
      for (const body of bodies) void mq.send({ topic: 'disposed', body });
    }
    const [mq, handled] = [open(t), [] as string[]];
    {
      let onEnough = (): void => {};
      await using _ = mq.consume(
        { topic: 'disposed', group: 'g', concurrency: 1 },
        async ({ body }) => {
          if (handled.push(String(body)) === 50) onEnough();
        },
      );
      await new Promise<void>((resolve) => {
        onEnough = resolve;
      });
    }
    const rest = () =>
      drained(mq, 'disposed', 'g').then((more) => handled.push(...more) >= bodies.length || null);
    await waitFor('the rest', rest);
    deepEqual(handled.sort(), bodies.sort());
    await mq.close();
    await rejects(mq.send({ topic: 'disposed', body: 'x' }), {
      reason: 'closed',
      isInDoubt: false,
    });
  });

  test('a dead letter made on purpose has its cause and its origin', async (t) => {
    const mq = open(t);
    await cluster.createTopic('letters');
    await cluster.createGroup('picky', { deadLetterTopic: 'letters' });
    const { messageId } = await mq.send({ topic: 'odd', body: 'x' });
    mq.consume({ topic: 'odd', group: 'picky' }, (message) =>
      message.deadLetter('no such account'),
    );
    const { error, attempts } = await firstLetter(t, 'picky');
    deepEqual([error, attempts], ['no such account', 1]);
    const [letter] = await mq.receive({ topic: 'letters', group: 'clerks' });
    deepEqual(letter?.deadLetterOf, { topic: 'odd', id: messageId });
  });

  test('a body that fails its schema reaches no handler, and ends as a dead letter', async (t) => {
    const errors: MessagingError[] = [];
    const mq = open(t).on('error', (error) => errors.push(error));
    await cluster.createGroup('typed', { attempts: 2, backoffMs: [10] });
    const schema = z.object({ cents: z.number().refine(async (cents) => cents > 0) });
    const topic = { name: 'typed', schema };
    await mq.send({ topic: 'typed', body: '{"cents":"five"}' });
    // The checks are asynchronous, and the order holds all the same.
    const sends = [1, 2, -1, 3].map((cents) =>
      mq.send({ topic, messageGroup: 'a', body: { cents } }),
    );
    deepEqual(reasonsOf(await Promise.allSettled(sends)), [
      'ok',
      'ok',
      'invalidBody',
      'earlierFailed',
    ]);
    const got: number[] = [];
    mq.consume({ topic, group: 'typed' }, ({ value }) => got.push(value.cents));
    match((await firstLetter(t, 'typed')).error, /does not fit topic typed: cents: /);
    await until('the valid ones', () => got.length === 2);
    deepEqual(
      [got, errors.map(({ reason }) => reason)],
      [
        [1, 2],
        ['invalidBody', 'invalidBody'],
      ],
    );
  });

  test('a recalled message does not come, and a delivered one cannot be recalled', async (t) => {
    const mq = open(t);
    const send = (body: string, ms: number) =>
      mq.send({ topic: 'timers', body, deliverAt: new Date(Date.now() + ms) });
    await mq.recall(await send('recalled', 3_600_000));
    const words = ['topic', 'describe', 'timers', '--namesrv', cluster.nameServers, '-o', 'json'];
    equal(Number(JSON.parse((await mqRaft(t, '.', ...words)).stdout).delayedCount ?? 0), 0);
    const due = await waitFor('a held message', async () => {
      const receipt = await send('due', 500);
      return receipt.recallHandle === null ? null : receipt;
    });
    await waitFor('its delivery', async () => {
      return (
        (await mq.receive({ topic: 'timers', group: 'g' })).find(
          ({ id }) => id === due.messageId,
        ) ?? null
      );
    });
    await rejects(mq.recall(due), { reason: 'expired' });
  });

  test('a consumer of lite topics gets those that it has, in order', async (t) => {
    const [mq, got] = [open(t), [] as string[]];
    const send = (liteTopic: string, body: string) => mq.send({ topic: 'rooms', liteTopic, body });
    const consumer = mq.consume(
      { topic: 'rooms', group: 'g', liteTopics: ['a', 'b'] },
      ({ body }) => got.push(String(body)),
    );
    await consumer.subscribe('c');
    await consumer.unsubscribe('b');
    await Promise.all([
      send('b', 'b1'),
      send('d', 'd1'),
      mq.send({ topic: 'rooms', body: 'plain' }),
    ]);
    await Promise.all([send('a', 'a1'), send('a', 'a2'), send('c', 'c1')]);
    await until('three messages', () => got.length === 3);
    deepEqual([got.filter((body) => body !== 'c1'), got.includes('c1')], [['a1', 'a2'], true]);
  });

  test('a handler runs in the trace of its send', async (t) => {
    const provider = new NodeTracerProvider();
    provider.register();
    t.after(() => provider.shutdown());
    const [mq, traceIds] = [open(t, { openTelemetry }), [] as unknown[]];
    mq.consume({ topic: 'traced', group: 'g' }, () =>
      traceIds.push(openTelemetry.trace.getActiveSpan()?.spanContext().traceId),
    );
    const sent = await provider.getTracer('test').startActiveSpan('checkout', async (span) => {
      await mq.send({ topic: 'traced', body: 'x' });
      return span.spanContext().traceId;
    });
    await until('the handler', () => traceIds.length > 0);
    deepEqual(traceIds, [sent]);
  });

  test('events tell that the node goes and comes back, and a send that never left is not in doubt', async (t) => {
    const [mq, hasty] = [open(t, { timeoutMs: 60_000 }), open(t, { timeoutMs: 300 })];
    const first = Promise.all([once(mq, 'connected'), once(mq, 'leader')]);
    await mq.send({ topic: 'events', body: 'before' });
    deepEqual(await first, [[cluster.endpoint], ['broker-a', cluster.endpoint]]);
    await cluster.kill('n1');
    const [lost, sending] = [once(mq, 'disconnected'), mq.send({ topic: 'events', body: 'after' })];
    equal((await lost)[0], cluster.endpoint);
    await rejects(hasty.send({ topic: 'events', body: 'never' }), {
      reason: 'unavailable',
      isInDoubt: false,
    });
    await Promise.all([once(mq, 'connected'), cluster.restart('n1'), sending]);
    deepEqual(await drained(mq, 'events', 'g'), ['after', 'before']);
  });

  test('a misspelled option of the cluster is refused', async () => {
    await rejects(cluster.createGroup('g', { maxAttempts: 2 } as object), /write 'attempts'/);
  });
});
