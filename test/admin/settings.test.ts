/** Members whose own settings differ, in a cluster that has not recorded them. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import { withAllChecks } from '../../src/protocol/admin/admin-plan.ts';
import { AdminGroup } from './admin-group.ts';

const keeping = (hours: number) => ({
  unrecorded: [
    { key: 'retention-hours', value: String(hours) },
    { key: 'topics-max', value: '10' },
  ],
});

test('`check` and the plans that can change the leader name the differences, and a ticket passes the values on', async (t) => {
  const [n1, n2, n3] = [NodeId('n1'), NodeId('n2'), NodeId('n3')];
  const admins = await AdminGroup.started({}, ({ facts }) => {
    for (const nodeId of [n1, n2, n3]) facts.set(nodeId, keeping(nodeId === n3 ? 72 : 2_160));
  });
  t.after(() => admins.stopAll());
  const named = async () => {
    const checked = await admins.ask({ kind: 'check' });
    ok(checked.kind === 'check');
    const all = [checked.report.checks.find(({ id }) => id === 'sameSettings')?.observed];
    for (const change of [
      { kind: 'transfer', to: null },
      { kind: 'drain', nodeId: n1 },
      { kind: 'rollingRestart' },
    ] as const) {
      const planned = await admins.ask(change, { dryRun: true });
      ok(planned.kind === 'planned');
      all.push(withAllChecks(planned).checks.find(({ id }) => id === 'sameSettings')?.observed);
    }
    return all;
  };
  deepEqual(await named(), Array(4).fill('retention-hours: n1=2160 n2=2160 n3=72'));
  admins.facts.set(n3, keeping(2_160));
  deepEqual(await named(), Array(4).fill(undefined));
  const { ticket } = await admins.change({
    kind: 'add',
    nodeId: NodeId('n4'),
    raftAddress: 'n4:10912',
  });
  deepEqual(ticket?.settings, keeping(2_160).unrecorded);
});

test('the plan of `resume` names the retention that will apply, even if all members agree', async (t) => {
  const nodeIds = ['n1', 'n2', 'n3'].map(NodeId);
  const admins = await AdminGroup.started({}, ({ facts }) => {
    for (const nodeId of nodeIds) facts.set(nodeId, keeping(72));
  });
  t.after(() => admins.stopAll());
  const named = async () => {
    const planned = await admins.ask({ kind: 'resume', keepsMessages: false }, { dryRun: true });
    ok(planned.kind === 'planned');
    return withAllChecks(planned)
      .checks.filter(({ id }) => id === 'sameSettings')
      .map(({ verdict, observed }) => `${verdict} ${observed}`);
  };
  deepEqual(await named(), ['warning retention-hours: n1=72 n2=72 n3=72']);
  for (const nodeId of nodeIds) admins.facts.set(nodeId, { unrecorded: [] });
  deepEqual(await named(), []);
});
