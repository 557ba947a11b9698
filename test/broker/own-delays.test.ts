/** Delay levels of the cluster, and a consumer group's list of retry delays. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { CONSUME_LIMITS } from '../../src/broker/common/limits/consume.ts';
import { listedDelays, RETRY_LIMITS } from '../../src/protocol/group-policy.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { groupOptions } from '../../src/store/state/tables/groups/group-table.ts';
import { HOLD_KIND } from '../../src/store/state/tables/holds/hold-table.ts';
import { GROUP as RESOURCE } from '../grpc/requests.ts';
import { openBothPorts } from './both-ports.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openClassicAt } from './classic-client.ts';
import { aCluster } from './move-scene.ts';
import { PullingMember } from './pulling-member.ts';

const DAY_MS = 86_400_000;
const MARGIN_MS = 500;
const CHANGE = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
const listed = (...next: readonly number[]) => ({
  type: 'CUSTOMIZED',
  customizedRetryPolicy: { next },
});
const configWith = (groupRetryPolicy: object) =>
  JSON.stringify({ groupName: GROUP, groupRetryPolicy });
const textOf = ({ body }: { readonly body: Uint8Array }) => Buffer.from(body).toString();

function setLevels({ serve }: Fixture, value: string) {
  return serve({ kind: 'settingPut', key: 'delay-levels', value, isDryRun: false }, 'settingPut');
}

/** Fails a message once for each delay, and expects it back after just that time. */
async function expectClassicRetries(fixture: Fixture, delaysMs: readonly number[]): Promise<void> {
  const member = new PullingMember(fixture);
  await fixture.send({});
  let message = await member.takeOne(TOPIC);
  for (const delayMs of delaysMs) {
    await member.fail(message, { delayLevel: 0, retriesMax: 9 });
    await fixture.clock.advanceSettling(delayMs - MARGIN_MS);
    deepEqual(await member.take(member.retryTopic), []);
    await fixture.clock.advanceSettling(2 * MARGIN_MS);
    message = await member.takeOne(member.retryTopic);
  }
}

test('a level means what the cluster says, and a waiting message keeps its time', async (t) => {
  const fixture = await openBothPorts(t);
  const { clock, connect, receive, replica, send } = fixture;
  const tool = await connect();
  await send({ messageId: 'before', delayLevel: 2 });
  equal(
    (await tool.ask(REQUEST.updateBrokerConfig, {}, 'messageDelayLevel=3s 30d')).code,
    CODE.success,
  );
  match(textOf(await tool.ask(REQUEST.getBrokerConfig)), /^messageDelayLevel=3s 30d$/m);
  const dueMs = clock.wallMs() + 30 * DAY_MS;
  await send({ messageId: 'first', delayLevel: 1 });
  await send({ messageId: 'beyond', delayLevel: 18 });
  for (const want of [[], ['first'], ['before']]) {
    await clock.advanceSettling(2_000);
    deepEqual(ids(await receive()), want);
  }
  equal(replica.state.holds.nextDueMs(TOPIC, HOLD_KIND.delivery), dueMs);
});

test('classic retries begin at the third level of the cluster', async (t) => {
  const fixture = await openBothPorts(t);
  await setLevels(fixture, '1s 1s 4s 2s');
  await expectClassicRetries(fixture, [4_000, 2_000, 2_000]);
});

test('the list of settings fits 80 columns, with every level', async () => {
  const { stdout } = await runAt(await openBroker(), 'cluster', 'settings');
  deepEqual(
    stdout.split('\n').filter((line) => line.length > 80),
    [],
  );
  match(stdout, /delay-levels +1s 5s .* 1h 2h/s);
});

test('levels and lists that are not valid are refused', async () => {
  const fixture = await openBroker();
  for (const levels of ['', '5', '1s  2s', '1M', '-1s', '3661d', Array(257).fill('1s').join(' ')])
    await rejects(setLevels(fixture, levels), { code: 'badRequest' });
  const lists = [[0], [1_000, 9], [DAY_MS], Array(65).fill(1_000)].map(listedDelays);
  for (const delays of [...lists, { delaysMs: [1_000] }])
    await rejects(fixture.serve({ ...CHANGE, ...delays }, 'groupChanged'), { code: 'badRequest' });
  equal((await runAt(fixture, 'group', 'create', GROUP, '--backoff', '1,5s')).exit, 2);
  equal(RETRY_LIMITS.delayMsMax, CONSUME_LIMITS.invisibleMsMax);
});

test('classic retries follow the list, whose last delay repeats', async (t) => {
  const fixture = await openBothPorts(t);
  const tool = await fixture.connect();
  const policy = listed(7_000, 2_000, 4_000);
  equal((await tool.ask(REQUEST.putGroup, {}, configWith(policy))).code, CODE.success);
  const shown = await tool.ask(REQUEST.getGroupConfig, { group: GROUP });
  deepEqual(JSON.parse(textOf(shown)).groupRetryPolicy, policy);
  await expectClassicRetries(fixture, [7_000, 2_000, 4_000, 4_000]);
});

test('a gRPC consumer is told the list, and a change of its order', async (t) => {
  const fixture = await openBothPorts(t);
  await runAt(fixture, 'group', 'create', GROUP, '--backoff', '7s,2s');
  const client = fixture.grpc.connect('c');
  const telemetry = client.telemetry();
  const toldAt = async (count: number) =>
    (await telemetry.commands(count))
      .at(-1)
      ?.settings?.backoffPolicy?.customizedBackoff?.next.map(({ seconds }) => seconds);
  telemetry.say({ settings: { clientType: 2, subscription: { group: RESOURCE } } });
  deepEqual(await toldAt(1), [7, 2]);
  await runAt(fixture, 'group', 'set', GROUP, '--backoff', '2s,7s');
  await client.call('heartbeat', { group: RESOURCE, clientType: 2 });
  deepEqual(await toldAt(2), [2, 7]);
});

for (const [who, autoRenew, delaysMs] of [
  ['a push consumer that knows no lists waits as the list says', true, [7_000, 2_000, 2_000]],
  ['a simple consumer keeps the time that it chooses', false, [4_000, 4_000]],
] as const) {
  test(who, async () => {
    const { clock, receive, send, serve } = await openBroker();
    await serve({ ...CHANGE, ...listedDelays([7_000, 2_000]) }, 'groupChanged');
    await send({});
    const failure = { group: GROUP, topic: TOPIC, invisibleMs: 4_000, lacksDelayList: true };
    for (const delayMs of delaysMs) {
      const [message] = await receive({ autoRenew });
      await serve(
        { kind: 'changeInvisible', ...failure, handle: message!.handle },
        'invisibleChanged',
      );
      await clock.advanceSettling(delayMs - MARGIN_MS);
      deepEqual(await receive({ autoRenew }), []);
      await clock.advanceSettling(2 * MARGIN_MS);
    }
  });
}

test('a list stays through other changes, and ends with another backoff or with its group', async () => {
  const fixture = await openBroker();
  const run = async (verb: string, ...words: readonly string[]) =>
    (await runAt(fixture, 'group', verb, GROUP, ...words)).stdout;
  await run('create', '--backoff', '1m, 5s');
  match(await run('set', '--attempts', '3', '--dead-letter-topic', 'failed'), /backoff +1m,5s/);
  match(await run('set', '--backoff', '5s..1m'), /backoff +5s, doubled up to 1m/);
  match(await run('set', '--backoff', '1s,2s', '--dry-run'), /backoff +1s,2s/);
  await run('set', '--backoff', '1s,2s');
  await fixture.serve(
    { kind: 'groupDelete', group: GROUP, withOffsets: true, withTopics: false },
    'groupDeleted',
  );
  deepEqual([...fixture.replica.state.rows(groupOptions).rows()], []);
});

test('levels, a list and a wildcard reach every broker group, and a tool changes one at a time', async (t) => {
  const { groups, run } = await aCluster(t);
  const configs = () => groups.all.map(({ replica }) => replica.state.group(GROUP));
  const lists = () => configs().map((config) => config?.retry?.delaysMs?.join());
  await setLevels(groups.all[1]!, '1s 30d');
  await groups.all[1]!.serve(
    { ...CHANGE, ...listedDelays([90, 20]), isWildcard: true },
    'groupChanged',
  );
  await run(6_000);
  deepEqual(
    groups.all.map(({ broker }) => broker.settings.get('delay-levels')),
    Array(3).fill('1s 30d'),
  );
  const want: (string | undefined)[] = Array(3).fill('90,20');
  const doubling = {
    type: 'EXPONENTIAL',
    exponentialRetryPolicy: { initial: 20, max: 90, multiplier: 2 },
  };
  for (const [policy, list] of [
    [doubling, undefined],
    [listed(20, 90, 30), '20,90,30'],
  ] as const) {
    for (const at of [1, 0, 2]) {
      const tool = await (await openClassicAt(t, groups.all[at]!))();
      equal((await tool.ask(REQUEST.putGroup, {}, configWith(policy))).code, CODE.success);
      await run(500);
      want[at] = list;
      deepEqual(lists(), want);
    }
  }
  deepEqual(
    configs().map((config) => config?.isWildcard),
    [true, true, true],
  );
});
