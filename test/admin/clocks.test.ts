/** Groups whose members disagree about the time of day: real replicas, each with a broker and administration. */

import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import type { BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { CLOCKS } from '../../src/broker/common/limits/cluster.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { LeaderTime } from '../../src/broker/group/core/leader/leader-time.ts';
import { ids, outgoing, receiveRequest } from '../broker/broker-fixture.ts';
import { loneFront } from '../broker/lone-front.ts';
import { ownSettingsOf } from '../broker/own-settings.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { AdminGroup } from './admin-group.ts';

const SECOND_MS = 1_000;
const HOUR_MS = 3_600 * SECOND_MS;

async function started() {
  const brokers = new Map<NodeId, Broker>();
  const admins = await AdminGroup.started({}, (prepared) => {
    prepared.timeOf = ({ nodeId, replica }, clock) => {
      const broker = createBroker({
        askFront: loneFront(clock).answer,
        replica,
        clock,
        ownSettings: ownSettingsOf(),
        storeHost: '10.0.0.9:1',
      });
      brokers.set(nodeId, broker);
      return broker.time;
    };
  });
  const { group } = admins;
  await group.until(
    'delays are possible',
    () => (group.serving?.replica.state.featureLevel ?? 0) > 1,
  );
  const leader = async () => (await group.leader()).nodeId;
  const serve = async (request: BrokerRequest) => {
    const context = { remainingMs: 60_000, signal: new AbortController().signal, isRetry: false };
    return group.outcomeOf(brokers.get(await leader())!.serve(request, context));
  };
  const receive = async () => {
    const response = await serve(receiveRequest({ invisibleMs: HOUR_MS / 2 }));
    ok(response.kind === 'received');
    return ids(response.messages);
  };
  return {
    admins,
    group,
    leader,
    receive,
    send: (messageId: string, delayMs: number) =>
      serve({ kind: 'send', messages: [outgoing({ messageId, delayMs })] }),
    /** Of each running node, from the true time, in whole seconds. */
    errors: () =>
      [...group.running.keys()].map((nodeId) => {
        const errorMs = brokers.get(nodeId)!.time.nowMs() - group.clock.wallMs();
        return Math.round(errorMs / SECOND_MS) + 0;
      }),
    clockChecks: async () => {
      const response = await admins.ask({ kind: 'check' });
      ok(response.kind === 'check');
      return response.report.checks.filter(
        ({ id, verdict }) => id === 'clockSkew' && verdict !== 'ok',
      );
    },
    stop: (nodeId: NodeId) => {
      brokers.get(nodeId)?.close();
      return admins.stop(nodeId);
    },
    close: () => {
      for (const broker of brokers.values()) broker.close();
      return admins.stopAll();
    },
  };
}

test('a comparison is unnecessary only while all clocks agreed at the last one, and each witness still does', () => {
  const clock = new ManualClock();
  const time = new LeaderTime(clock);
  const witnesses = [NodeId('n2'), NodeId('n3')] as const;
  const hearAll = () => {
    for (const nodeId of witnesses) time.hear(nodeId, clock.wallMs());
    return time.isUndisputed(2, witnesses);
  };
  const originMs = clock.wallMs() - clock.monotonicMs();
  equal(hearAll(), false, 'before the first comparison');
  time.compare([originMs, originMs + HOUR_MS], 0);
  equal(hearAll(), false, 'one was wrong');
  time.compare([originMs], 0);
  equal(hearAll(), false, 'one did not answer');
  time.compare([originMs, originMs], 0);
  equal(hearAll(), true);
  clock.advance(CLOCKS.comparePeriodMs);
  equal(time.isUndisputed(2, witnesses), false, 'they are silent');
  // An older version mentions no time.
  for (const timeMs of [undefined, clock.wallMs() + HOUR_MS]) {
    equal(hearAll(), true);
    time.hear(witnesses[0], timeMs);
    equal(time.isUndisputed(2, witnesses), false);
  }
});

for (const [way, aheadMs] of [
  ['ahead', HOUR_MS],
  ['behind', -HOUR_MS],
] as const) {
  test(`a leader whose clock stays an hour ${way} goes by the others, and check says so`, async () => {
    const { admins, clockChecks, close, errors, group, leader, receive, send, stop } =
      await started();
    const wrong = await leader();
    await send('in flight', 0);
    deepEqual(await receive(), ['in flight']);
    await send('later', HOUR_MS / 2);
    admins.clockAheadMs.set(wrong, aheadMs);
    await group.pass(CLOCKS.jumpLastsMsMin + 5 * SECOND_MS);
    deepEqual([errors(), await receive()], [[0, 0, 0], []]);
    const [check, ...others] = await clockChecks();
    deepEqual([check?.subject, check?.verdict, others], [wrong, 'failed', []]);
    ok(check?.observed.endsWith('it leads, and ignores its own clock'));
    // What it schedules is on time under the next leader.
    await send('soon', 8 * SECOND_MS);
    const dueMs = group.clock.monotonicMs() + 8 * SECOND_MS;
    const successor = group.nodeIds.find((nodeId) => nodeId !== wrong)!;
    await admins.change({ kind: 'transfer', to: successor });
    deepEqual(
      (await clockChecks()).map(({ subject, verdict }) => [subject, verdict]),
      [[wrong, 'warning']],
    );
    await group.pass(dueMs - group.clock.monotonicMs() - SECOND_MS);
    deepEqual(await receive(), []);
    await group.pass(2 * SECOND_MS);
    deepEqual(await receive(), ['soon']);
    // One against one, both keep the time that three agreed on.
    await stop(successor);
    await group.pass(CLOCKS.comparePeriodMs + 2 * SECOND_MS);
    deepEqual([errors(), await receive()], [[0, 0], []]);
    await close();
  });

  test(`of two nodes that start with clocks an hour apart, none goes by the one that is ${way}`, async () => {
    const { admins, close, errors, group, receive, send, stop } = await started();
    await send('later', HOUR_MS / 2);
    await group.allApplied();
    for (const nodeId of group.nodeIds) await stop(nodeId);
    const [one, other] = group.nodeIds;
    for (const wrong of [one!, other!]) {
      admins.clockAheadMs.clear();
      admins.clockAheadMs.set(wrong, aheadMs);
      await admins.start(one!);
      await admins.start(other!);
      deepEqual([await receive(), errors()], [[], [0, 0]]);
      for (const nodeId of [one!, other!]) await stop(nodeId);
    }
    await close();
  });

  test(`when all clocks are set an hour ${way} the group follows, but not for a moment's jump`, async () => {
    const { admins, clockChecks, close, errors, group, receive, send } = await started();
    const setAll = (ms: number) =>
      group.nodeIds.map((nodeId) => admins.clockAheadMs.set(nodeId, ms));
    setAll(aheadMs);
    await group.pass(3 * SECOND_MS);
    deepEqual(errors(), [0, 0, 0]);
    await group.pass(CLOCKS.jumpLastsMsMin);
    deepEqual([errors(), await clockChecks()], [group.nodeIds.map(() => aheadMs / SECOND_MS), []]);
    await send('soon', 2 * SECOND_MS);
    deepEqual(await receive(), []);
    await group.pass(3 * SECOND_MS);
    deepEqual(await receive(), ['soon']);
    await close();
  });
}

test('a leader that has not compared its clock yet delivers nothing by it, and waits for a bounded time', async () => {
  const { admins, close, group, leader, receive, send, stop } = await started();
  await send('later', HOUR_MS / 2);
  await group.allApplied();
  for (const nodeId of group.nodeIds) await stop(nodeId);
  admins.areCallsLost = true;
  for (const nodeId of group.nodeIds) {
    admins.clockAheadMs.set(nodeId, HOUR_MS);
    await admins.start(nodeId);
  }
  const { replica } = group.node(await leader());
  const { lastIndex } = replica.status();
  await group.pass(CLOCKS.firstComparisonMsMax - SECOND_MS);
  equal(replica.status().lastIndex, lastIndex);
  deepEqual(await receive().then(async (first) => [...first, ...(await receive())]), ['later']);
  await close();
});

test('the time stands still for a clock that is set back a little', () => {
  const clock = new ManualClock();
  const time = new LeaderTime(clock);
  const [startMs, trueMs] = [time.nowMs(), clock.wallMs.bind(clock)];
  clock.wallMs = () => trueMs() - SECOND_MS;
  equal(time.nowMs(), startMs);
  clock.advance(3 * SECOND_MS);
  equal(time.nowMs(), startMs + 2 * SECOND_MS);
});
