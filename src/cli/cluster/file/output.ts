/** What `cluster apply` prints. */
import { problemLines } from '../../../base/excerpt.ts';
import { type LineProblem, lineProblemText } from '../../../config/yaml-file.ts';
import { portsOfSlot, slotOf } from '../../../protocol/broker-ports.ts';
import { CliError } from '../../invocation/cli-error.ts';
import { shellWord } from '../../invocation/command-words.ts';
import type { CliExit } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import { jsonLine } from '../../output/json.ts';
import { type Paint, plural } from '../../output/text.ts';
import {
  installLines,
  installText,
  type WrittenMachine,
} from '../../production/production-directory.ts';
import { type ClusterFile, hostPartOf } from './cluster-file.ts';
import type { Founding } from './folders.ts';
import type { Notes } from './machine-notes.ts';
import type { Step } from './member-steps.ts';
import { isDegraded, type Outage } from './outages.ts';

export function problemsError(
  path: string,
  exit: CliExit,
  problems: readonly LineProblem[],
): CliError {
  const lines = problemLines(problems.toSorted((a, b) => a.line - b.line).map(lineProblemText));
  const what = `${path} has ${plural(problems.length, 'problem')}; nothing was changed`;
  return new CliError({ exit, what, why: lines.join('\n'), todo: null });
}

export function commandOf({ words }: Pick<Step, 'words'>): string {
  return `mq-raft ${words.map(shellWord).join(' ')}`;
}

export interface PlanView extends Notes {
  readonly cluster: string;
  readonly steps: readonly string[];
  readonly kept: readonly string[];
  readonly outages: readonly Outage[];
  readonly isDryRun: boolean;
  /** Whose loss the file's cluster survives. */
  readonly survival: string;
}

export function printPlan({ output, paint, print }: Invocation, plan: PlanView): void {
  const { cluster, steps, kept, outages } = plan;
  if (output === 'json') {
    print(jsonLine({ kind: 'clusterPlan', ...plan, hasDrift: steps.length + kept.length > 0 }));
    return;
  }
  const width = String(steps.length).length;
  const lines = [
    steps.length === 0
      ? matchText('nothing to do', cluster, outages, paint)
      : paint(`Plan for cluster ${cluster}:`, 'bold'),
    ...steps.map((step, at) => `  ${String(at + 1).padStart(width)}. ${step}`),
    ...(kept.length === 0 ? [] : [`Not in the file, and kept without --prune: ${kept.join(', ')}`]),
    ...(steps.length === 0 ? [] : [`Afterwards: ${plan.survival}.`]),
    ...outageLines(outages),
    ...noteLines(steps.length === 0 ? plan : { ...plan, stopLines: [] }),
  ];
  print(`${lines.join('\n')}\n`);
}

function matchText(
  word: string,
  cluster: string,
  outages: readonly Outage[],
  paint: Paint,
): string {
  return isDegraded(outages)
    ? `${paint('degraded', 'bad')}: cluster ${cluster} matches the file, but a voter is down`
    : `${paint(word, 'good')}: cluster ${cluster} matches the file`;
}

function outageLines(outages: readonly Outage[]): readonly string[] {
  const hasNode = outages.some(({ role }) => role === 'voter' || role === 'standby');
  const todo =
    'Start the broker. If its disk or machine is lost, use `mq-raft machine replace`, or give it a new node id in the file and apply with --prune.';
  const lines = outages.map(({ server, what }) => {
    const names = outages.flatMap((each) =>
      each.server && each.server.machine === server?.machine ? each.server.name : [],
    );
    return names.length > 1
      ? `machine ${server?.machine}: no answer from ${names.join(', ')}`
      : what;
  });
  return [...[...new Set(lines)].map((line) => `warning: ${line}`), ...(hasNode ? [todo] : [])];
}

function noteLines({ warnings, stopLines }: Notes): readonly string[] {
  const head =
    'Brokers of retired groups still run. These lines stop them, and leave their directories:';
  return [
    ...warnings.map((what) => `warning: ${what}`),
    ...(stopLines.length === 0 ? [] : [head, ...stopLines.map((line) => `  ${line}`)]),
  ];
}

export function foundedText({ cluster, groups }: ClusterFile, founding: Founding): string {
  if (!founding.isNew)
    return `To use ${founding.groups.join(', ')} for existing topics, run \`mq-raft topic create TOPIC\` again for each. Ten minutes later, \`mq-raft cluster rebalance\` moves busy queues of fixed topics.`;
  const address = groups[0]?.nodes[0]?.raftAddress ?? '';
  const page = `https://${hostPartOf(address)}:${portsOfSlot(slotOf(address)).http}`;
  return `Save the secret of admin: it is shown once, and signs you in at ${page}\nFor further commands, run: mq-raft context use ${cluster}`;
}

export function printInstall(
  { output, paint, print }: Invocation,
  machines: readonly WrittenMachine[],
): void {
  if (machines.length === 0) return;
  const head = paint(
    'Run these lines in another terminal. Each installs and starts the servers of one machine:',
    'bold',
  );
  print(
    output === 'json'
      ? jsonLine({ kind: 'install', machines, lines: installLines(machines) })
      : `\n${head}\n${installText(machines)}\n`,
  );
}

export function printEnd(
  { output, paint, print }: Invocation,
  cluster: string,
  waits: readonly string[],
  { outages, ...notes }: Notes & { readonly outages: readonly Outage[] },
): void {
  if (output === 'json') {
    print(
      jsonLine({
        kind: 'applied',
        cluster,
        state: waits.length === 0 ? 'done' : 'pending',
        waits,
        outages,
        ...notes,
      }),
    );
  } else if (waits.length === 0)
    print(
      `${[matchText('done', cluster, outages, paint), ...outageLines(outages), ...noteLines(notes)].join('\n')}\n`,
    );
  else
    print(
      `${paint('under way', 'accent')}: waiting for ${waits.join('; ')}\nRerun the command to continue.\n`,
    );
}
