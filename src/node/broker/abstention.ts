/** Says why a node takes no part in elections, and what the operator can do. */
import { resolve } from 'node:path';
import { shellWord } from '../../base/shell-word.ts';
import type { ReplicaStatus } from '../../replica/replica.ts';
import { LogPaths } from '../../store/log/segments/log-paths.ts';

export const STRANDED_ADVICE =
  'This node has committed entries that its broker group lacks, and takes no part in the group. Keep its directory, and run: mq-raft check';

export function abstentionOf(
  { awaitedVoters, isStranded }: ReplicaStatus,
  directory: string,
): string | undefined {
  if (isStranded) return STRANDED_ADVICE;
  return awaitedVoters && copyAdvice(directory, awaitedVoters.join(', '));
}

export function copyAdvice(directory: string, awaited: string): string {
  return (
    `The directory is a copy, and may lack acknowledged messages. The node does not vote until it has met ${awaited}, or a leader has caught it up. ` +
    `If the original never ran after it was copied, confirm that with: rm ${shellWord(new LogPaths(resolve(directory)).inode)}`
  );
}
