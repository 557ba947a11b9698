import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { chargedTo } from '../../src/broker/front/quota-gate.ts';
import { MetricsText } from '../../src/node/monitoring/metrics-text.ts';
import { writeQuotas } from '../../src/node/monitoring/quota-metrics.ts';
import { type Quota, quotaId } from '../../src/protocol/quota.ts';
import { RESPONSE_CODE as CODE } from '../../src/protocol/remoting/codes.ts';
import type { RawClient } from '../grpc/raw-client.ts';
import { aMessage } from '../grpc/requests.ts';
import { classicPull, classicSend, openBothPorts } from './both-ports.ts';
import { type Fixture, GROUP, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { numberIn } from './classic-client.ts';
import { sendTogether } from './send-together.ts';

async function open(t: TestContext): Promise<Fixture> {
  const fixture = await openBroker();
  t.after(() => fixture.broker.close());
  for (const topic of [TOPIC, 'a', 'b'])
    await fixture.serve({ kind: 'topicPut', topic, queueCount: 1 }, 'topicPut');
  return fixture;
}

async function set(fixture: Fixture, flags: string): Promise<void> {
  const { exit, stderr } = await runAt(fixture, 'quota', 'set', ...flags.split(' '));
  equal(exit, 0, stderr);
}

interface Use {
  readonly id: string;
  readonly atMs: number;
  readonly amount: number;
}

/** No buckets: since any earlier use, one more unit must fit in what the time since, plus one second, allows. */
function modelWaitMs(uses: readonly Use[], limit: number, nowMs: number): number {
  const waits = uses.map(({ atMs }, from) => {
    const used = uses.slice(from).reduce((sum, { amount }) => sum + amount, 0);
    return atMs - 1_000 + Math.ceil(((used + 1) * 1_000) / limit) - nowMs;
  });
  return Math.max(0, ...waits);
}

test('sends are admitted, refused and told when to retry as the model says', async (t) => {
  const [scopes, measures] = [
    ['user', 'topic'],
    ['send-messages', 'send-bytes'],
  ] as const;
  const aName = fc.constantFrom('a', 'b');
  const aQuota = fc.record({
    scope: fc.constantFrom(...scopes),
    name: fc.constantFrom('a', 'b', '*'),
    measure: fc.constantFrom(...measures),
    limit: fc.nat(12),
  });
  const aSend = fc.record({
    user: aName,
    topic: aName,
    sizes: fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 3 }),
  });
  const aStep = fc.record({ pauseMs: fc.nat(1_500), sends: fc.array(aSend, { maxLength: 5 }) });
  const property = fc.asyncProperty(
    fc.array(aQuota),
    fc.array(aStep),
    async (quotas: Quota[], steps) => {
      const { clock, replica, serve } = await open(t);
      await serve({ kind: 'quotaPut', quotas, isDryRun: false }, 'quotaPut');
      const limits = new Map(quotas.map((quota) => [quotaId(quota), quota.limit]));
      const uses: Use[] = [];
      let storedCount = 0;
      for (const { pauseMs, sends: asked } of steps) {
        clock.advance(pauseMs);
        const atMs = clock.monotonicMs();
        const want = asked.map((send) => {
          const keys = scopes.flatMap((scope) =>
            measures.map((measure) => ({ scope, measure, name: send[scope] })),
          );
          const waits = keys.map((key) => {
            const limit = limits.get(quotaId(key)) || limits.get(quotaId({ ...key, name: '*' }));
            return limit
              ? modelWaitMs(
                  uses.filter(({ id }) => id === quotaId(key)),
                  limit,
                  atMs,
                )
              : 0;
          });
          if (Math.max(...waits) > 0) return `Retry in ${Math.max(...waits)} ms.`;
          storedCount += send.sizes.length;
          for (const key of keys) {
            uses.push(
              ...send.sizes.map((size) => ({
                id: quotaId(key),
                atMs,
                amount: key.measure === 'send-bytes' ? size : 1,
              })),
            );
          }
          return '';
        });
        const sends = asked.map(({ user, topic, sizes }) => ({
          quotaUser: user,
          messages: sizes.map((size) => outgoing({ topic, body: new Uint8Array(size) })),
        }));
        const outcomes = await sendTogether(serve, sends);
        deepEqual(
          outcomes.map(({ message }) => message.replace(/^.*second. /, '')),
          want,
        );
      }
      equal(
        replica.state.queueRange('a', 0).next + replica.state.queueRange('b', 0).next,
        storedCount,
      );
    },
  );
  await fc.assert(property, { numRuns: 60 });
});

test('failed sends and duplicates cost nothing, and reusing an id does not escape the quota', async (t) => {
  const fixture = await open(t);
  const { send } = fixture;
  await set(fixture, `--topic ${TOPIC} --send-messages 1`);
  await rejects(send({ body: new Uint8Array(0) }), { code: 'bodyEmpty' });
  await send({ messageId: 'x' });
  await rejects(send({}), { code: 'quotaExceeded' });
  for (let i = 0; i < 3; i++) equal((await send({ messageId: 'x' }))[0]?.duplicate, true);
  await send({ messageId: 'x', tag: 'second' });
  await rejects(send({ messageId: 'x', tag: 'third' }), { code: 'quotaExceeded' });
});

test('consumers of a group share its rate without errors, and other groups are not slowed', async (t) => {
  const fixture = await open(t);
  const { clock, receive, replica, send } = fixture;
  await send(...Array.from({ length: 200 }, () => ({})));
  await set(fixture, `--group ${GROUP} --receive-messages 10`);
  let count = 0;
  const consumers = ['c1', 'c2', 'c3'].map((clientId) =>
    rejects(async () => {
      for (;;) {
        const { length } = await receive({ clientId, waitMs: 20_000 });
        count += length;
      }
    }, LeadershipLost),
  );
  for (let i = 0; i < 500; i++) await clock.advanceSettling(20);
  ok(count >= 105 && count <= 113, `${count} in 10 s`);
  equal((await receive({ group: 'other' })).length, 16);
  replica.loseLeadership(null);
  await clock.advanceSettling(1_000);
  await Promise.all(consumers);
});

async function grpcSend(client: RawClient, messageId: string) {
  const messages = [aMessage({ messageId }, { topic: { name: TOPIC } })];
  return (await client.call('sendMessage', { messages })).status!;
}

test('both ports draw on one quota, and refuse with the same words', async (t) => {
  const fixture = await openBothPorts(t);
  const [classic, grpc] = [await fixture.connect(), fixture.grpc.connect('g')];
  await set(
    fixture,
    `--topic ${TOPIC} --send-messages 2/s --receive-messages 1 --receive-bytes 1k`,
  );
  equal((await classicSend(classic)).code, CODE.success);
  equal((await grpcSend(grpc, 'A')).code, 20_000);
  const message = `Quota exceeded: topic "${TOPIC}" is limited to 2 send-messages per second. Retry in 500 ms.`;
  const status = await grpcSend(grpc, 'B');
  deepEqual([status.code, status.message], [42_900, message]);
  const { code, remark } = await classicSend(classic);
  deepEqual([code, remark], [CODE.systemBusy, message]);
  equal(numberIn(await classicPull(classic), 'nextBeginOffset'), 1);
  equal((await classicPull(classic)).code, CODE.systemBusy);
  match((await runAt(fixture, 'quota', 'list')).stdout, /send-messages +2\/s +2\n/);
  const text = new MetricsText();
  writeQuotas(text, fixture.broker.meters.all(), 10);
  match(text.toString(), /^mqraft_quota_used_total\{.*"receive-bytes"\} 5$/m);
  await runAt(fixture, 'quota', 'delete', '--topic', TOPIC);
  equal((await classicSend(classic)).code, CODE.success);
  equal(fixture.broker.meters.isOn, false);
});

test('a connection of either port keeps its slot until it closes', async (t) => {
  const fixture = await openBothPorts(t);
  const [first, grpc, last] = [
    await fixture.connect(),
    fixture.grpc.connect('g'),
    await fixture.connect(),
  ];
  const freed = () =>
    fixture.grpc.until(
      () => fixture.connectionMeters.all()[0]?.connections.size === 0,
      'a free slot',
    );
  await set(fixture, '--topic * --connections 1');
  for (let i = 0; i < 2; i++) equal((await classicSend(first)).code, CODE.success);
  match((await grpcSend(grpc, 'A')).message, /limited to 1 connections per node/);
  first.close();
  await freed();
  for (const id of ['A', 'B']) equal((await grpcSend(grpc, id)).code, 20_000);
  equal((await classicPull(last)).code, CODE.systemBusy);
  grpc.close();
  await freed();
  equal((await classicPull(last)).code, CODE.success);
  match((await runAt(fixture, 'quota', 'list')).stdout, /connections +1\/node +2\n/);
});

test('only a node can name the user to charge', () => {
  const send = { kind: 'send', messages: [], quotaUser: 'bob' } as const;
  const alice = { kind: 'user', name: 'alice', from: '' } as const;
  const own = { ...send, quotaUser: 'alice' };
  deepEqual(chargedTo(alice, send), own);
  const drafts = { kind: 'sendDrafts', topics: [], sends: [], drafts: new Uint8Array(0) } as const;
  deepEqual(chargedTo(alice, { ...drafts, quotaUsers: [{ from: 0, user: 'bob' }] }), {
    ...drafts,
    quotaUsers: [{ from: 0, user: 'alice' }],
  });
  deepEqual(chargedTo({ kind: 'node' }, send), send);
});

test('quota set says what is wrong, and neither that nor a dry run changes anything', async (t) => {
  const fixture = await open(t);
  const cases = [
    ['--topic a', /nothing to set/],
    ['--topic a --user b --connections 1', /exactly one/],
    ['--topic a --send-messages 0', /none to remove/],
    ['--topic a --send-messages 5/min', /per second/],
    ['--group g --send-bytes 1k', /does not send/],
    ['--topic a.b --connections 1', /characters other than/],
    ['--topic typo --send-bytes 1.5MiB/s --dry-run', /no topic typo yet/],
  ] as const;
  for (const [flags, want] of cases)
    match((await runAt(fixture, 'quota', 'set', ...flags.split(' '))).stderr, want);
  equal(fixture.replica.state.quotas.count, 0);
});
