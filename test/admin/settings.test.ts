/** A restored broker group whose backup has no settings. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex, NodeId } from '../../src/base/units.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { pauseOperation } from '../../src/store/state/tables/admin/admin-table.ts';
import { AdminGroup } from './admin-group.ts';

const keeping = (hours: number) => ({
  unrecorded: [
    { key: 'retention-hours', value: String(hours) },
    { key: 'topics-max', value: '10' },
  ],
});

test('the plan of `resume` names the retention that will apply, even if all members agree', async (t) => {
  const nodeIds = ['n1', 'n2', 'n3'].map(NodeId);
  const admins = await AdminGroup.started({}, ({ facts }) => {
    for (const nodeId of nodeIds) facts.set(nodeId, keeping(72));
  });
  t.after(() => admins.stopAll());
  const line = {
    atMs: 0,
    actor: 'restore',
    action: 'pause',
    phase: 'done',
    planHash: '',
    details: '',
  };
  const pause = encodeCommandRecord({
    kind: 'admin',
    line: { ...line, configIndex: LogIndex(0) },
    deed: pauseOperation('deletion', true),
  });
  const { replica } = await admins.group.leader();
  await admins.group.outcomeOf(replica.propose({ records: pause, messageRecordAt: [] }));
  const named = async () => {
    const planned = await admins.ask({ kind: 'resume', keepsMessages: false }, { dryRun: true });
    ok(planned.kind === 'planned');
    return planned.checks
      .filter(({ id }) => id === 'sameSettings')
      .map(({ verdict, observed }) => `${verdict} ${observed}`);
  };
  deepEqual(await named(), [
    'warning n1: retention-hours 72; n2: retention-hours 72; n3: retention-hours 72',
  ]);
  for (const nodeId of nodeIds) admins.facts.set(nodeId, { unrecorded: [] });
  deepEqual(await named(), []);
});
