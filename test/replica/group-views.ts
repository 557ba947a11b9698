/** What tests ask of a group and its outcomes. */
import assert from 'node:assert/strict';
import { LogIndex } from '../../src/base/units.ts';
import type { ProposeOutcome } from '../../src/replica/replica.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import type { ReplicaGroup, RunningNode } from './replica-group.ts';

export function dataEntries(node: RunningNode): number {
  const last = node.replica.status().lastIndex;
  const entries = node.log.cachedEntries(1 as LogIndex, last) ?? [];
  return entries.filter((entry) => entry.desc.type === 'data').length;
}

export function storedOf(outcome: ProposeOutcome) {
  assert.equal(outcome.kind, 'applied');
  if (outcome.kind !== 'applied') throw new Error('not applied');
  return outcome.results.map((result) => {
    assert.ok(result.kind === 'messageStored');
    return result;
  });
}

export function assertSameLogs(group: ReplicaGroup): void {
  const logs = [...group.running.values()].map((node) => {
    const last = node.replica.status().lastIndex;
    return Buffer.concat(
      (node.log.cachedEntries(1 as LogIndex, last) ?? []).map((entry) => entry.bytes),
    ).toString('hex');
  });
  assert.equal(new Set(logs).size, 1, 'all logs are the same bytes');
}

export const nextOffset = (node: RunningNode, queueId = 0) =>
  node.replica.state.queueRange('t', queueId).next;

/** The group gives up all but the last segments. @returns the first entry that stays */
export async function expire(group: ReplicaGroup, keptSegments = 1): Promise<LogIndex> {
  const leader = await group.leader();
  const { segments } = leader.replica.logExtent(false);
  const start = segments.at(-keptSegments)!;
  const records = encodeCommandRecord({
    kind: 'advanceLogStart',
    firstIndex: start.firstIndex,
    physicalOffset: start.physicalOffset,
    reason: 'size',
    storeTimestampMs: 0,
    atMs: 1,
  });
  const outcome = await group.outcomeOf(leader.replica.propose({ records, messageRecordAt: [] }));
  assert.ok(outcome.kind === 'applied' && outcome.results[0]?.kind === 'logStartAdvanced');
  assert.ok(outcome.results[0].advanced);
  return start.firstIndex;
}

/** Also creates the topic. */
export async function raiseToLevel3(group: ReplicaGroup): Promise<void> {
  await group.pinned();
  await group.createTopic();
  const line = { atMs: 1, actor: 'ops', action: 'features', planHash: '', details: '' };
  const records = encodeCommandRecord({
    kind: 'admin',
    line: { ...line, phase: 'done', configIndex: LogIndex(0) },
    deed: { kind: 'setFeatureLevel', level: 3 },
  });
  await group.outcomeOf((await group.leader()).replica.propose({ records, messageRecordAt: [] }));
}
