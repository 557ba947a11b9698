/** A plan counts the nodes that may fail. That misleads if voters share a machine, so the plan then names the machines. */
import { machineOf } from '../../base/machine.ts';
import { lossPhrase, stoppedByLoss } from '../../client/machine-risks.ts';
import type { AdminChange } from '../../protocol/admin/admin.ts';
import type { Plan } from '../../protocol/admin/admin-plan.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { printable } from '../output/text.ts';
import { askGroup } from './admin-question.ts';

/** @returns a line; nothing if each voter has its own machine, or all are on one, as in a test cluster */
export async function sharedMachinesText(
  invocation: Invocation,
  change: AdminChange,
  { steps }: Plan,
): Promise<string> {
  if (change.kind !== 'promote' && change.kind !== 'remove' && change.kind !== 'replace') return '';
  const { voters = [], live = [] } = steps.flatMap(({ quorums }) => quorums).at(-1) ?? {};
  const { report } = await askGroup(invocation, { kind: 'members' });
  const members = voters.map((nodeId) => {
    const member = report.members.find((each) => each.nodeId === nodeId);
    const raftAddress =
      member?.raftAddress ?? (change.kind === 'replace' ? change.raftAddress : '');
    return { ...member, nodeId, raftAddress, isLive: live.includes(nodeId) };
  });
  const { size } = new Set(members.map(({ raftAddress }) => machineOf(raftAddress)));
  if (size < 2 || size === members.length) return '';
  const stopped = stoppedByLoss([{ ...report, voters, outgoing: [], members }]);
  return `Afterwards, voters share a machine: ${printable(lossPhrase(stopped).message)}.\n`;
}
