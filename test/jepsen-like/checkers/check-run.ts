/** All checkers over the evidence of one run. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { GROUP_ID } from '../harness/broker-node.ts';
import { groupOf, groupsOf } from '../harness/placement.ts';
import { EVIDENCE_FILES, type Evidence, readEvidence } from '../history/evidence.ts';
import { checkBank } from './bank.ts';
import { checkDisks } from './disks.ts';
import { checkMachines } from './machines.ts';
import { checkMessageGroups } from './message-groups.ts';
import { checkMessages } from './messages.ts';
import { checkMoves } from './moves.ts';
import { checkNodes } from './nodes.ts';
import { checkRegisters } from './registers.ts';
import { checkSequence } from './sequence.ts';
import { checkSites, farVotersOf } from './sites.ts';
import { checkTimes } from './times.ts';
import { checkTransactions } from './transactions.ts';
import type { Checker, Verdict } from './verdict.ts';

export const CHECKERS: Readonly<Record<string, Checker>> = {
  messages: checkMessages,
  sequence: checkSequence,
  messageGroups: checkMessageGroups,
  times: checkTimes,
  transactions: checkTransactions,
  registers: checkRegisters,
  disks: checkDisks,
  nodes: checkNodes,
};

export function verdictsOn(evidence: Evidence): readonly Verdict[] {
  const { farNodes, laterNodes, workloads } = evidence.plan;
  if (workloads.includes('bank'))
    return [checkBank(evidence), checkDisks(evidence), checkNodes(evidence)];
  if (farNodes !== undefined) {
    const survivors = partOf(evidence, (node) => farVotersOf(evidence.plan).includes(node));
    return [checkSites(evidence), checkDisks(survivors), checkNodes(evidence)];
  }
  if (laterNodes === undefined) return Object.values(CHECKERS).map((check) => check(evidence));
  const isOfMachines = workloads.includes('machines');
  const ofGroups = [...groupsOf(evidence.plan).keys()].flatMap((name) => {
    const part = partOf(evidence, (node) => groupOf(evidence.plan, node) === name);
    if (name === GROUP_ID) return [checkDisks(part), checkNodes(part)];
    const later = { ...part, faults: [] };
    return [checkDisks(later), checkNodes(later)].map((verdict) => {
      return { ...verdict, checker: `${verdict.checker} of ${name}` };
    });
  });
  return [isOfMachines ? checkMachines(evidence) : checkMoves(evidence), ...ofGroups];
}

/** Terms, entries and local offsets can be compared only within one broker group. */
function partOf(evidence: Evidence, isMember: (node: string) => boolean): Evidence {
  const own = <T extends { readonly node: string }>(lines: readonly T[]) =>
    lines.filter(({ node }) => isMember(node));
  const { nodes, statuses, replicas, places } = evidence;
  return {
    ...evidence,
    nodes: own(nodes),
    statuses: own(statuses),
    replicas: own(replicas),
    places: own(places),
  };
}

/** Reads the folder of a run and leaves the verdicts in it. */
export function checkRun(folder: string): readonly Verdict[] {
  const verdicts = verdictsOn(readEvidence(folder));
  writeFileSync(join(folder, EVIDENCE_FILES.verdicts), `${JSON.stringify(verdicts, null, 2)}\n`);
  return verdicts;
}
