/** `mq-raft cluster apply`: shows how a cluster differs from its file, and changes the cluster to match. */

import { type Command, Option } from 'commander';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../../base/text-file.ts';
import { NoNodesKnown } from '../../../client/node-directory.ts';
import type { LineProblem } from '../../../config/yaml-file.ts';
import { NO_ARCHIVE } from '../../../protocol/archive-url.ts';
import { OBSOLETE_SETTING } from '../../../protocol/cluster-settings.ts';
import { addAllowOption, type ChangeFlags, WAIT_COPY_MS } from '../../change/change-options.ts';
import { CliError, LOST_HINT, usageError } from '../../invocation/cli-error.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';
import {
  type GlobalOptions,
  type Invocation,
  parseDurationMs,
} from '../../invocation/invocation.ts';
import { typedConfirmation } from '../../invocation/typed-confirmation.ts';
import type { Verb } from '../../invocation/verb.ts';
import { KeyFiles } from '../../production/key-files.ts';
import { ADMINISTRATOR, type ProductionDirectory } from '../../production/production-directory.ts';
import type { RunCli } from '../../support/support-files.ts';
import { requireVacant } from './address-check.ts';
import { ClusterAccess } from './cluster-access.ts';
import type { ClusterFile } from './cluster-file.ts';
import { type Drift, driftOf } from './drift.ts';
import { Folders, type Founding } from './folders.ts';
import { withKeyStep } from './key-step.ts';
import { notesOf, survivalOf } from './machine-notes.ts';
import type { Step } from './member-steps.ts';
import { isDegraded, outagesOf } from './outages.ts';
import { commandOf, printPlan, problemsError } from './output.ts';
import { parseClusterFile } from './parse.ts';
import { StepRunner, type Undertaking } from './step-runner.ts';
import { type Survey, survey } from './survey.ts';

interface ApplyOptions
  extends GlobalOptions,
    Pick<ChangeFlags, 'dryRun' | 'yes' | 'wait' | 'allow'> {
  readonly prune?: true;
  /** false: `machine replace` repairs, and leaves the retirements alone. */
  readonly retire: boolean;
  readonly clusterDir?: string;
}

export function applyVerb(runCli: RunCli): Verb {
  return {
    name: 'apply',
    short: null,
    description: 'create or change a cluster to match a file',
    help: `Shows the plan, writes the folders of new servers, prints one line that installs
each machine, and continues as the machines come up. Rerun it to resume.
Exit code 8 if a voter is down.

Examples:
  mq-raft cluster apply cluster.yaml --dry-run
  mq-raft cluster apply cluster.yaml
  mq-raft cluster apply cluster.yaml --prune --yes`,
    build: (command, run) =>
      void addAllowOption(command)
        .argument('<file>', 'see docs/operations/cluster-file.md, or `cluster export`')
        .option('--dry-run', 'show the differences, and change nothing')
        .option('--prune', 'replace, remove or retire what is not in the file')
        .addOption(new Option('--no-retire').hideHelp())
        .option('--yes', 'do not ask')
        .option('--wait [duration]', 'wait this long for the machines (default: 24h)', (text) =>
          parseDurationMs(text),
        )
        .option('--no-wait', 'return when no further step can be done now')
        .option('--cluster-dir <directory>', "authority, key and folders (default: the context's)")
        .action((path: string, _options, self: Command) =>
          run(self, (each) => apply(each, path, self.optsWithGlobals(), runCli), 'change'),
        ),
  };
}

function readClusterText({ environment }: Invocation, path: string): string {
  const text = environment.files.read(path, SMALL_FILE_SIZE_BYTES_MAX);
  if (text === null)
    throw usageError(
      `${path} does not exist`,
      '`mq-raft cluster export` writes the file of a running cluster',
    );
  return text;
}

function clusterFileOf(path: string, text: string, retired: readonly string[] = []): ClusterFile {
  const parsed = parseClusterFile(text, retired);
  if ('file' in parsed) return parsed.file;
  throw problemsError(path, CLI_EXIT.usage, parsed.problems);
}

async function apply(
  invocation: Invocation,
  path: string,
  options: ApplyOptions,
  runCli: RunCli,
): Promise<number> {
  // A pipe can be read only once.
  const text = readClusterText(invocation, path);
  const first = clusterFileOf(path, text);
  if (first.obsoleteLine !== undefined)
    invocation.note(`warning: ${path}:${first.obsoleteLine}: ${OBSOLETE_SETTING.warning}`);
  const access = new ClusterAccess(invocation, options, first, runCli);
  const directory = access.directoryFor(path, options.clusterDir);
  await chooseCredentials(access, directory, first, options, invocation);
  const seen = await access.with(survey);
  const file = clusterFileOf(path, text, [...seen.retired.keys()]);
  const all = new Folders(directory, file, invocation.environment);
  const founding = foundingOf(file, seen, all, access);
  const prunes = options.prune === true;
  const folders = founding.isNew || directory.exists ? all : null;
  const ofServers = driftOf(file, seen, founding.groups, prunes, options.retire);
  const drift = withKeyStep(ofServers, file, folders?.directory, invocation.environment.files);
  const wordsOf = (step: Step) => [
    ...step.words,
    ...flagsOf(step, options, folders, file, founding),
  ];
  const job = {
    invocation,
    access,
    path,
    file,
    folders,
    founding,
    prunes,
    retires: options.retire,
    wordsOf,
  };
  requireFeasible(job, drift, seen);
  await requireVacantMachines(job, all.founding, seen);
  const isDryRun = options.dryRun === true;
  const steps = stepLines(job, drift);
  const outages = founding.groups.length > 0 ? [] : outagesOf(file, seen, drift, prunes);
  const notes = { survival: survivalOf(file), ...notesOf(file, seen, folders !== null) };
  printPlan(invocation, {
    cluster: file.cluster,
    steps,
    kept: drift.kept,
    outages,
    isDryRun,
    ...notes,
  });
  if (steps.length === 0) return isDegraded(outages) ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
  const exit = await checkSteps(job, drift, isDryRun);
  if (isDryRun || exit !== CLI_EXIT.ok) return exit;
  await confirm(job, drift, options);
  if (founding.isNew) {
    directory.create();
    access.keyPath = directory.keyPath;
  }
  // The founding is recorded first: with only the context, the cluster would look like one that is down.
  if (founding.groups.length > 0) all.founding = founding;
  if (founding.isNew || access.lacksContext)
    directory.writeContext(file.cluster, access.nameServers);
  access.putContext([
    ...new Set([...access.nameServers, ...drift.nameServers.map(({ address }) => address)]),
  ]);
  const waitMs =
    options.wait === false ? null : typeof options.wait === 'number' ? options.wait : WAIT_COPY_MS;
  return new StepRunner(job).run(seen, waitMs);
}

async function chooseCredentials(
  access: ClusterAccess,
  directory: ProductionDirectory,
  file: ClusterFile,
  options: ApplyOptions,
  { environment }: Invocation,
): Promise<void> {
  if (new Folders(directory, file, environment).founding.isNew) access.keyPath = directory.keyPath;
  const isReachGiven = (options.ca ?? environment.variables['MQ_RAFT_CA']) !== undefined;
  if (!isReachGiven && directory.hasIssued(ADMINISTRATOR)) access.directory = directory;
  if (directory.exists && file.keyGeneration !== undefined) {
    const { rotation } = new KeyFiles(directory.keyPath, environment.files);
    if (rotation?.step === 'drop') await access.outliveToken(directory);
  }
}

/** @throws NoNodesKnown if a cluster that exists does not answer */
function foundingOf(
  file: ClusterFile,
  seen: Survey,
  folders: Folders,
  access: ClusterAccess,
): Founding {
  const begun = folders.founding;
  const isUnseen = seen.absence !== null && access.context === null && !folders.directory.exists;
  const isNew = begun.isNew || isUnseen;
  if (seen.absence !== null && !isNew) throw seen.absence;
  const isKnown = (name: string) =>
    seen.silent.has(name) || seen.groups.some((each) => each.name === name);
  const groups = file.groups.filter(
    (group) =>
      begun.groups.includes(group.name) || (!isKnown(group.name) && folders.isUnknown(group)),
  );
  return { groups: groups.map(({ name }) => name), isNew };
}

/** @param begun its machines may run already */
async function requireVacantMachines(
  { file, founding, invocation }: Undertaking,
  begun: Founding,
  seen: Survey,
): Promise<void> {
  const isNew = founding.isNew && !begun.isNew;
  const groups = file.groups.filter(
    ({ name }) => founding.groups.includes(name) && !begun.groups.includes(name),
  );
  // A name server that has answered knows no broker.
  const nameServers = isNew ? seen.nameServers.filter(({ isReachable }) => !isReachable) : [];
  const subject = isNew
    ? `cluster ${file.cluster}`
    : `broker group ${groups.map(({ name }) => name).join(', ')}`;
  await requireVacant(invocation, subject, [
    ...nameServers.map(({ address }) => address),
    ...groups.flatMap(({ nodes }) => nodes.map(({ raftAddress }) => raftAddress)),
  ]);
}

/** The file may omit an archiver that the operator runs, once that has reported to the cluster. */
function missingArchiver(
  { archiver, settings }: ClusterFile,
  { groups }: Survey,
): readonly LineProblem[] {
  const { value: url = NO_ARCHIVE, line = 1 } = settings.find(({ key }) => key === 'archive') ?? {};
  const isWritten = groups.some(({ archive }) => archive?.url === url && archive.isBegun);
  if (archiver !== undefined || url === NO_ARCHIVE || isWritten) return [];
  const what =
    'no archiver writes this archive, so nothing would be archived and the disks would fill; add `archiver: HOST`, or start your own first (docs/operations/archive.md)';
  return [{ line, what }];
}

function requireFeasible(
  { file, folders, founding, path }: Undertaking,
  drift: Drift,
  seen: Survey,
): void {
  const founded = drift.absent.filter(({ name }) => founding.groups.includes(name));
  const problems = [
    ...drift.problems,
    ...(founded.length === drift.absent.length ? missingArchiver(file, seen) : []),
    ...(drift.newArchiver && folders === null
      ? [
          {
            line: 1,
            what: 'adding an archiver requires --cluster-dir; see docs/operations/archive.md',
          },
        ]
      : []),
    ...founded.flatMap(({ name, nodes, line }) => {
      const count = nodes.filter(({ isStandby }) => !isStandby).length;
      if (folders === null)
        return {
          line,
          what: `adding broker group ${name} requires --cluster-dir; without one, use \`mq-raft init\``,
        };
      return count % 2 === 1
        ? []
        : {
            line,
            what: `${name} has ${count} voters, which survive no more failures than ${count - 1}; use an odd number`,
          };
    }),
    ...(folders?.problemsOf([
      ...founded.flatMap(({ nodes }) => nodes.filter(({ isStandby }) => !isStandby)),
      ...drift.steps.flatMap(({ adds }) => adds ?? []),
    ]) ?? []),
  ];
  if (problems.length > 0) throw problemsError(path, CLI_EXIT.refused, problems);
  if (founding.isNew) folders?.directory.checkContext(file.cluster);
  const down = drift.absent.find((group) => !founded.includes(group));
  if (down === undefined) return;
  const cause =
    seen.silent.get(down.name) ??
    new NoNodesKnown('it has run before, but is not registered at any name server');
  if ('code' in cause && cause.code !== 'timeout') throw cause;
  const what = `cluster apply: broker group ${down.name} does not answer; nothing was changed`;
  const todo = `look at \`mq-raft status\`; remove a retired broker group from the file${LOST_HINT}`;
  throw new CliError({ exit: CLI_EXIT.unavailable, what, why: cause.message, todo }, { cause });
}

function flagsOf(
  { kind, adds }: Step,
  options: ApplyOptions,
  folders: Folders | null,
  file: ClusterFile,
  founding: Founding,
) {
  const allowed = (options.allow ?? []).flatMap((risk) => ['--allow', risk]);
  const written =
    adds && folders ? ['--cluster-dir', folders.directory.path, '--data-dir', file.dataDir] : [];
  switch (kind) {
    case 'change':
      return [...allowed, ...written];
    case 'removal':
    case 'rule':
      return [...allowed, '--yes'];
    case 'retirement':
    case 'key':
      return ['--yes'];
    case 'cancellation':
    case 'topic':
    case 'topicLoss':
      return [];
    case 'setting':
      // A shorter retention shows what it deletes, and asks for its own confirmation.
      return options.yes || founding.isNew ? ['--yes'] : [];
  }
}

function stepLines(
  { access, file, folders, founding }: Undertaking,
  drift: Drift,
): readonly string[] {
  const addresses = drift.nameServers.map(({ address }) => address);
  const founded = drift.absent.map(({ name, nodes }) => {
    const voters = nodes.filter(({ isStandby }) => !isStandby).map(({ nodeId }) => nodeId);
    return `create broker group ${name} with ${voters.join(', ')}`;
  });
  const [{ context }, archiver] = [access, folders?.archiverToInstall(drift)];
  return [
    ...drift.newNameServers.map((address) => `start name server ${address}`),
    ...founded,
    ...(founding.isNew ? ['add the user admin, and a context for it'] : []),
    ...(!founding.isNew && access.lacksContext ? [`add the context ${file.cluster}`] : []),
    ...(access.contextDiffers(addresses)
      ? [`give context ${context?.name} the name servers ${addresses.join(', ')}`]
      : []),
    ...drift.joining.map(({ group, node }) => `wait until ${node.nodeId} has joined ${group}`),
    ...drift.steps.map((step) => commandOf(step) + (step.remark ? `  # ${step.remark}` : '')),
    ...(archiver
      ? [
          drift.newArchiver
            ? `start the archiver on ${archiver.host}`
            : `reinstall the archiver on ${archiver.host}, to update its name servers`,
        ]
      : []),
  ];
}

/** Dry-runs the steps that could run now, so that a refused step stops the others. Shows what a setting deletes. */
async function checkSteps(
  { access, invocation, wordsOf }: Undertaking,
  { steps }: Drift,
  isDryRun: boolean,
): Promise<number> {
  const exits: number[] = [];
  for (const step of steps.filter(
    ({ awaits, kind }) => awaits === null && kind !== 'cancellation',
  )) {
    const isShown = isDryRun && step.words.some((word) => word.startsWith('retention-'));
    exits.push(
      await access.run([...wordsOf(step), '--dry-run'], isShown ? invocation.print : () => {}),
    );
  }
  return exits.find((exit) => exit !== CLI_EXIT.ok) ?? CLI_EXIT.ok;
}

async function confirm(
  { access, file, founding }: Undertaking,
  { steps }: Drift,
  { yes }: ApplyOptions,
): Promise<void> {
  const isWeighty = ({ kind }: Step) =>
    ['removal', 'retirement', 'topicLoss', 'key'].includes(kind) ||
    (kind === 'rule' && !founding.isNew);
  if (!steps.some(isWeighty)) return;
  const destruction = {
    what: 'cluster apply',
    word: file.cluster,
    isAgreed: yes === true,
    details: () => '',
  };
  await access.with((invocation) => typedConfirmation(invocation, destruction));
}
