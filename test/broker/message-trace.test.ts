import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { MIB } from '../../src/base/sizes.ts';
import { QueueOffset } from '../../src/base/units.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { deliverOld } from './old-records.ts';

const NAMES = { group: GROUP, topic: TOPIC };

async function open(t: TestContext, options: Parameters<typeof openBroker>[0] = {}) {
  const fixture = await openBroker(options);
  t.after(() => fixture.broker.close());
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  return fixture;
}

interface PrintedTrace {
  readonly events: readonly { event: string; client: string; isApproximate: boolean }[];
  readonly stoppedAt: string | null;
}

async function traced(fixture: Fixture, ...args: readonly string[]) {
  const { exit, stdout, stderr } = await runAt(fixture, 'message', 'trace', ...args, '-o', 'json');
  equal(exit, 0, stderr);
  const trace: PrintedTrace = JSON.parse(stdout);
  return { ...trace, story: trace.events.map(({ event }) => event).join(' ') };
}

test('a trace lists exactly what consumers did with the message, with their times', async (t) => {
  const aStep = fc.record({
    act: fc.constantFrom('send', 'ack', 'defer', 'drop', 'wait'),
    group: fc.constantFrom('g1', 'g2'),
    clientId: fc.constantFrom('c1', 'c2'),
  });
  const property = fc.asyncProperty(
    fc.array(aStep, { minLength: 8, maxLength: 16 }),
    async (steps) => {
      const { clock, receive, send, serve } = await open(t);
      const want = new Map<string, string[]>();
      for (const [at, { act, group, clientId }] of steps.entries()) {
        await clock.advanceSettling(act === 'wait' ? 31_000 : 7);
        if (act === 'send' || at === 0) {
          await send({ messageId: `m${at}` });
          want.set(`m${at}`, []);
        }
        for (const { attempt, handle, messageId } of await receive({
          group,
          clientId,
          batchSize: 2,
        })) {
          const note = (event: string) =>
            want.get(messageId)?.push(`${event} ${group} ${clientId} ${clock.wallMs()}`);
          note(attempt === 1 ? 'delivered' : 'retried');
          await clock.advanceSettling(0);
          const names = { group, topic: TOPIC };
          if (act === 'ack') {
            await serve({ kind: 'ack', ...names, handles: [handle] }, 'acked');
            note('acknowledged');
          } else if (act === 'defer') {
            await serve(
              { kind: 'changeInvisible', ...names, handle, invisibleMs: 10_000 },
              'invisibleChanged',
            );
            note('deferred');
          }
        }
      }
      for (const [messageId, lines] of want) {
        const { events } = await serve(
          { kind: 'messageTrace', topic: TOPIC, messageId },
          'messageTraced',
        );
        deepEqual(
          events.slice(2).map((each) => `${each.event} ${each.group} ${each.client} ${each.atMs}`),
          lines,
        );
      }
    },
  );
  await fc.assert(property, { numRuns: 25 });
});

test('a dead letter shows no acknowledgement, and its replay continues the trace', async (t) => {
  const fixture = await open(t);
  const { ack, clock, receive, send, serve } = fixture;
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 2 }, 'groupPut');
  await send({ keys: ['A-1'] });
  for (let i = 0; i < 3; i++) {
    await receive({ clientId: 'pay\x1b[2J' });
    await clock.advanceSettling(31_000);
  }
  const replay = {
    group: GROUP,
    offsets: [QueueOffset(0)],
    copyTo: null,
    isRepeated: false,
    runId: 'r',
  };
  await serve({ kind: 'deadLetterReplay', ...replay }, 'deadLettersReplayed');
  await ack((await receive())[0]!.handle);
  equal(
    (await traced(fixture, 'A-1')).story,
    'sent stored delivered retried dead replayed delivered acknowledged',
  );
  match(
    (await runAt(fixture, 'message', 'trace', 'A-1')).stdout,
    /retried +billing +attempt 2 to pay\\x1b/,
  );
});

test('a trace says why a message never arrived', async (t) => {
  const fixture = await open(t);
  const { receive, send, serve } = fixture;
  const [delayed] = await send({ messageId: 'delayed', delayMs: 60_000 });
  await serve({ kind: 'recall', topic: TOPIC, handle: delayed!.recallHandle! }, 'recalled');
  const [half] = await send({ messageId: 'half', isTransactional: true });
  await serve(
    {
      kind: 'transactionEnd',
      topic: TOPIC,
      transactionId: half!.recallHandle!,
      decision: 'rollback',
    },
    'transactionEnded',
  );
  await send({ messageId: 'tagged', tag: 'other' });
  await send({ messageGroup: 'k', tag: 'paid' });
  await receive({ filter: { tags: ['paid'] } });
  await send({ messageId: 'second', messageGroup: 'k', tag: 'paid' });
  await send({});
  await receive();
  equal((await traced(fixture, 'delayed')).story, 'sent held recalled');
  equal((await traced(fixture, 'half')).story, 'sent held rolledBack');
  equal((await traced(fixture, 'tagged')).story, 'sent stored filtered');
  equal((await traced(fixture, 'second')).story, 'sent stored blocked');
  await send({ messageId: 'unread' });
  await runAt(fixture, 'topic', 'purge', TOPIC, '--yes');
  await send({});
  await receive();
  equal((await traced(fixture, 'unread')).story, 'sent stored purged');
});

test('a group that pulls is traced by its offsets and its retries', async (t) => {
  const fixture = await open(t);
  const { clock, send, serve } = fixture;
  const [receipt] = await send({ messageId: 'a' }, {});
  const back = { copy: null, reconsumeTimes: 0, delayLevel: 1, isGivenUp: false };
  await serve(
    { kind: 'sendBack', group: GROUP, physicalOffset: receipt!.physicalOffset, ...back },
    'sentBack',
  );
  for (const offset of [1, 2, 0]) {
    await serve(
      { kind: 'offsetPut', ...NAMES, queueId: 0, queueOffset: QueueOffset(offset) },
      'offsetKept',
    );
  }
  await clock.advanceSettling(2_000);
  equal((await traced(fixture, 'a')).story, 'sent stored sentBack passed rewound stored passed');
});

test('a long log is read in pages, and a trace that stops early says where to read on', async (t) => {
  const fixture = await open(t);
  const { ack, clock, receive, send } = fixture;
  await send({ messageId: 'a' });
  const [delivery] = await receive();
  for (let i = 0; i < 13; i++) {
    clock.advance(100);
    await send({ topic: 'bulk', body: new Uint8Array(3 * MIB) });
  }
  await ack(delivery!.handle);
  const whole = await traced(fixture, 'a');
  deepEqual(
    [whole.story, whole.events.at(-1)?.client, whole.stoppedAt],
    ['sent stored delivered acknowledged', 'c1', null],
  );
  const { story, stoppedAt } = await traced(fixture, 'a', '--scan', '1MiB');
  equal(story, 'sent stored delivered');
  ok(stoppedAt !== null);
  equal(
    (await traced(fixture, 'a', '--scan', '1MiB', '--from', stoppedAt)).story,
    'sent stored acknowledged',
  );
});

test('an acknowledgement from feature level 1 has an approximate time', async (t) => {
  const fixture = await open(t, { featureLevel: 1 });
  await fixture.send({ messageId: 'a' });
  await (await deliverOld(fixture, 1))[0]!.acknowledge();
  await fixture.replica.raiseLevel();
  const { events } = await traced(fixture, 'a');
  deepEqual(
    events.map(({ isApproximate }) => isApproximate),
    [false, false, false, true],
  );
});

test('find tells ids from keys, and searches by time', async (t) => {
  const fixture = await open(t);
  const times: string[] = [];
  for (const [messageId, key] of [
    ['x', 'k'],
    ['y', 'x'],
    ['z', 'k'],
  ] as const) {
    fixture.clock.advance(1_000);
    times.push(new Date(fixture.clock.wallMs()).toISOString());
    await fixture.send({ messageId, keys: [key] });
  }
  const cases: readonly (readonly [string, string | number])[] = [
    ['x', 'yx'],
    ['--id x', 'x'],
    ['--key x', 'y'],
    [`k --time ${times[1]}`, 'z'],
    [`k --time ..${times[1]}`, 'x'],
    [`--topic ${TOPIC} --time ${times[0]}..${times[1]}`, 'yx'],
    ['--time 1h', 2],
    ['x --key k', 2],
    ['x --time 1h..2h', 2],
    ['x --time 5', 2],
  ];
  for (const [args, want] of cases) {
    const { exit, stdout } = await runAt(fixture, 'message', 'find', ...args.split(' '));
    const ids = [...stdout.matchAll(/ id (\w)/g)].map(([, id]) => id).join('');
    equal(exit === 0 ? ids : exit, want, args);
  }
});
