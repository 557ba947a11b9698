/** `mq-raft node`: one node of the group. */

import type { Command } from 'commander';
import type { AdminChange } from '../../protocol/admin/admin.ts';
import type { MemberHealth } from '../../protocol/admin/admin-report.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import { runChange } from '../change/change.ts';
import { changeEachGroup } from '../change/change-each-group.ts';
import {
  addChangeOptions,
  brokerGroupOption,
  type ChangeFlags,
  WAIT_COPY_MS,
} from '../change/change-options.ts';
import { healthLines, memberHealthJson } from '../cluster/doctor-output.ts';
import { CliError } from '../invocation/cli-error.ts';
import { forEachGroup } from '../invocation/each-group.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { nodeIdOf } from '../invocation/members.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { nodeArgument } from '../member/member.ts';
import { jsonLine } from '../output/json.ts';

const status: Verb = {
  name: 'status',
  short: null,
  description: 'show node state, log, disk and sync times; needs no leader',
  help: `Examples:
  mq-raft node status
  mq-raft node status n2 -o json`,
  build: (command, run) =>
    void command
      .argument('[node]', 'a node (default: all)')
      .addOption(brokerGroupOption())
      .action((name: string | undefined, _options, self: Command) =>
        forEachGroup(run)(self, (invocation) => showNodes(invocation, name ?? null, () => true)),
      ),
};

const repair: Verb = {
  name: 'repair',
  short: 'repair',
  description: 'show the progress of log repairs; needs no leader',
  help: `A node repairs its log by itself when it finds damage.
Exit code 8 while a repair is running.

Examples:
  mq-raft node repair --status
  mq-raft repair n3 --status`,
  build: (command, run) =>
    void command
      .argument('[node]', 'a node (default: all)')
      .option('--status', 'show progress (the default)')
      .addOption(brokerGroupOption())
      .action((name: string | undefined, _options, self: Command) =>
        forEachGroup(run)(self, (invocation) => showRepairs(invocation, name ?? null)),
      ),
};

const drain = changeVerb(
  'drain',
  'move leadership and clients off a node before a restart',
  `Routes omit the node until undrain. Clients refresh routes every 30 s, and the
node keeps serving meanwhile. After a minute the command stops waiting and
reports how many clients remain. --no-wait does not wait for clients.

Examples:
  mq-raft node drain n1
  mq-raft rolling-restart --plan`,
);

const undrain = changeVerb(
  'undrain',
  'let a drained node lead again, and clients come back to it',
  'Examples:\n  mq-raft node undrain n1',
);

const snapshot = changeVerb(
  'snapshot',
  'take a snapshot of the derived state of a node now',
  'Examples:\n  mq-raft node snapshot n2',
);

const scrub = changeVerb(
  'scrub',
  'start checking the whole log of a node in the background',
  'Examples:\n  mq-raft node scrub n2\n  mq-raft node status n2',
);

export function addNodeCommand(program: Command, run: Run): readonly Command[] {
  const description = 'one node: drain, undrain, status, snapshot, scrub';
  const verbs = [status, drain, undrain, snapshot, scrub, repair];
  return addNoun(program, { name: 'node', description, verbs }, run);
}

type NodeChange = Extract<AdminChange, { kind: 'drain' | 'undrain' | 'snapshot' | 'scrub' }>;

function changeVerb(name: NodeChange['kind'], description: string, help: string): Verb {
  return {
    name,
    short: name,
    description,
    help,
    build: (command, run) =>
      void addChangeOptions(nodeArgument(command, 'a member')).action(
        (node: string, options: ChangeFlags, self: Command) =>
          run(
            self,
            (invocation) => {
              const change = { kind: name, nodeId: nodeIdOf(node) };
              const waitMs = name === 'snapshot' ? { waitMs: WAIT_COPY_MS } : {};
              // Groups may use the same node ids, so what affects clients needs the group's name.
              const runIt = name === 'snapshot' || name === 'scrub' ? changeEachGroup : runChange;
              return runIt(invocation, change, options, { confirm: null, ...waitMs });
            },
            'change',
          ),
      ),
  };
}

async function showNodes(
  invocation: Invocation,
  name: string | null,
  isShown: (node: MemberHealth) => boolean,
): Promise<CliExit> {
  const { output, paint, print } = invocation;
  const nodes = (await healthOf(invocation, name)).filter(isShown);
  if (output === 'json') print(jsonLine({ kind: 'nodes', nodes: nodes.map(memberHealthJson) }));
  else print(`${healthLines(nodes, invocation.environment.stdout.columns, paint).join('\n')}\n`);
  return nodes.every(({ health }) => health === null) ? CLI_EXIT.unknown : CLI_EXIT.ok;
}

async function showRepairs(invocation: Invocation, name: string | null): Promise<CliExit> {
  const { output, print } = invocation;
  const nodes = await healthOf(invocation, name);
  // A node whose log is not open yet reports that instead of its health.
  const isWhole = nodes.every(({ health, isUnderRepair }) =>
    health === null ? isUnderRepair !== true : health.repair === '',
  );
  if (output === 'json') print(jsonLine({ kind: 'nodes', nodes: nodes.map(memberHealthJson) }));
  else {
    const lines = nodes.map(({ nodeId, health, silence, isUnderRepair }) => {
      if (health === null) return `${nodeId}: ${isUnderRepair ? silence : `no answer: ${silence}`}`;
      return `${nodeId}: ${health.repair === '' ? 'nothing to repair' : health.repair}`;
    });
    print(`${lines.join('\n')}\n`);
  }
  return isWhole ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

/** Asks each node directly, which needs no leader. */
async function healthOf(
  invocation: Invocation,
  name: string | null,
): Promise<readonly MemberHealth[]> {
  const { signal } = invocation;
  const admin = invocation.admin();
  const { nodes } = await admin.group();
  const all = await Promise.all(
    nodes.map(async (node): Promise<MemberHealth> => {
      const health = await admin.nodeHealth(node, signal);
      const nothing = { clockSkewMs: null, roundTripMs: null };
      if (!(health instanceof Error)) {
        return { nodeId: health.nodeId, health, silence: '', ...nothing };
      }
      const nodeId = nodeIdOf(node.nodeId ?? node.raft.replaceAll(/[^A-Za-z0-9_-]/g, '_'));
      const isUnderRepair = hasReason(health, 'underRepair');
      return { nodeId, health: null, silence: health.message, isUnderRepair, ...nothing };
    }),
  );
  const found = all.filter(({ nodeId }) => name === null || nodeId === name);
  if (found.length > 0) return found;
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `There is no node ${name}`,
    why: `there are ${all.map(({ nodeId }) => nodeId).join(', ')}`,
    todo: null,
  });
}
