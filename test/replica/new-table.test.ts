/** A program that has a table more goes on with what the one before it has stored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KIB } from '../../src/base/sizes.ts';
import { LogIndex, NodeId } from '../../src/base/units.ts';
import { type ApplyRules, standardApplyRules } from '../../src/store/state/apply-rules.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { tableOf } from '../../src/store/state/kv/key-codec.ts';
import { liveRows } from '../../src/store/state/snapshot/live-rows.ts';
import { nextOffset, storedOf } from './group-views.ts';
import { LATER_LEVEL, LATER_PROGRAM, laterRecord, RETENTION_REASONS } from './later-program.ts';
import { messageProposal, ReplicaGroup } from './replica-group.ts';

const LINE = { atMs: 1, actor: 'a', action: 'b', phase: 'c', planHash: '', details: '' };

/** Three nodes whose log has lost its beginning, and which have snapshots. */
async function compactedGroup(programs: ReadonlyMap<string, ApplyRules>): Promise<ReplicaGroup> {
  const group = await ReplicaGroup.started({
    segmentSizeBytes: 16 * KIB,
    snapshotLimits: { entriesMax: 1_000_000, periodMs: 3_600_000, pauseMsMin: 0 },
    rulesOf: (nodeId) => programs.get(nodeId) ?? standardApplyRules,
  });
  await group.createTopic();
  await group.pinned();
  for (let i = 0; i < 40; i++) {
    const { replica } = await group.leader();
    const proposal = messageProposal(nextOffset(await group.leader()), { bodySizeBytes: 1_000 });
    storedOf(await group.outcomeOf(replica.propose(proposal)));
  }
  const start = (await group.leader()).replica.logExtent(false).segments.at(-1)!;
  const { firstIndex, physicalOffset } = start;
  const fields = { firstIndex, physicalOffset, reason: 'size', storeTimestampMs: 0, atMs: 1 };
  await applied(group, encodeCommandRecord({ kind: 'advanceLogStart', ...fields }));
  await group.until('all logs begin later', () =>
    [...group.running.values()].every((node) => node.replica.status().firstIndex === firstIndex),
  );
  return group;
}

async function applied(group: ReplicaGroup, records: Uint8Array): Promise<void> {
  const { replica } = await group.leader();
  const outcome = await group.outcomeOf(replica.propose({ records, messageRecordAt: [] }));
  assert.equal(outcome.kind, 'applied');
}

test('a group whose log has lost its beginning is upgraded to a program with a new table, and back', async () => {
  const programs = new Map<string, ApplyRules>();
  const group = await compactedGroup(programs);
  // The group asserts that nothing is set aside; with its database lost a node begins with its old snapshot.
  for (const program of [LATER_PROGRAM, standardApplyRules, LATER_PROGRAM]) {
    for (const nodeId of group.nodeIds) {
      await group.stop(nodeId);
      if (nodeId === 'n2') await group.kvs.get(nodeId)!.clear();
      programs.set(nodeId, program);
      const { snapshotEvents, replica } = await group.start(nodeId);
      assert.deepEqual(snapshotEvents, []);
      assert.equal(replica.state.topics().length, 1);
      await group.allApplied();
    }
  }
  const digests = [...group.running.values()].map(({ replica }) => replica.state.digest());
  assert.equal(new Set(digests).size, 1);
  await group.stopAll();
});

test('rows of a new table are in snapshots, and go with their topic', async () => {
  const programs = new Map(['n1', 'n2', 'n3', 'n4'].map((nodeId) => [nodeId, LATER_PROGRAM]));
  const group = await compactedGroup(programs);
  const line = { ...LINE, configIndex: LogIndex(0) };
  const deed = { kind: 'setFeatureLevel', level: LATER_LEVEL } as const;
  await applied(group, encodeCommandRecord({ kind: 'admin', line, deed }));
  await applied(group, laterRecord());
  await group.allApplied();
  const nodeId = NodeId('n3');
  await group.stop(nodeId);
  await group.kvs.get(nodeId)!.clear();
  for (const { snapshots, replica } of group.running.values()) {
    const snapshot = await replica.state.takeSnapshot();
    await snapshots.write(snapshot, async () => {});
    snapshot.close();
  }
  const { replica } = await group.start(nodeId);
  await group.allApplied();
  const row = { topicNumber: 1, reason: 'of a test', minRetentionMs: 77, isForced: true };
  for (const each of group.running.values()) {
    const rows = each.replica.state.rows(RETENTION_REASONS);
    assert.deepEqual([...rows.rows()], [row]);
    assert.deepEqual(rows.get({ topicNumber: 1 })?.reason, 'of a test');
    assert.equal(rows.get({ topicNumber: 2 }), null);
  }
  await applied(group, encodeCommandRecord({ kind: 'topicDelete', topic: 't' }));
  await group.allApplied();
  await group.until('the rows are purged', () => {
    return [...replica.state.rows(RETENTION_REASONS).rows()].length === 0;
  });
  const view = await replica.state.takeView();
  const prefixes = [...liveRows(view, LATER_PROGRAM.tables)].map(({ key }) => tableOf(key));
  assert.ok(!prefixes.includes(RETENTION_REASONS.prefix));
  view.close();
  await group.stopAll();
});
