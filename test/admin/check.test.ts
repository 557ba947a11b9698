/** `check` warns of what needs an operator, and not of a change that is under way. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { standbyLagCheck } from '../../src/broker/group/admin/plan/standby-lag-check.ts';
import { allChecksOf } from '../../src/protocol/admin/admin-report.ts';
import type { StandbyReport } from '../../src/protocol/requests/standby.ts';
import { aHealth } from '../cli/memory-group.ts';
import { AdminGroup, n } from './admin-group.ts';

async function findingsOf(admins: AdminGroup): Promise<readonly string[]> {
  const response = await admins.ask({ kind: 'check' });
  ok(response.kind === 'check');
  return allChecksOf(response.report).flatMap(({ id, verdict }) =>
    verdict === 'ok' ? [] : `${verdict} ${id}`,
  );
}

test('consumers that share a client id cause a warning', async (t) => {
  const admins = await AdminGroup.started();
  t.after(() => admins.stopAll());
  admins.sharedClientIds = [{ group: 'billing', clientId: '172.17.0.2@1' }];
  deepEqual(await findingsOf(admins), ['warning uniqueClientIds']);
});

test('a consumer group with too many messages in flight causes a warning', async (t) => {
  const admins = await AdminGroup.started();
  t.after(() => admins.stopAll());
  admins.fullGroups = [{ group: 'billing', topic: 'orders' }];
  deepEqual(await findingsOf(admins), ['warning inFlightRoom']);
});

test('a node that was added and has not started yet fails no check', async (t) => {
  const admins = await AdminGroup.started();
  t.after(() => admins.stopAll());
  await admins.change({ kind: 'add', nodeId: n(4), raftAddress: 'n4:10912' });
  deepEqual(await findingsOf(admins), ['warning membersAnswer']);
});

test('the only standby fails its check when it falls behind, but not during its first copy', () => {
  const report = {
    members: [{ nodeId: n(4), isConnected: true, lagMs: 600_000, lagMessages: 5 }],
  } as unknown as StandbyReport;
  const verdictAfter = (uptimeMs: number) =>
    standbyLagCheck(report, [], [aHealth(n(4), { uptimeMs })]).verdict;
  deepEqual([verdictAfter(1_000), verdictAfter(700_000)], ['warning', 'failed']);
});
