/** Offers the other nodes when the one that serves the page has stopped answering. */
import type { VNode } from 'preact';
import { machineOf } from '../base/machine.ts';
import type { NodeRow, Session } from './api.ts';
import { useAnswer } from './ask.ts';
import { useWords } from './language.ts';

/** Only the addresses are needed, and the last answer stays. */
const PERIOD_MS = 60_000;
const OFFERED_MAX = 6;
const LOOPBACK = /^(127\.|localhost:|\[::1\])/;

export function OtherNodes({
  isSilent,
  session,
}: {
  readonly session: Session;
  readonly isSilent: boolean;
}): VNode | null {
  const { common } = useWords();
  const { answer } = useAnswer('overview', {}, PERIOD_MS);
  if (!isSilent) return null;
  const isAway = ({ state }: NodeRow): number => Number(state === 'unreachable');
  const others = (answer?.groups ?? [])
    .flatMap(({ group, nodes }) =>
      nodes.filter(({ nodeId }) => group !== session.groupId || nodeId !== session.nodeId),
    )
    .sort((a, b) => isAway(a) - isAway(b))
    .slice(0, OFFERED_MAX);
  return (
    <p class="notice bad" role="alert">
      {common.ownNodeSilent(session.nodeId)} {others.length > 0 && common.otherNodes}
      {others.map((node) => (
        <span key={node.raft}>
          {' '}
          <NodeLink node={node} />
        </span>
      ))}
    </p>
  );
}

/** Opens the same view there. A node whose page listens only on its own machine gets no link from another. */
export function NodeLink({ node: { http, nodeId, raft } }: { readonly node: NodeRow }): VNode {
  const isHidden = http === null || (LOOPBACK.test(http) && !LOOPBACK.test(raft));
  if (isHidden) return <span>{`${nodeId} (${machineOf(raft)})`}</span>;
  return <a href={`//${http}/${location.hash}`}>{nodeId}</a>;
}
