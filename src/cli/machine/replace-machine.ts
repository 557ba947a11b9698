/** `mq-raft machine replace`: edits the cluster file and applies it, so that the file stays true. */

import type { Command } from 'commander';
import * as z from 'zod';
import { machineOf } from '../../base/machine.ts';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import { addAllowOption, type ChangeFlags } from '../change/change-options.ts';
import { ClusterAccess } from '../cluster/file/cluster-access.ts';
import type { ClusterFile } from '../cluster/file/cluster-file.ts';
import { describeGroup } from '../cluster/file/export.ts';
import { withGroups } from '../cluster/file/file-text.ts';
import { countedFormOf } from '../cluster/file/leaving-groups.ts';
import { commandOf, problemsError } from '../cluster/file/output.ts';
import { parseClusterFile } from '../cluster/file/parse.ts';
import { type RunningGroup, type Survey, survey } from '../cluster/file/survey.ts';
import { membersOn, requireMachine } from '../cluster/machines/group-admin.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import type { UserFiles } from '../invocation/environment.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { GlobalOptions, Invocation } from '../invocation/invocation.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import type { Verb } from '../invocation/verb.ts';
import type { RunCli } from '../support/support-files.ts';
import { hostArgument, parseMachine } from './host-argument.ts';
import { replacedFile } from './replaced-file.ts';

const FILE_MODE = 0o644;
const PLAN = z.object({ steps: z.array(z.string()), kept: z.array(z.string()) });

interface ReplaceOptions extends GlobalOptions, Pick<ChangeFlags, 'dryRun' | 'yes' | 'allow'> {
  readonly file: string;
  readonly wait: boolean;
}

interface Job {
  readonly from: string;
  readonly to: string;
  readonly options: ReplaceOptions;
  readonly runCli: RunCli;
}

export function replaceVerb(runCli: RunCli): Verb {
  return {
    name: 'replace',
    short: null,
    description: 'replace a machine, or its disk, in all broker groups',
    help: `Gives its nodes new ids in the cluster file, and applies the file. The old
machine may be dead or alive; the new one gets its zone and its name server.
Without a new host, the machine has a new disk, and its brokers must be down.
If interrupted, run: mq-raft cluster apply FILE --prune

Examples:
  mq-raft machine replace 10.0.0.3 10.0.0.4 --dry-run
  mq-raft machine replace 10.0.0.3 --yes`,
    build: (command, run) =>
      void addAllowOption(hostArgument(command))
        .argument('[new-host]', 'default: the same machine', parseMachine)
        .option('--file <path>', 'the cluster file', 'cluster.yaml')
        .option('--dry-run', 'show the plan, and change nothing')
        .option('--yes', 'do not ask')
        .option('--no-wait', 'return when no further step can be done now')
        .action((from: string, to: string | undefined, _options, self: Command) => {
          const job = { from, to: to ?? from, options: self.optsWithGlobals<ReplaceOptions>() };
          return run(self, (invocation) => replace(invocation, { ...job, runCli }), 'change');
        }),
  };
}

async function replace(invocation: Invocation, job: Job): Promise<number> {
  const { environment, note, print } = invocation;
  const { from, options, runCli, to } = job;
  const { file: path } = options;
  const before = environment.files.read(path, SMALL_FILE_SIZE_BYTES_MAX);
  if (before === null)
    throw usageError(
      `${path} does not exist`,
      `give --file, or write it with \`mq-raft cluster export ${shellWord(path)}\``,
    );
  const access = new ClusterAccess(invocation, options, fileOf(path, before), runCli);
  const seen = await access.with(survey);
  const file = fileOf(path, before, seen);
  const omitted = seen.groups.filter(({ name }) => file.groups.every((each) => each.name !== name));
  // A retirement can take days, and those of a lower count go in turn.
  const leaving = omitted.some(({ isLeaving }) => isLeaving) ? omitted : [];
  const exit = await requireApplied(access, path, leaving);
  if (exit !== CLI_EXIT.ok) return exit;
  const replacement = { from, to, usedIds: usedIdsOf(seen, job) };
  const last = replacedFile(before, replacement);
  const changed = fileOf(`${path}, with ${to}`, last, seen);
  requireChanged(file, changed, job);
  // A count cannot derive these. They are in the file until the repair has ended, so that `cluster apply` can resume it.
  const guests = leaving.filter(
    (each) => !countedFormOf(changed, each) && membersOn(from, each.report).length > 0,
  );
  const after = replacedFile(withGroups(before, guests.map(describeGroup)), replacement);

  const read: UserFiles['read'] = (asked, sizeBytesMax) =>
    asked === path ? after : environment.files.read(asked, sizeBytesMax);
  const files = { ...environment.files, read };
  const trial = new ClusterAccess(invocation, options, file, (words, inner) =>
    runCli(words, { ...inner, files }),
  );
  const allowed = (options.allow ?? []).flatMap((risk) => ['--allow', risk]);
  const apply = ['cluster', 'apply', path, '--prune', ...allowed];
  const repair = [...apply, '--no-retire'];
  let plan = '';
  const verdict = await trial.run([...repair, '--dry-run'], (text) => {
    plan += text;
  });
  if (options.dryRun || verdict !== CLI_EXIT.ok) {
    print(plan);
    return verdict;
  }
  const what = `machine replace ${from}`;
  const destruction = { what, word: from, isAgreed: options.yes === true, details: () => plan };
  await access.with((each) => typedConfirmation(each, destruction));
  environment.files.write(path, after, FILE_MODE);
  const written = `${path} has the new nodes. To continue later: ${commandOf({ words: apply })}`;
  note(written);
  invocation.changesMade.push(written);
  const names = guests.map(({ name }) => name).join(', ');
  if (after !== last)
    note(
      `Until the repair ends, it also lists ${names}. If you continue later, remove that afterwards.`,
    );
  const end = await access.run([...repair, '--yes', ...(options.wait ? [] : ['--no-wait'])]);
  if (after !== last && end === CLI_EXIT.ok && options.wait)
    environment.files.write(path, last, FILE_MODE);
  return end;
}

function fileOf(name: string, text: string, seen?: Survey): ClusterFile {
  const parsed = parseClusterFile(text, [...(seen?.retired.keys() ?? [])]);
  if ('file' in parsed) return parsed.file;
  throw problemsError(name, CLI_EXIT.usage, parsed.problems);
}

/** `--prune` would also remove whatever else the file lacks. @returns the exit code of a dry run that has failed */
async function requireApplied(
  access: ClusterAccess,
  path: string,
  leaving: readonly RunningGroup[],
): Promise<number> {
  let printed = '';
  const words = ['cluster', 'apply', path, '--dry-run', '-o', 'json'];
  const exit = await access.run(words, (text) => {
    printed += text;
  });
  const line = printed.split('\n').find((each) => each.includes('"clusterPlan"'));
  if (line === undefined) return exit === CLI_EXIT.ok ? CLI_EXIT.failure : exit;
  const { steps, kept } = PLAN.parse(JSON.parse(line));
  const lacked = kept.filter((what) =>
    leaving.every(({ name }) => what !== `broker group ${name}`),
  );
  const [first] = [...steps, ...lacked.map((what) => `the file lacks ${what}`)];
  if (first === undefined) return CLI_EXIT.ok;
  throw new CliError({
    exit: CLI_EXIT.refused,
    what: `machine replace: refused, the cluster differs from ${path}`,
    why: first,
    todo: `\`mq-raft cluster apply ${shellWord(path)} --prune --dry-run\` shows how; apply the file, or export it again`,
  });
}

function usedIdsOf({ absence, groups, silent }: Survey, { from }: Job): readonly string[] {
  for (const error of [absence, ...silent.values()]) if (error !== null) throw error;
  const reports = groups.map(({ report }) => report);
  requireMachine(from, reports);
  return reports.flatMap(({ members, removed }) => [
    ...members.map(({ nodeId }) => nodeId),
    ...removed,
  ]);
}

/** An address that comes from a YAML alias is not edited. */
function requireChanged(before: ClusterFile, after: ClusterFile, { from, options }: Job): void {
  const nodesThere = ({ groups }: ClusterFile) =>
    groups.flatMap(({ name, nodes }) =>
      nodes
        .filter(({ raftAddress }) => machineOf(raftAddress) === from)
        .map(({ nodeId }) => `${nodeId} of ${name}`),
    );
  const left = nodesThere(after).find((node) => nodesThere(before).includes(node));
  if (left === undefined) return;
  throw usageError(
    `${options.file} does not spell out the address of ${left}`,
    `give it a new id there, and run \`mq-raft cluster apply ${shellWord(options.file)} --prune\``,
  );
}
