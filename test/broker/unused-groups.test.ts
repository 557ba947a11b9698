/** `group list --unused-for` and `group prune`: what is deleted, and above all what is not. */

import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { LogIndex, NodeId, QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { DEFAULT_MAX_ATTEMPTS, GROUP_USE } from '../../src/broker/common/limits/metadata.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { SERVED_LEVEL_MIN } from '../../src/protocol/level-of.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { ClusterTerminal } from '../cli/cluster-terminal.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';
import { ClassicMember } from './classic-member.ts';
import { putOldGroup } from './old-records.ts';
import { ALICE, grant } from './tenant-scene.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const RETRIES = `%RETRY%${GROUP}`;
const LETTERS = `%DLQ%${GROUP}`;
/** A backlog keeps no group here; owed.test.ts has the default. */
const NO_EXPIRY = { retention: { ageMsMax: null, sizeBytesMax: null }, keepsUnconsumed: false };

/** Lets the time pass without a leader, which spares the timers of days, and elects one that has settled. */
async function later({ clock, replica }: Fixture, ms: number): Promise<void> {
  replica.loseLeadership(null);
  await clock.advanceSettling(ms - GROUP_USE.leadingMsMin);
  replica.lead();
  await clock.advanceSettling(GROUP_USE.leadingMsMin);
}

/** A group that its first poll created. It has consumed the one message of its topic. */
async function used(fixture: Fixture, group = GROUP): Promise<Fixture> {
  const { receive, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await send({});
  const handles = (await receive({ group })).map(({ handle }) => handle);
  await serve({ kind: 'ack', group, topic: TOPIC, handles }, 'acked');
  return fixture;
}

function prune({ serve }: Fixture, unusedForMs = DAY_MS, group = GROUP) {
  return serve({ kind: 'groupPrune', group, unusedForMs }, 'groupPruned');
}

async function usageOf({ serve }: Fixture, unusedForMs = DAY_MS) {
  const request = { kind: 'groupUsages', groups: [GROUP], unusedForMs } as const;
  return (await serve(request, 'groupUsages')).groups[0];
}

const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 };
const USES: readonly ((fixture: Fixture) => Promise<unknown>)[] = [
  ({ receive }) => receive(),
  ({ serve }) => serve({ kind: 'subscribe', group: GROUP, topics: [TOPIC] }, 'subscribed'),
  ({ serve }) => serve({ kind: 'popMode', ...QUEUE, wanted: null }, 'popMode'),
  ({ serve }) => serve({ kind: 'offsetPut', ...QUEUE, queueOffset: QueueOffset(0) }, 'offsetKept'),
  ({ serve }) =>
    serve({ kind: 'resetOffset', ...QUEUE, to: { kind: 'latest' }, dryRun: false }, 'offsetReset'),
  async ({ clock, serve }) => {
    const groups = [{ group: GROUP, clientIds: ['c1'] }];
    await serve({ kind: 'membersReport', bootId: 'boot-n1', groups }, 'members');
    await clock.advanceSettling(0);
  },
];

test('across uses and failovers, a group is deleted never before its time, and at most a day after it', async () => {
  const step = fc.oneof(
    fc.record({ use: fc.nat(USES.length - 1) }),
    fc.record({ leaderlessHours: fc.integer({ min: 1, max: 40 }) }),
    fc.record({ leadingMinutes: fc.constantFrom(1, 11) }),
    fc.record({ pruneMinutes: fc.constantFrom(10, 60, 600, 1_440, 2_400) }),
  );
  let prunedCount = 0;
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 6, maxLength: 14 }), async (steps) => {
      const fixture = await openBroker(NO_EXPIRY);
      const { clock, replica } = fixture;
      await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
      await later(fixture, HOUR_MS);
      await fixture.receive();
      let usedAtMs = clock.wallMs();
      for (const each of steps) {
        if ('use' in each) {
          await USES[each.use]!(fixture);
          usedAtMs = clock.wallMs();
        } else if ('leaderlessHours' in each) await later(fixture, each.leaderlessHours * HOUR_MS);
        else if ('leadingMinutes' in each)
          await clock.advanceSettling(each.leadingMinutes * 60_000);
        else {
          const [wantedMs, unusedMs] = [each.pruneMinutes * 60_000, clock.wallMs() - usedAtMs];
          await prune(fixture, wantedMs).catch((error: unknown) => {
            ok(error instanceof BrokerError && error.code === 'forbidden', String(error));
          });
          if (replica.state.group(GROUP) !== null) {
            ok(unusedMs < wantedMs + GROUP_USE.markPeriodMs, 'an unused group was kept');
            continue;
          }
          ok(unusedMs >= wantedMs, 'a group in use was deleted');
          prunedCount++;
          await fixture.receive();
          usedAtMs = clock.wallMs();
        }
      }
    }),
    { numRuns: 100 },
  );
  ok(prunedCount > 10);
});

test('a group that polls an empty topic writes one record a day, and a configured one none', async () => {
  const fixture = await used(await openBroker(NO_EXPIRY));
  const { receive, serve, watcher } = fixture;
  await serve({ kind: 'groupPut', group: 'own', maxAttempts: 3 }, 'groupPut');
  await used(fixture, 'own');
  await fixture.ack(...(await receive()).map(({ handle }) => handle));
  const before = watcher.dataCount;
  for (let hour = 0; hour < 72; hour += 4) {
    await later(fixture, 4 * HOUR_MS);
    await Promise.all([receive(), receive({ clientId: 'c2' }), receive({ group: 'own' })]);
  }
  equal(watcher.dataCount - before, 3);
  deepEqual(await watcher.idleEntries(), []);
  await rejects(prune(fixture), { message: /used recently/ });
});

test('a leader knows the uses of its own leadership to the minute', async () => {
  const fixture = await used(await openBroker(NO_EXPIRY));
  await fixture.clock.advanceSettling(9 * 60_000);
  await rejects(prune(fixture, 600_000), { message: /used recently/ });
  await fixture.clock.advanceSettling(60_000);
  equal((await prune(fixture, 600_000)).existed, true);
  await rejects(prune(fixture, 599_999), { code: 'badRequest' });
});

test('a restart keeps marks and origins', async () => {
  const fixture = await openBroker({ ...NO_EXPIRY, featureLevel: 2 });
  await putOldGroup(fixture, 'old');
  await fixture.replica.raiseLevel(SERVED_LEVEL_MIN, fixture.clock.wallMs());
  await used(fixture);
  await fixture.serve({ kind: 'groupPut', group: 'own', maxAttempts: 3 }, 'groupPut');
  await later(fixture, 2 * DAY_MS);
  await fixture.receive();
  const kv = new MemoryKvStore();
  const open = (index: number) =>
    openDerivedState({ kv, durableIndexMax: LogIndex(index), onEvent: () => {} });
  const first = await open(0);
  for (const entry of fixture.watcher.entries) first.apply(entry);
  await first.flush();
  const second = await open(first.appliedIndex);
  const nowMs = fixture.clock.wallMs();
  deepEqual(
    ['old', GROUP, 'own'].map((group) => second.groupUse(group)),
    [
      { markedAtMs: nowMs - 2 * DAY_MS, isAutomatic: false },
      { markedAtMs: nowMs, isAutomatic: true },
      null,
    ],
  );
});

test('a group from before the upgrade counts from the start of tracking, unless it has settings', async () => {
  const fixture = await openBroker({ ...NO_EXPIRY, featureLevel: 2 });
  await putOldGroup(fixture);
  await fixture.serve({ kind: 'groupPut', group: 'own', maxAttempts: 3 }, 'groupPut');
  await later(fixture, 90 * DAY_MS);
  await fixture.replica.raiseLevel(SERVED_LEVEL_MIN, fixture.clock.wallMs());
  equal((await usageOf(fixture, 600_000))?.verdict, 'used');
  await later(fixture, 31 * DAY_MS);
  const { verdict, unusedMs, isAutomatic } = (await usageOf(fixture, 30 * DAY_MS))!;
  deepEqual([verdict, unusedMs, isAutomatic], ['unused', 30 * DAY_MS, false]);
  await rejects(prune(fixture, DAY_MS, 'own'), { message: /by hand/ });
});

const BY_HAND: Readonly<Record<string, BrokerRequest>> = {
  'created again with the defaults': { kind: 'groupChange', group: GROUP, mayCreate: true },
  'put with the defaults': { kind: 'groupPut', group: GROUP, maxAttempts: DEFAULT_MAX_ATTEMPTS },
  'given a consume mode': { kind: 'popMode', group: GROUP, topic: TOPIC, wanted: true },
  'given a quota': {
    kind: 'quotaPut',
    quotas: [{ scope: 'group', name: GROUP, measure: 'receive-messages', limit: 5 }],
    isDryRun: false,
  },
};

for (const [how, request] of Object.entries(BY_HAND)) {
  test(`a group that was ${how} is kept`, async () => {
    const fixture = await used(await openBroker(NO_EXPIRY));
    await fixture.broker.serve(request, {
      remainingMs: 1_000,
      signal: new AbortController().signal,
      isRetry: false,
    });
    await later(fixture, 3 * DAY_MS);
    await rejects(prune(fixture), { message: /by hand/ });
  });
}

test('a message in flight keeps a group, then its dead letter, until that is replayed and consumed', async () => {
  const fixture = await used(await openBroker(NO_EXPIRY));
  const { ack, receive, replica, send, serve } = fixture;
  await send({ messageId: 'a' });
  await receive();
  await later(fixture, 3 * DAY_MS);
  await rejects(prune(fixture), { message: /in flight/ });
  const { handle } = (await receive())[0]!;
  await serve({ kind: 'deadLetter', ...QUEUE, messageId: 'a', handle }, 'deadLettered');
  await later(fixture, 3 * DAY_MS);
  await rejects(prune(fixture), { message: /dead letters/ });
  equal(await new ClusterTerminal(fixture).run('dlq', 'replay', GROUP, '--all'), 0);
  await ack(...(await receive()).map((each) => each.handle));
  await later(fixture, 3 * DAY_MS);
  await prune(fixture);
  deepEqual([replica.state.group(GROUP), replica.state.topic(LETTERS)], [null, null]);
});

test('a classic group is kept while a retry waits, and otherwise goes with its retry topic', async () => {
  for (const hasRetry of [true, false]) {
    const fixture = await used(await openBroker(NO_EXPIRY));
    await USES.at(-1)!(fixture);
    const { physicalOffset } = (await fixture.send({}))[0]!;
    await fixture.ack(...(await fixture.receive()).map(({ handle }) => handle));
    const retry = {
      physicalOffset,
      copy: null,
      reconsumeTimes: 0,
      delayLevel: 18,
      isGivenUp: false,
    };
    if (hasRetry) await fixture.serve({ kind: 'sendBack', group: GROUP, ...retry }, 'sentBack');
    ok(fixture.replica.state.topic(RETRIES) !== null);
    await fixture.clock.advanceSettling(600_000);
    if (hasRetry) await rejects(prune(fixture, 600_000), { message: /waiting for a retry/ });
    await later(fixture, 3 * DAY_MS);
    if (hasRetry) await rejects(prune(fixture), { message: /waiting for a retry/ });
    else await prune(fixture);
    equal(fixture.replica.state.topic(RETRIES) !== null, hasRetry);
  }
});

test('a connected consumer keeps its group, even if the leader has heard nothing from it', async (t) => {
  const isReport = ({ kind }: BrokerRequest) => kind === 'membersReport' || kind === 'subscribe';
  const fixture = await openClassic(t, {
    ...NO_EXPIRY,
    around: (gateway) => ({
      ...gateway,
      call: (request, context) =>
        isReport(request)
          ? Promise.reject(new BrokerError('timeout', 'Lost.'))
          : gateway.call(request, context),
    }),
  });
  await used(fixture);
  await later(fixture, 3 * DAY_MS);
  equal((await usageOf(fixture))?.verdict, 'unused');
  await new ClassicMember(await fixture.connect()).heartbeat();
  equal((await usageOf(fixture))?.verdict, 'used');
  await rejects(prune(fixture), { message: /connected/ });
});

test('nothing is deleted by a new leader, with a node away, or while deletion is paused', async () => {
  const fixture = await used(await openBroker(NO_EXPIRY));
  const { clock, replica } = fixture;
  await later(fixture, 3 * DAY_MS);
  replica.lead();
  await rejects(prune(fixture), { message: /leader is new.* 120 s/ });
  await clock.advanceSettling(GROUP_USE.leadingMsMin);
  replica.addresses.set(NodeId('n2'), { raft: 'r', grpc: 'g', http: 'h' });
  await rejects(prune(fixture), { message: /node n2 does not answer/ });
  replica.addresses.clear();
  await replica.setPaused('deletion', true);
  await rejects(prune(fixture), { message: /paused/ });
  await replica.setPaused('deletion', false);
  deepEqual([(await prune(fixture)).existed, (await prune(fixture)).existed], [true, false]);
});

test('a poll beside a deletion keeps the group, or waits and gets a whole new one', async () => {
  const outcomes = new Set<string>();
  for (let turnCount = 0; turnCount < 30; turnCount++) {
    const fixture = await used(await openBroker(NO_EXPIRY));
    const { clock, receive, replica, send } = fixture;
    await send({ messageId: 'new' });
    // After an hour the poll needs no new mark, so only the deletion makes it wait.
    await later(fixture, turnCount % 2 === 0 ? HOUR_MS : 3 * DAY_MS);
    await clock.advanceSettling(600_000);
    replica.commitMode = 'held';
    const pruning = prune(fixture, 600_000).then(
      () => 'deleted',
      () => 'kept',
    );
    for (let turn = 0; turn < turnCount; turn++) await null;
    const polling = receive();
    await clock.advanceSettling(0);
    replica.commitMode = 'auto';
    replica.commitOpen();
    const [outcome, messages] = await Promise.all([pruning, polling]);
    equal(messages.length, outcome === 'kept' ? 1 : 2);
    ok(replica.state.group(GROUP) !== null && ids(messages).includes('new'));
    outcomes.add(outcome);
  }
  deepEqual([...outcomes], ['kept', 'deleted']);
});

test('the commands show the backlog, ask first, and respect a use in any broker group', async () => {
  const both = [await openBroker(NO_EXPIRY), await openBroker(NO_EXPIRY)] as const;
  for (const fixture of both) {
    for (const group of ['busy', 'returning', GROUP]) await used(fixture, group);
    await fixture.send({}, {});
    await later(fixture, 32 * DAY_MS);
  }
  const subscribe = (group: string) =>
    both[1].serve({ kind: 'subscribe', group, topics: [TOPIC] }, 'subscribed');
  await subscribe('busy');
  const terminal = new ClusterTerminal(...both);
  const run = (...args: string[]) => terminal.run('group', ...args, '--unused-for', '30d');
  const left = () =>
    both.map(({ replica }) =>
      replica.state
        .groups()
        .map(({ group }) => group)
        .join(),
    );

  equal(await run('list'), 0);
  match(terminal.stdout.text, /^ +billing +automatically +31d00h +4 +payments\n +returning .*\n$/m);
  equal(await run('prune', '--dry-run'), 0);
  match(terminal.stdout.text, /^2 groups would be deleted, giving up a backlog of 10 messages$/m);
  equal(await run('prune'), 2);
  deepEqual(left(), ['billing,busy,returning', 'billing,busy,returning']);

  terminal.intercept = (request) => {
    const isRecheck = request.kind === 'groupUsages' && request.groups.length > 0;
    if (isRecheck) void subscribe('returning');
    return null;
  };
  equal(await run('prune', '--yes', '-o', 'json'), 0);
  deepEqual(JSON.parse(terminal.stdout.text).groups, [
    {
      name: GROUP,
      origin: 'automatic',
      unusedMs: 31 * DAY_MS,
      keptFor: null,
      lag: '4',
      backlog: [{ topic: TOPIC, lag: '4' }],
    },
  ]);
  deepEqual(left(), ['busy,returning', 'busy,returning']);
  for (const bad of ['30', '5m', 'long'])
    equal(await terminal.run('group', 'prune', '--unused-for', bad), 2);
});

test('pruning needs the right to delete the group, and is in the audit trail', async () => {
  const fixture = await used(await openBroker({ ...NO_EXPIRY, accessMode: 'enforce' }));
  await used(fixture, 'foreign');
  await grant(fixture, [['group', GROUP, 'delete']]);
  await later(fixture, 3 * DAY_MS);
  const pruneAs = (group: string) =>
    authorizedGateway(fixture.access, ALICE, { ...fixture.link, local: fixture.copy }).call(
      { kind: 'groupPrune', group, unusedForMs: DAY_MS },
      {
        deadlineAtMonotonicMs: fixture.clock.monotonicMs() + 1_000,
        signal: new AbortController().signal,
      },
    );
  await rejects(pruneAs('foreign'), { message: /may not delete/ });
  await pruneAs(GROUP);
  deepEqual(
    fixture.accessEvents.map(({ kind, about }) => `${kind} ${about}`),
    [
      `refused group=foreign unusedForMs=${DAY_MS}`,
      `operated group=${GROUP} unusedForMs=${DAY_MS}`,
    ],
  );
});
