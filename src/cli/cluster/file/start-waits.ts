/** The brokers that `cluster apply` waits for, and that do not run: not installed yet, or crashed. */
import { slotOf } from '../../../protocol/broker-ports.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import { namesOfSlot } from '../../production/units.ts';
import { probe } from './address-check.ts';
import type { Drift } from './drift.ts';
import type { Survey } from './survey.ts';

/** @returns what follows "waiting for"; empty if all of them run, or nothing is awaited */
export async function startWaits(
  invocation: Invocation,
  { absent, joining, steps }: Drift,
  { groups }: Survey,
): Promise<readonly string[]> {
  const learners = groups
    .flatMap(({ report }) => report.members)
    .filter(({ isJoining, isLive, role }) => role === 'learner' && isLive === false && !isJoining)
    .filter(({ nodeId }) => steps.some(({ awaits }) => awaits?.split(/,? /).includes(nodeId)));
  const awaited = [
    ...absent.flatMap(({ nodes }) => nodes.filter(({ isStandby }) => !isStandby)),
    ...joining.map(({ node }) => node),
    ...learners,
  ];
  const ports = await Promise.all(awaited.map(({ raftAddress }) => probe(invocation, raftAddress)));
  const down = awaited.filter((_, at) => ports[at] !== 'open');
  const [first, second] = down;
  if (first === undefined) return [];
  const { unit } = namesOfSlot(slotOf(first.raftAddress));
  const where = `${first.raftAddress}${second === undefined ? '' : ' and the others'}`;
  return [
    `${down.map(({ nodeId }) => nodeId).join(', ')} to start (nothing answers at ${where}; if it is installed, see \`journalctl -u ${unit}\` there)`,
  ];
}
