/** Members of one group that run different programs (H31). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FatalError } from '../../src/base/errors.ts';
import { LogIndex, type NodeId } from '../../src/base/units.ts';
import { rewindsUnknown } from '../../src/broker/group/messaging/pull/reused-offsets.ts';
import type { ProposeOutcome } from '../../src/replica/replica.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { type ApplyRules, standardApplyRules } from '../../src/store/state/apply-rules.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { liveDumpOf } from '../store/rows.ts';
import { LATER_LEVEL, LATER_PROGRAM, laterRecord } from './later-program.ts';
import { ReplicaGroup } from './replica-group.ts';

const LINE = {
  atMs: 1,
  actor: 'ops',
  action: 'features',
  phase: 'done',
  planHash: '',
  details: '',
  configIndex: LogIndex(0),
};

function raise(level: number): Uint8Array {
  const deed = { kind: 'setFeatureLevel', level } as const;
  return encodeCommandRecord({ kind: 'admin', line: LINE, deed } satisfies Command);
}

/** n3 is older than the others, until it is upgraded. */
async function mixedGroup() {
  const programs = new Map<string, ApplyRules>([['n3', standardApplyRules]]);
  const group = new ReplicaGroup({ rulesOf: (nodeId) => programs.get(nodeId) ?? LATER_PROGRAM });
  for (const nodeId of group.nodeIds) await group.start(nodeId);
  await group.createTopic();
  await group.pinned();
  const old = group.nodeIds[2]!;
  const propose = async (records: Uint8Array): Promise<ProposeOutcome> => {
    let leader = await group.leader();
    if (leader.nodeId === old) {
      await group.outcomeOf(leader.replica.transferLeadership(group.nodeIds[0]!));
      await group.until('another one leads', () => (group.serving?.nodeId ?? old) !== old);
      leader = await group.leader();
    }
    return group.outcomeOf(leader.replica.propose({ records, messageRecordAt: [] }));
  };
  return { group, programs, old, propose };
}

async function assertSame(group: ReplicaGroup): Promise<void> {
  await group.allApplied();
  await group.until('all is in the databases', () =>
    [...group.running.values()].every(({ replica }) => replica.state.unflushedEntries === 0),
  );
  const nodes = [...group.running.values()];
  const views = nodes.map(({ nodeId, replica }) => {
    return { digest: replica.state.digest(), rows: liveDumpOf(group.kvs.get(nodeId)!) };
  });
  for (const view of views) assert.deepEqual(view, views[0]);
}

test('a recovery marks the reused offsets of a log of level 1, and lowers no level', async () => {
  const group = await ReplicaGroup.started({ size: 1 });
  const { replica } = await group.leader();
  const recover = () =>
    group.outcomeOf(replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] }));
  await recover();
  assert.deepEqual([replica.state.featureLevel, rewindsUnknown(replica.state)], [6, true]);
  await group.outcomeOf(replica.propose({ records: raise(7), messageRecordAt: [] }));
  await recover();
  assert.equal(replica.state.featureLevel, 7);
  await group.stopAll();
});

test('a leader proposes nothing above the feature level of its group', async () => {
  const { group, propose } = await mixedGroup();
  assert.deepEqual(await propose(laterRecord()), { kind: 'rejected', why: 'levelTooLow' });
  await assertSame(group);
  await group.stopAll();
});

test('a level that all members support lets the leader propose what takes it', async () => {
  const { group, programs, old, propose } = await mixedGroup();
  await group.stop(old);
  programs.set(old, LATER_PROGRAM);
  await group.start(old);
  assert.equal((await propose(raise(LATER_LEVEL))).kind, 'applied');
  const outcome = await propose(laterRecord());
  assert.ok(outcome.kind === 'applied' && outcome.results[0]?.kind === 'topicRetentionPut');
  await assertSame(group);
  assert.equal(group.node(old).replica.state.topic('t')?.minRetentionMs, 77);
  await group.stopAll();
});

function assertTooOld(error: unknown, words: RegExp): void {
  assert.ok(error instanceof FatalError, String(error));
  assert.equal(error.reason, 'programTooOld');
  assert.match(error.message, words);
}

/** Nobody checked whether n3 is able: an operator with a mind of his own, or a program that was put back. */
test('a node that meets what it does not know stops, keeps its directory, and goes on when it is upgraded', async () => {
  const { group, programs, old, propose } = await mixedGroup();
  assert.equal((await propose(raise(LATER_LEVEL))).kind, 'applied');
  assert.equal((await propose(laterRecord())).kind, 'applied');
  const { failures } = group.node(old);
  await group.until('it has stopped', () => failures.length > 0);
  assertTooOld(failures[0], new RegExp(`feature level ${LATER_LEVEL}`));
  failures.length = 0;
  await group.stop(old);
  const rows = liveDumpOf(group.kvs.get(old)!);
  // Start after start, and nothing is set aside: the group asserts that there is no such event.
  for (let i = 0; i < 2; i++) {
    const node = await startOrFailure(group, old);
    assertTooOld(node, /start that program/);
    assert.deepEqual(liveDumpOf(group.kvs.get(old)!), rows);
  }
  programs.set(old, LATER_PROGRAM);
  await group.start(old);
  await assertSame(group);
  await group.stopAll();
});

/** What was committed is applied before the replica takes part; what was not, a moment later. */
async function startOrFailure(group: ReplicaGroup, nodeId: NodeId): Promise<unknown> {
  try {
    const { failures } = await group.start(nodeId);
    await group.until('it has stopped', () => failures.length > 0);
    const [failure] = failures.splice(0);
    await group.stop(nodeId);
    return failure;
  } catch (error) {
    // The test looks at whatever it is.
    return error;
  }
}
