/** `mq-raft member`: lists and changes the members of a broker group. */

import { type Command, Option } from 'commander';
import { ALLOWANCES, type Allowance } from '../../protocol/admin/admin-plan.ts';
import { addStaleOption, askGroup, type StaleFlag } from '../change/admin-question.ts';
import { catchupJsonLine, catchupText } from '../change/catchup-output.ts';
import { runChange } from '../change/change.ts';
import { addChangeOptions, type ChangeFlags, WAIT_COPY_MS } from '../change/change-options.ts';
import { shellWord } from '../invocation/command-words.ts';
import { forEachGroup } from '../invocation/each-group.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { groupFlag } from '../invocation/invocation.ts';
import { nodeIdOf } from '../invocation/members.ts';
import { parseAddress } from '../invocation/target.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { addProductionOptions, type ProductionFlags } from '../production/production-flags.ts';
import { joinerFolder } from './joiner-folder.ts';
import { membersJson, membersText } from './members-output.ts';
import { replaceInPlace } from './replace-in-place.ts';

const list: Verb = {
  name: 'list',
  short: 'members',
  description: 'list members with their roles, stores, addresses and pending changes',
  help: `Without a leader, --stale shows what one node knows.

Examples:
  mq-raft member list
  mq-raft member list -o json | jq '.members[] | {nodeId, role, lagBytes}'`,
  build: (command, run) =>
    void addStaleOption(command).action((options: StaleFlag, self: Command) =>
      forEachGroup(run)(self, (invocation) => showMembers(invocation, options)),
    ),
};

interface JoinFlags extends ChangeFlags, ProductionFlags {
  readonly region?: string;
  readonly zone?: string;
}

interface AddOptions extends JoinFlags {
  readonly addr: string;
  readonly asStandby?: true;
}

const add: Verb = {
  name: 'add',
  short: 'add',
  description: 'add a learner; prints the line to run on the new machine',
  help: `A learner holds the log and does not vote. When it has caught up, promote it.
A standby is a learner in another region, for disaster recovery.

Examples:
  mq-raft member add n4 --addr 10.0.0.4:10912 --dry-run
  mq-raft member add n4 --addr 10.0.0.4:10912
  mq-raft member add s1 --addr 10.1.0.1:10912 --as-standby --region west`,
  build: (command, run) =>
    void addJoinOptions(
      nodeArgument(command, 'name of the new node, never used before')
        .requiredOption('--addr <host:port>', 'advertised raft address of the new node')
        .option(
          '--as-standby',
          'add it for disaster recovery: it serves no clients; needs --region',
        ),
    ).action((name: string, options: AddOptions, self: Command) =>
      run(
        self,
        async (invocation) => {
          const raftAddress = parseAddress('--addr', options.addr);
          const change = {
            kind: 'add' as const,
            nodeId: nodeIdOf(name),
            raftAddress,
            ...locationOf(options),
            ...(options.asStandby && { isStandby: true }),
          };
          const role = options.asStandby ? ' --as-standby' : '';
          const typed = `add ${name} --addr ${options.addr}${role}${typedFlags(options)}`;
          const where = groupFlag(invocation) + invocation.targetFlags;
          const next = options.asStandby
            ? `\`mq-raft status${where}\` shows how far ${name} is behind`
            : `when \`mq-raft catchup ${name}${where}\` exits with 0:  mq-raft promote ${name}${where}`;
          const writeFolder = await joinerFolder(invocation, options, change);
          return runChange(invocation, change, options, {
            confirm: null,
            typed,
            next,
            writeFolder,
          });
        },
        'change',
      ),
    ),
};

const SLOW_DISK = 'allow a slow disk, which can slow writes';

interface PromoteOptions extends ChangeFlags {
  readonly allowEven?: true;
  readonly allowSlowDisk?: true;
}

const promote: Verb = {
  name: 'promote',
  short: 'promote',
  description: 'promote caught-up learners to voters in one change',
  help: `Promoting two learners together avoids an intermediate step with four voters.

Examples:
  mq-raft member promote n4 n5 --dry-run
  mq-raft member promote n4 n5
  mq-raft member promote n4 --allow-even`,
  build: (command, run) =>
    void addChangeOptions(
      nodesArgument(command, 'a learner, or several')
        .option('--allow-even', 'allow an even number of voters, which adds no fault tolerance')
        .option('--allow-slow-disk', SLOW_DISK),
    ).action((names: readonly string[], options: PromoteOptions, self: Command) =>
      run(
        self,
        (invocation) => {
          const change = { kind: 'promote' as const, nodeIds: names.map(nodeIdOf) };
          const allow = allowances({
            evenVoters: options.allowEven,
            slowDisk: options.allowSlowDisk,
          });
          const kind = { confirm: null, allow, waitMs: WAIT_COPY_MS };
          return runChange(invocation, change, options, kind);
        },
        'change',
      ),
    ),
};

interface RemoveOptions extends ChangeFlags {
  readonly forceBelow3?: true;
  readonly allowLessTolerance?: true;
  readonly allowEven?: true;
}

const remove: Verb = {
  name: 'remove',
  short: 'remove',
  description: 'remove members permanently, in one change; a leader hands over first',
  help: `A name is never used again, and its directory must be wiped before the machine
serves another node. A dead member is better replaced:
mq-raft member replace OLD NEW

Examples:
  mq-raft member remove n4 n5 --dry-run
  mq-raft member remove n4 n5 --allow-less-tolerance --yes`,
  build: (command, run) =>
    void addChangeOptions(
      nodesArgument(command, 'a member, or several')
        .option('--force-below-3', 'allow fewer than three voters')
        .option('--allow-less-tolerance', 'allow the broker group to tolerate fewer failures')
        .option('--allow-even', 'allow an even number of voters'),
    ).action((names: readonly string[], options: RemoveOptions, self: Command) =>
      run(
        self,
        (invocation) => {
          const nodeIds = names.map(nodeIdOf);
          const change = { kind: 'remove' as const, nodeIds };
          const allow = allowances({
            belowThree: options.forceBelow3,
            lessTolerance: options.allowLessTolerance,
            evenVoters: options.allowEven,
          });
          const [whose, confirm] = [nodeIds.join(', '), nodeIds.join(' ')];
          const next =
            nodeIds.length === 1
              ? `wipe the directory of ${whose} before the machine is used again, and give it a new node id`
              : `wipe the directories of ${whose} before the machines are used again, and give them new node ids`;
          return runChange(invocation, change, options, { confirm, allow, next });
        },
        'change',
      ),
    ),
};

interface ReplaceOptions extends JoinFlags {
  readonly addr?: string;
  readonly planned?: true;
  readonly inPlace?: true;
  readonly allowSlowDisk?: true;
}

const replace: Verb = {
  name: 'replace',
  short: 'replace',
  description: 'replace a member: learner, catch up, one joint change; can be resumed',
  help: `Adds NEW, prints the line to run on its machine, waits until it has the log, and
exchanges the two in one change. If interrupted, rerun the command to resume.
Use --planned for a healthy member, and --in-place after a disk has failed.

Examples:
  mq-raft member replace n3 n4 --addr 10.0.0.4:10912 --dry-run
  mq-raft member replace n3 n4 --addr 10.0.0.4:10912 --yes
  mq-raft member replace n3 n4 --in-place`,
  build: (command, run) =>
    void addJoinOptions(
      nodeArgument(command, 'the member to replace')
        .argument('<new>', 'name of the new node, never used before')
        .option('--addr <host:port>', 'raft address of NEW, unless it was added before')
        .addOption(
          new Option('--in-place', 'NEW takes the address of the dead member').conflicts([
            'addr',
            'region',
            'zone',
            'planned',
          ]),
        )
        .option('--planned', 'allow replacing a healthy member')
        .option('--allow-slow-disk', SLOW_DISK),
    ).action((old: string, name: string, options: ReplaceOptions, self: Command) =>
      run(
        self,
        async (invocation) => {
          const change = {
            kind: 'replace' as const,
            oldNodeId: nodeIdOf(old),
            newNodeId: nodeIdOf(name),
            raftAddress: options.addr === undefined ? '' : parseAddress('--addr', options.addr),
            ...locationOf(options),
          };
          const allow = allowances({
            planned: options.planned,
            slowDisk: options.allowSlowDisk,
          });
          if (options.inPlace) {
            const typed = `replace ${old} ${name} --in-place${typedFlags(options)}`;
            return replaceInPlace(invocation, { ...change, typed, flags: options, allow });
          }
          const next = `wipe the directory of ${old} before its machine is used again, and give it a new node id`;
          const typed = `replace ${old} ${name}${options.addr === undefined ? '' : ` --addr ${options.addr}`}${typedFlags(options)}`;
          const writeFolder = await joinerFolder(invocation, options, {
            ...change,
            nodeId: change.newNodeId,
          });
          const kind = { confirm: old, allow, next, typed, writeFolder, waitMs: WAIT_COPY_MS };
          return runChange(invocation, change, options, kind);
        },
        'change',
      ),
    ),
};

interface TransferOptions extends ChangeFlags {
  readonly to?: string;
}

const transfer: Verb = {
  name: 'transfer',
  short: 'transfer',
  description: 'transfer leadership to the named node or the best candidate',
  help: `Examples:
  mq-raft member transfer
  mq-raft member transfer n2`,
  build: (command, run) =>
    void addChangeOptions(
      command
        .argument('[node]', 'the new leader')
        .option('--to <node>', 'the same as the argument'),
    ).action((node: string | undefined, options: TransferOptions, self: Command) =>
      run(
        self,
        (invocation) => {
          const name = node ?? options.to;
          const to = name === undefined ? null : nodeIdOf(name);
          return runChange(invocation, { kind: 'transfer', to }, options, { confirm: null });
        },
        'change',
      ),
    ),
};

const catchup: Verb = {
  name: 'catchup',
  short: 'catchup',
  description: 'show the progress of a learner: lag, rate and time remaining',
  help: `Exit code 0 when it has caught up, 7 when not yet.

Examples:
  mq-raft member catchup n4`,
  build: (command, run) =>
    void addStaleOption(nodeArgument(command, 'a member')).action(
      (name: string, options: StaleFlag, self: Command) =>
        run(self, (invocation) => showCatchup(invocation, name, options)),
    ),
};

export function addMemberCommand(program: Command, run: Run): readonly Command[] {
  const description = 'manage broker group members: list, add, promote, remove, replace';
  const verbs = [list, add, promote, remove, replace, transfer, catchup];
  return addNoun(program, { name: 'member', description, verbs }, run);
}

async function showMembers(invocation: Invocation, { stale }: StaleFlag): Promise<CliExit> {
  const { output, paint, print } = invocation;
  const { report } = await askGroup(invocation, { kind: 'members' }, stale === true);
  print(
    output === 'json'
      ? membersJson(report)
      : membersText(report, invocation.environment.stdout.columns, paint),
  );
  return CLI_EXIT.ok;
}

async function showCatchup(
  invocation: Invocation,
  name: string,
  { stale }: StaleFlag,
): Promise<CliExit> {
  const { output, print } = invocation;
  const question = { kind: 'catchup' as const, nodeId: nodeIdOf(name) };
  const { report } = await askGroup(invocation, question, stale === true);
  print(output === 'json' ? catchupJsonLine(report) : `${catchupText(report)}\n`);
  const isThere = report.state === 'caughtUp' || report.state === 'voting';
  return isThere ? CLI_EXIT.ok : CLI_EXIT.pending;
}

function addJoinOptions(command: Command): Command {
  command
    .option('--region <name>', 'region of the new node')
    .option('--zone <name>', 'zone of the new node');
  return addChangeOptions(addProductionOptions(command, ' (default: the one with the --ca file)'));
}

function locationOf({ region, zone }: JoinFlags) {
  return { ...(region !== undefined && { region }), ...(zone !== undefined && { zone }) };
}

function typedFlags({ region, zone, clusterDir, dataDir }: JoinFlags): string {
  const flag = (name: string, value?: string) =>
    value === undefined ? '' : ` ${name} ${shellWord(value)}`;
  const location = flag('--region', region) + flag('--zone', zone);
  return location + flag('--cluster-dir', clusterDir) + flag('--data-dir', dataDir);
}

function nodesArgument(command: Command, what: string): Command {
  return command.argument('<node...>', what);
}

export function nodeArgument(command: Command, what: string): Command {
  return command.argument('<node>', what);
}

/** The risks whose flags were given. */
function allowances(flags: Readonly<Partial<Record<Allowance, true | undefined>>>): Allowance[] {
  return ALLOWANCES.filter((allowance) => flags[allowance] === true);
}
