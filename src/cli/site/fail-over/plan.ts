/** Decides what a failover does with one broker group, and what it can lose. Pure. */
import type { Kept, Loss } from '../../../protocol/requests/fail-over.ts';
import { liftPhrase, type SitesReport } from '../../../protocol/requests/sites.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import type { SurveyedGroup, SurveyedNode } from './survey.ts';

export interface ForcePlan {
  readonly step: 'force';
  readonly name: string;
  readonly survivors: readonly SurveyedNode[];
  readonly removed: readonly string[];
  readonly kept: Kept;
  readonly loss: Loss;
}

/** An earlier run has forced the members. */
export interface FinishPlan {
  readonly step: 'finish';
  readonly name: string;
  readonly survivors: readonly SurveyedNode[];
  readonly loss: Loss;
}

export interface OtherPlan {
  readonly step: 'none' | 'refused';
  readonly name: string;
  readonly why: string;
}

export type GroupPlan = ForcePlan | FinishPlan | OtherPlan;

/** @param without the members of the region that the operator gives up */
export function planOf(
  group: SurveyedGroup,
  region: string,
  without: readonly string[],
): GroupPlan {
  const { name, nodes } = group;
  const other = (step: OtherPlan['step'], why: string) => ({ step, name, why });
  const there = nodes.filter((node) => regionOf(node.sites, node.nodeId) === region);
  const leader = nodes.find(({ isServing }) => isServing);
  const newest = newestOf(there.length > 0 ? there : nodes);
  if (newest === undefined) return other('refused', 'none of its nodes answers');
  const { sites, loss } = newest;
  const inRegion = sites.members.filter((member) => member.region === region);
  if (inRegion.length === 0 && leader !== undefined) {
    return other('none', `it has no member in ${region}, and ${leader.nodeId} leads it`);
  }
  const isBusy = (id: string) => group.refusals.has(addressOf(newest, id));
  const busy = inRegion.find(({ nodeId }) => isBusy(nodeId))?.nodeId;
  if (busy !== undefined) {
    const why = group.refusals.get(addressOf(newest, busy))?.message;
    return other('refused', `${busy} runs and cannot take part: ${why}. Wait for it, or stop it`);
  }
  const survivors = there.filter((node) => !node.isInstalling && isMember(sites, node.nodeId));
  const has = (id: string) => survivors.some(({ nodeId }) => nodeId === id);
  const logged = Math.max(0, ...survivors.map(({ lastTerm }) => incarnationOf(lastTerm)));
  const isFenced = survivors.some(({ term }) => incarnationOf(term) > logged);
  const votes = (id: string) => there.some(({ nodeId }) => nodeId === id);
  if (!isFenced && survivors.length > 0 && hasMajority(sites, votes)) {
    if (loss !== undefined) return { step: 'finish', name, survivors, loss };
    const lift = sites.policy.commitsInTwo === undefined ? '' : '; it may need `mq-raft site lift`';
    return other('none', `a majority of its voters runs in ${region}${lift}`);
  }
  const isUp = (id: string): boolean =>
    nodes.some(({ nodeId }) => nodeId === id) ||
    isBusy(id) ||
    there.some(({ members }) => members.some((each) => each.nodeId === id && each.isConnected));
  const outside = [
    ...new Set([...votersOf(sites), ...nodes.flatMap((node) => votersOf(node.sites))]),
  ];
  const alive = outside.filter((id) => regionOf(sites, id) !== region && isUp(id));
  if (alive.length > 0) {
    const todo = leader === undefined ? 'Stop it' : '`mq-raft site switch-over` loses nothing';
    return other('refused', `the old site still answers (${alive.join(', ')}). ${todo}`);
  }
  const best = survivors.toSorted((a, b) => b.kept.lastIndex - a.kept.lastIndex)[0];
  if (best === undefined)
    return other('refused', `no member in ${region} answers with a usable log`);
  const removed = sites.members.map(({ nodeId }) => nodeId).filter((id) => !has(id));
  const missing = removed.filter((id) => regionOf(sites, id) === region);
  if (missing.some((id) => !without.includes(id))) {
    const todo = `Start them, or abandon them with --without ${missing.join()}`;
    return other(
      'refused',
      `members in ${region} cannot take part, and may have newer entries. ${todo}`,
    );
  }
  return {
    step: 'force',
    name,
    survivors,
    removed,
    kept: best.kept,
    loss: lossOf(sites, has),
  };
}

/** The survivors know the rules of their own log only. The old site may have changed them in the part that is lost. */
function lossOf(sites: SitesReport, has: (nodeId: string) => boolean): Loss {
  const { commitsInTwo: kind, standbyLagMaxMessages: lagMax, lifted } = sites.policy;
  const unseen = 'unless the old site lifted that rule or changed its members unseen';
  const lost = sites.members.filter(({ nodeId }) => !has(nodeId));
  const lostVoters = lost.filter(({ nodeId }) => votersOf(sites).includes(nodeId));
  if (kind !== undefined && new Set(lostVoters.map((member) => member[kind])).size < 2) {
    const sentence = `No acknowledged message is lost: each was stored in two ${kind}s, ${unseen}`;
    return { messagesMax: 0, sentence };
  }
  const standbys = sites.members.filter(({ isStandby }) => isStandby);
  const silent = standbys.map(({ nodeId }) => nodeId).filter((id) => !has(id));
  if (lagMax !== undefined && standbys.length > 0 && silent.length === 0) {
    const sentence = `At most ${lagMax} acknowledged messages are lost (standby-lag-max), ${unseen}`;
    return { messagesMax: lagMax, sentence };
  }
  let why = 'no rule bounds the loss';
  if (lifted !== undefined) why = liftPhrase(lifted).message;
  if (kind !== undefined) why = `the voters that do not take part are in two ${kind}s`;
  if (lagMax !== undefined && silent.length > 0)
    why = 'standby-lag-max holds for the best standby, and not all of them take part';
  return { sentence: `How many acknowledged messages are lost is unknown: ${why}` };
}

/** The node with the latest membership. */
function newestOf(nodes: readonly SurveyedNode[]): SurveyedNode | undefined {
  return nodes.toSorted(
    ({ sites: a }, { sites: b }) => numberOf(b) - numberOf(a) || b.configIndex - a.configIndex,
  )[0];
}

function numberOf({ incarnation }: SitesReport): number {
  return incarnation?.number ?? 0;
}

function votersOf({ voters, outgoing }: SitesReport): readonly string[] {
  return [...voters, ...outgoing];
}

function hasMajority({ voters, outgoing }: SitesReport, has: (id: string) => boolean): boolean {
  const holds = (set: readonly string[]) => 2 * set.filter(has).length > set.length;
  return holds(voters) && (outgoing.length === 0 || holds(outgoing));
}

function isMember({ members }: SitesReport, id: string): boolean {
  return members.some(({ nodeId }) => nodeId === id);
}

function regionOf({ members }: SitesReport, id: string): string | undefined {
  return members.find(({ nodeId }) => nodeId === id)?.region;
}

function addressOf({ members }: SurveyedNode, id: string): string {
  return members.find(({ nodeId }) => nodeId === id)?.raftAddress ?? '';
}
