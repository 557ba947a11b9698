/** The commands that bring the members and the site rules of one broker group to what the file says. */
import type { LineProblem } from '../../../config/yaml-file.ts';
import type { MemberReport } from '../../../protocol/admin/admin-report.ts';
import { locationFlags, type PolicyChange, policyFlags } from '../../../protocol/requests/sites.ts';
import { IN_PLACE_RISKS } from '../../member/replace-in-place.ts';
import type { FileGroup, FileNode } from './cluster-file.ts';
import type { RunningGroup } from './survey.ts';

export interface Step {
  /** The arguments of `mq-raft`. */
  readonly words: readonly string[];
  /** What must happen first; null if the step can run now. */
  readonly awaits: string | null;
  /** A `change` step takes the options of a membership change. `removal`, `rule`, `retirement`, `topicLoss` and `key` need confirmation. */
  readonly kind:
    | 'change'
    | 'removal'
    | 'rule'
    | 'retirement'
    | 'cancellation'
    | 'setting'
    | 'topic'
    | 'topicLoss'
    | 'key';
  /** Explains the step in the plan. */
  readonly remark?: string;
  /** The node for which the step writes a folder. */
  readonly adds?: FileNode;
  /** It removes a dead node whose address a new one takes. */
  readonly freesAddress?: true;
}

export interface Changes {
  readonly steps: Step[];
  /** Nodes that were added and have not joined. */
  readonly joining: { readonly group: string; readonly node: FileNode }[];
  /** Parts of the running cluster that the file omits, and that are kept. */
  readonly kept: string[];
  readonly problems: LineProblem[];
}

const flagWords = (flags: string): readonly string[] => flags.split(' ').filter(Boolean);

export function addStep(group: string, node: FileNode, awaits: string | null): Step {
  const { nodeId, raftAddress, isStandby } = node;
  const flags = [...(isStandby ? ['--as-standby'] : []), ...flagWords(locationFlags(node))];
  const words = ['member', 'add', nodeId, '--addr', raftAddress, ...flags, '--broker-group', group];
  return { words, awaits, kind: 'change', adds: node };
}

export function sitesSteps(
  { name, sites }: FileGroup,
  now: RunningGroup['policy'],
  awaits: string | null,
): readonly Step[] {
  const { survives, commitsInTwo, leaders, standbyLagMaxMessages: lagMax } = sites;
  // An operator has lifted the rule in an emergency, and only an operator knows when that is over.
  const rule = now.lifted?.rule ?? now.commitsInTwo ?? 'off';
  const change: PolicyChange = {
    ...(survives !== (now.survives ?? 'off') && { survives }),
    ...(commitsInTwo !== rule && { commitsInTwo }),
    ...(leaders?.zones.join() !== (now.leaderZones ?? []).join() && { leaders }),
    ...(lagMax !== (now.standbyLagMaxMessages ?? 0) && { standbyLagMaxMessages: lagMax }),
  };
  const flags = flagWords(policyFlags(change));
  const isWeighty = (change.commitsInTwo ?? change.standbyLagMaxMessages) !== undefined;
  const words = ['site', 'set', ...flags, '--broker-group', name];
  return flags.length === 0 ? [] : [{ words, awaits, kind: isWeighty ? 'rule' : 'change' }];
}

export function compareGroup(
  wanted: FileGroup,
  running: RunningGroup,
  prunes: boolean,
  changes: Changes,
): void {
  const { name, nodes } = wanted;
  const { members, removed } = running.report;
  const problemCount = changes.problems.length;
  const displaced = displacedIn(wanted, running, prunes, changes);
  const steps: Step[] = displaced.length === 0 ? [] : [displacementStep(name, displaced)];
  const awaitsRoom = displaced.length === 0 ? null : 'the previous step';
  for (const node of nodes) {
    const member = members.find(({ nodeId }) => nodeId === node.nodeId);
    const what = removed.some((id) => id === node.nodeId)
      ? `${node.nodeId} was removed from ${name}, and an id is never used again; give the machine a new one, or update the file with \`mq-raft cluster export\``
      : member && contradiction(node, member, name);
    if (what) changes.problems.push({ line: node.line, what });
    else if (member === undefined) steps.push(addStep(name, node, awaitsRoom));
    else if (member.isJoining) changes.joining.push({ group: name, node });
    else if (
      (node.region ?? member.region) !== member.region ||
      (node.zone ?? member.zone) !== member.zone
    ) {
      const words = [
        'site',
        'locate',
        node.nodeId,
        ...flagWords(locationFlags(node)),
        '--broker-group',
        name,
      ];
      steps.push({ words, awaits: null, kind: 'change' });
    }
  }
  if (changes.problems.length > problemCount) return;
  const report = {
    ...running.report,
    members: members.filter((each) => !displaced.includes(each)),
  };
  steps.push(...voterSteps(wanted, { ...running, report }, prunes, changes));
  const isSettled = steps.length === 0 && changes.joining.every(({ group }) => group !== name);
  changes.steps.push(
    ...steps,
    ...sitesSteps(wanted, running.policy, isSettled ? null : `the members of ${name}`),
  );
}

/** The members whose address the file gives to a new node, as after the loss of a disk. */
function displacedIn(
  { name, nodes }: FileGroup,
  { report }: RunningGroup,
  prunes: boolean,
  changes: Changes,
): readonly MemberReport[] {
  const displaced: MemberReport[] = [];
  for (const member of report.members) {
    const { nodeId, raftAddress, isLive } = member;
    const heir = nodes.find((node) => node.raftAddress === raftAddress);
    if (heir === undefined || nodes.some((node) => node.nodeId === nodeId)) continue;
    // A reused id is reported separately.
    if (
      [...report.removed, ...report.members.map((each) => each.nodeId)].some(
        (id) => id === heir.nodeId,
      )
    )
      continue;
    const what = isLive
      ? `${nodeId} is running at ${raftAddress}; stop it, or give ${heir.nodeId} another machine`
      : `${heir.nodeId} would replace ${nodeId} in ${name}, which needs --prune`;
    if (isLive || !prunes) changes.problems.push({ line: heir.line, what });
    else displaced.push(member);
  }
  return displaced;
}

function displacementStep(group: string, members: readonly MemberReport[]): Step {
  const risks = members.some(({ role }) => role === 'voter') ? IN_PLACE_RISKS : [];
  const flags = [...risks.flatMap((risk) => ['--allow', risk]), '--broker-group', group];
  return {
    words: ['member', 'remove', ...members.map(({ nodeId }) => nodeId), ...flags],
    awaits: null,
    kind: 'removal',
    freesAddress: true,
    remark: 'down; frees the address for the new node',
  };
}

function contradiction(node: FileNode, member: MemberReport, group: string): string | null {
  const { nodeId, raftAddress, isStandby, region } = node;
  if (raftAddress !== member.raftAddress)
    return `${nodeId} runs at ${member.raftAddress}; a node on another machine needs a new id`;
  if (isStandby === (member.isStandby === true)) return null;
  const role = member.isStandby ? 'a standby' : member.role === 'learner' ? 'a learner' : 'a voter';
  const back =
    isStandby || region === undefined ? '' : `, or run \`mq-raft site switch-over --to ${region}\``;
  return `${nodeId} is ${role} of ${group}, and apply does not change roles; update the file with \`mq-raft cluster export\`${back}`;
}

/** Nobody gets or loses a vote before all new voters have the log. */
function voterSteps(
  wanted: FileGroup,
  running: RunningGroup,
  prunes: boolean,
  changes: Changes,
): readonly Step[] {
  const { name, nodes, line } = wanted;
  const { members, voters } = running.report;
  const newcomers = nodes.filter(
    ({ nodeId, isStandby }) => !isStandby && voters.every((id) => id !== nodeId),
  );
  const extras = members.filter((member) => nodes.every(({ nodeId }) => nodeId !== member.nodeId));
  const leavers = extras.filter(({ nodeId }) => voters.includes(nodeId));
  const idsOf = (all: readonly { readonly nodeId: string }[]) => all.map(({ nodeId }) => nodeId);
  if (!prunes && leavers.length > 0 && newcomers.length > 0) {
    const what = `${idsOf(newcomers).join(', ')} would replace ${idsOf(leavers).join(', ')} in ${name}, which needs --prune`;
    changes.problems.push({ line: newcomers[0]?.line ?? line, what });
    return [];
  }
  if (!prunes) changes.kept.push(...extras.map(({ nodeId }) => `node ${nodeId} of ${name}`));
  const lacking = (all: readonly FileNode[]) => {
    const behind = idsOf(all).filter((nodeId) => !running.caughtUp.includes(nodeId));
    return behind.length === 0 ? null : `${behind.join(', ')} to copy the log`;
  };
  const steps: Step[] = [];
  const push = (kind: Step['kind'], words: readonly string[], needed = newcomers): void => {
    const awaits = lacking(needed) ?? (steps.length === 0 ? null : 'the previous step');
    steps.push({ words: ['member', ...words, '--broker-group', name], awaits, kind });
  };
  const pairs = prunes ? pairsOf(leavers, newcomers, running.report.lock?.action) : [];
  for (const [old, node] of pairs)
    push('removal', ['replace', old.nodeId, node.nodeId, '--planned'], [node]);
  const promoted = newcomers.filter((node) => pairs.every(([, paired]) => paired !== node));
  if (promoted.length > 0) push('change', ['promote', ...idsOf(promoted)]);
  const gone = prunes ? extras.filter((member) => pairs.every(([old]) => old !== member)) : [];
  // A standby is removed only when the remaining ones can take over. A standby that never joined holds nothing.
  const staying = gone.every(({ isJoining }) => isJoining)
    ? []
    : nodes.filter(({ isStandby }) => isStandby);
  if (gone.length > 0)
    push(
      'removal',
      ['remove', ...idsOf(gone)],
      gone.some(({ isStandby }) => isStandby) ? staying : [],
    );
  return steps;
}

/** Pairs the replacement that is under way first, then dead nodes; each within its zone, if possible. */
function pairsOf(leavers: readonly MemberReport[], newcomers: readonly FileNode[], underWay = '') {
  const [, lockedOld, lockedNew] = underWay.startsWith('replace ') ? underWay.split(' ') : [];
  const rankOf = ({ nodeId, isLive }: MemberReport) => (nodeId === lockedOld ? 0 : isLive ? 2 : 1);
  const all = leavers
    .flatMap((old) => newcomers.map((node) => [old, node] as const))
    .map(([old, node]) => {
      const isLocked = old.nodeId === lockedOld && node.nodeId === lockedNew;
      return { old, node, cost: isLocked ? 0 : node.zone === (old.zone || undefined) ? 1 : 2 };
    })
    .sort((a, b) => a.cost - b.cost || rankOf(a.old) - rankOf(b.old));
  const pairs: (readonly [MemberReport, FileNode])[] = [];
  for (const { old, node } of all) {
    if (pairs.every(([taken, paired]) => taken !== old && paired !== node)) pairs.push([old, node]);
  }
  return pairs.sort(([a], [b]) => rankOf(a) - rankOf(b));
}
