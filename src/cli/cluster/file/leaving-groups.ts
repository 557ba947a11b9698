/** The broker groups that run, and that the file no longer has. */
import { exactDurationText } from '../../../base/quantities.ts';
import { DEDUP_WINDOW_MS } from '../../../store/state/limits.ts';
import { countedGroups } from '../../production/counted-groups.ts';
import type { ClusterFile, FileGroup } from './cluster-file.ts';
import type { RunningGroup } from './survey.ts';

const RETRIES = { ms: DEDUP_WINDOW_MS, what: 'the retries of producers' };

/**
 * What a higher count would make of a broker group that a lower count retires. That can take days, so the group follows the
 * replacement of a machine meanwhile.
 *
 * @returns undefined unless most of its nodes are those that a count derives
 */
export function countedFormOf(
  { groups }: ClusterFile,
  { name, report }: RunningGroup,
): FileGroup | undefined {
  const isMember = ({ nodeId, raftAddress }: FileGroup['nodes'][number]) =>
    report.members.some((each) => each.nodeId === nodeId && each.raftAddress === raftAddress);
  return groups
    .flatMap((first) => (first.isDerived ? [] : countedGroups(first)))
    .find(
      (each) => each.name === name && 2 * each.nodes.filter(isMember).length > each.nodes.length,
    );
}

/** How long the retirement takes, for the plan. */
export function retirementText(group: RunningGroup | undefined): string {
  const spans = [...(group?.topics ?? [])].flatMap(([name, topic]) => {
    const { minRetentionMs, onceMs = 0, ownedQueueIds = [], unlistedCount = 0 } = topic;
    if (unlistedCount === 0 && ownedQueueIds.length === 0) return [];
    return [
      { ms: onceMs, what: `the idempotency window of topic ${name}` },
      { ms: minRetentionMs, what: `the minimum retention of topic ${name}` },
    ];
  });
  const { ms, what } = spans.reduce((a, b) => (b.ms > a.ms ? b : a), RETRIES);
  return `takes up to ${exactDurationText(ms)} for ${what}, and longer while messages are unconsumed`;
}
