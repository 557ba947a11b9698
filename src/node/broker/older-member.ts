/** What a node says when it exits because a running member is too old for a rolling upgrade. */
import type { OlderMember } from '../../broker/group/admin/admin-ports.ts';
import { SERVED_LEVEL_MIN } from '../../protocol/level-of.ts';
import { FEATURE_LEVELS } from '../../store/state/features/feature-levels.ts';

const RELEASE_BEFORE = FEATURE_LEVELS[SERVED_LEVEL_MIN - 1]?.version;

export function olderMemberText({ nodeId, version, level }: OlderMember): string {
  return (
    `Member ${nodeId} runs version ${version}, and the broker group is at feature level ${level}. ` +
    'Either stop all nodes of the broker group, and then start the new version on each. ' +
    `Or run ${RELEASE_BEFORE} on all of them, raise the level with ` +
    `\`mq-raft cluster features --finalize ${SERVED_LEVEL_MIN}\`, and then upgrade node by node. ` +
    "The version that ran on this node's directory can still use it"
  );
}
