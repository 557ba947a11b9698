/** `mq-raft machine`: one command for all brokers of a machine. */
import type { Command } from 'commander';
import {
  changeAll,
  GroupAdmin,
  type GroupNode,
  inEach,
  membersOn,
  requireMachine,
} from '../cluster/machines/group-admin.ts';
import { RollingRestart } from '../cluster/restart-nodes.ts';
import { missingWithout } from '../cluster/restart-order.ts';
import { addRestartOptions, type RestartFlags } from '../cluster/rolling-restart.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { requireAllGroups, requireWholeCluster } from '../invocation/silent-groups.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { plural } from '../output/text.ts';
import type { RunCli } from '../support/support-files.ts';
import { hostArgument } from './host-argument.ts';
import { replaceVerb } from './replace-machine.ts';

const drain = drainVerb(
  'drain',
  'move leaders and clients off a machine, so that it can be stopped',
  `Refused if a broker group would have no quorum without the machine.
If interrupted, rerun the command.

Examples:
  mq-raft machine drain 10.0.0.3`,
);

const undrain = drainVerb(
  'undrain',
  'let the brokers of a machine lead and serve clients again',
  'Examples:\n  mq-raft machine undrain 10.0.0.3',
);

const restart: Verb = {
  name: 'restart',
  short: null,
  description: 'restart or upgrade the brokers of one machine, without a failed send',
  help: `One step of mq-raft rolling-restart. The machine may be drained already, and is
undrained at the end.

Examples:
  mq-raft machine restart 10.0.0.3 \\
    --command 'ssh {host} sudo systemctl restart mq-raft-brokers.target'`,
  build: (command, run) =>
    void addRestartOptions(hostArgument(command)).action(
      (machine: string, flags: RestartFlags, self: Command) =>
        run(self, async (invocation) => {
          await requireAllVisible(invocation);
          const options = { machine, command: flags.command ?? null, sinceMs: flags.since ?? null };
          return new RollingRestart(invocation, options).run();
        }),
    ),
};

export function addMachineCommand(program: Command, run: Run, runCli: RunCli): readonly Command[] {
  const description = 'all brokers of one machine: drain, undrain, restart, replace';
  const verbs = [drain, undrain, restart, replaceVerb(runCli)];
  return addNoun(program, { name: 'machine', description, verbs }, run);
}

/** A broker group that the command cannot see could lose its quorum. @throws CliError */
async function requireAllVisible(invocation: Invocation): Promise<void> {
  await requireWholeCluster(invocation);
  requireAllGroups(invocation);
}

function drainVerb(name: 'drain' | 'undrain', description: string, help: string): Verb {
  return {
    name,
    short: null,
    description,
    help,
    build: (command, run) =>
      void hostArgument(command)
        .option('--dry-run', 'run the checks, and change nothing')
        .action((machine: string, { dryRun }: { readonly dryRun?: true }, self: Command) =>
          run(
            self,
            (each) => changeMachine(each, { kind: name, machine, isDryRun: dryRun === true }),
            'change',
          ),
        ),
  };
}

interface MachineChange {
  readonly kind: 'drain' | 'undrain';
  readonly machine: string;
  readonly isDryRun: boolean;
}

async function changeMachine(invocation: Invocation, change: MachineChange): Promise<CliExit> {
  const { environment, output, paint, print } = invocation;
  const { kind, machine, isDryRun } = change;
  let doing = 'asking the broker groups';
  const progress = new Progress(environment.stderr, environment.clock, () => `${doing} ...`);
  let nodes: readonly GroupNode[];
  try {
    await requireAllVisible(invocation);
    const groups = await GroupAdmin.all(invocation);
    nodes = await checkedVoters(groups, change);
    for (const group of groups) group.isPatient = true;
    const onPending = (sentence: string) => {
      doing = sentence;
    };
    const answers = await changeAll(invocation, kind, isDryRun ? [] : nodes, onPending);
    for (const [at, { sentence }] of answers.entries())
      progress.say(`${nodes[at]?.group.name ?? machine}: ${sentence}`);
    // Draining takes time, and another machine may have failed meanwhile.
    if (kind === 'drain' && !isDryRun)
      await checkedVoters(groups, change, 'drained, but do not stop it');
  } finally {
    progress.stop();
  }
  const ids = nodes.map(({ group, member }) => ({ group: group.name, id: member.nodeId }));
  const what = `${machine} ${isDryRun ? 'can be' : 'is'} ${kind}ed, with ${plural(ids.length, 'voter')}`;
  if (output === 'json')
    print(jsonLine({ kind: 'machineChanged', action: kind, machine, isDryRun, nodes: ids }));
  else print(isDryRun ? `${what}. Nothing was changed.\n` : `${paint('done', 'good')}: ${what}\n`);
  return CLI_EXIT.ok;
}

/** All groups are checked before any is changed. @throws CliError */
async function checkedVoters(
  groups: readonly GroupAdmin[],
  { kind, machine }: MachineChange,
  verdict = 'refused, nothing was changed',
): Promise<readonly GroupNode[]> {
  const seen = await inEach(groups, async (group) => ({ group, report: await group.members() }));
  requireMachine(
    machine,
    seen.map(({ report }) => report),
  );
  const lacks = seen.flatMap(({ report }) => {
    const away = membersOn(machine, report).map(({ nodeId }) => nodeId);
    const why = kind === 'drain' ? missingWithout(report, away) : null;
    return why === null ? [] : `${report.groupId}: ${why}`;
  });
  if (lacks.length > 0) {
    const todo = 'bring the other voters back first; `mq-raft status` shows them';
    const what = `machine drain ${machine}: ${verdict}`;
    throw new CliError({ exit: CLI_EXIT.refused, what, why: lacks.join('\n'), todo });
  }
  const nodes = seen.flatMap(({ group, report }) =>
    membersOn(machine, report)
      .filter(({ nodeId }) => report.voters.includes(nodeId))
      .map((member) => ({ group, member })),
  );
  await inEach(nodes, async ({ group, member }) => {
    const failed = await group.failedChecks({ kind, nodeId: member.nodeId });
    if (failed.length > 0) throw group.refusal(`machine ${kind} ${machine}`, failed);
  });
  return nodes;
}
