/**
 * The history that stranded members share with their broker group. After a rollback a term can have had two leaders, so
 * term and index prove nothing: a term is shared only if its last entry has the same chain checksum. In doubt more is listed,
 * and the broker group recognises the messages that it has.
 */
import type { TermHistory } from '../../../protocol/requests/reconcile.ts';
import { chainAt, type SurveyOptions } from '../disaster-recovery/survivor.ts';
import { viewStore } from '../inspect/store-view.ts';
import { SurvivingHistory } from './surviving-history.ts';

/** @returns null unless all directories belong to stranded members */
export async function strandedHistoryOf(
  answer: TermHistory,
  directories: readonly SurveyOptions[],
): Promise<SurvivingHistory | null> {
  if (answer.stranded === undefined) return null;
  const { members } = answer.stranded;
  const runs = [...answer.stranded.runs];
  for (const options of directories) {
    const identity = (await viewStore(options.disk, options.directory)).superblock.newest?.identity;
    if (!members.some(({ nodeId }) => nodeId === identity?.nodeId)) return null;
    for (const { lastIndex, lastCrc } of runs.toReversed()) {
      if ((await chainAt(options, [lastIndex])).get(lastIndex) === lastCrc) break;
      runs.pop();
    }
  }
  const unsettled = members.filter(({ isSettled }) => !isSettled).map(({ nodeId }) => nodeId);
  return new SurvivingHistory({ ...answer, runs }, unsettled);
}
