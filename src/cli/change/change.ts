/**
 * Runs a change of the group in four steps: fetch the plan as a dry run; ask for confirmation if it is destructive;
 * submit the change, bound to the plan that was shown; repeat the request until it is complete.
 *
 * After Ctrl-C or a lost connection, the same command resumes the change.
 */
import { delay } from '../../io/pause.ts';
import type {
  AdminChange,
  AdminResponse,
  ChangedResponse,
  ChangeOptions,
  JoinTicket,
} from '../../protocol/admin/admin.ts';
import { AdminError } from '../../protocol/admin/admin.ts';
import type { Allowance, Check, Plan, PlanStep } from '../../protocol/admin/admin-plan.ts';
import { CliError, errorReportOf, isTransient } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { brokenFor, groupFlag, type Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import type { WrittenMachine } from '../production/production-directory.ts';
import { catchupText } from './catchup-output.ts';
import {
  type ChangeFlags,
  type ChangeKind,
  flagOfAllowance,
  optionsOf,
  waitOf,
} from './change-options.ts';
import {
  changedJsonLine,
  checksText,
  folderText,
  type PlanOutcome,
  planJsonLine,
  planText,
  ticketText,
} from './plan-output.ts';
import { sharedMachinesText } from './shared-machines.ts';

export const POLL_INTERVAL_MS = 1_000;

export async function runChange(
  invocation: Invocation,
  change: AdminChange,
  flags: ChangeFlags,
  kind: ChangeKind,
): Promise<CliExit> {
  const options = optionsOf(invocation, flags, kind);
  const planned = await plannedFirst(invocation, change, options);
  if (planned.kind === 'changed') return finished(invocation, planned, kind);
  const isRefused = planned.checks.some(({ verdict }) => verdict === 'failed');
  if (isRefused) return refused(invocation, planned);
  const isShown = flags.dryRun ? invocation.output !== 'json' : flags.yes !== true;
  const machines = isShown ? await sharedMachinesText(invocation, change, planned.plan) : '';
  if (flags.dryRun === true)
    return shown(invocation, planned, { ...kind, allow: options.allow }, machines);
  await confirm(invocation, planned, flags, kind, machines);
  // Bind the change to the plan that was shown.
  const bound = { ...options, dryRun: false, ifPlan: planned.plan.hash };
  const response = await ask(invocation, change, bound);
  if (response.kind === 'refused') return refused(invocation, response);
  const started = changedOnly(response);
  const waitMs = waitOf(flags, kind);
  if (started.state !== 'pending' || waitMs === null) return finished(invocation, started, kind);
  return new Waiting(invocation, change, options, kind).until(started, waitMs);
}

/** Fetches the plan. It is a dry run, so a failure here means that nothing was changed. */
async function plannedFirst(
  invocation: Invocation,
  change: AdminChange,
  options: ChangeOptions,
): Promise<PlanOutcome | ChangedResponse> {
  try {
    const response = await ask(invocation, change, options);
    if (response.kind === 'planned' || response.kind === 'refused') return response;
    return changedOnly(response);
  } catch (error) {
    if (!(error instanceof AdminError) || error.code !== 'timeout') throw error;
    throw new CliError(
      {
        exit: CLI_EXIT.unavailable,
        what: `${change.kind}: no leader answers; nothing was changed`,
        why: error.message,
        todo: '`mq-raft status` shows which nodes are up; a change requires a majority of the broker group',
      },
      { cause: error },
    );
  }
}

async function ask(
  invocation: Invocation,
  change: AdminChange,
  options: ChangeOptions,
): Promise<AdminResponse> {
  const { signal, environment } = invocation;
  const asking = new Progress(
    environment.stderr,
    environment.clock,
    () => 'asking the broker group ...',
  );
  return invocation
    .admin()
    .change(change, options, { signal })
    .finally(() => asking.stop());
}

function changedOnly(response: AdminResponse): ChangedResponse {
  if (response.kind === 'changed') return response;
  throw new AdminError(
    'internal',
    `The broker group answered ${response.kind} to a change request`,
  );
}

/** Prints the plan of a dry run to stdout. */
function shown(
  invocation: Invocation,
  planned: PlanOutcome,
  kind: ChangeKind,
  machines: string,
): CliExit {
  const { environment, output, paint, print } = invocation;
  const { columns } = environment.stdout;
  const { plan, checks } = planned;
  // The server never executes a plan-only change, so it cannot refuse an unsafe one: check here.
  const isDeadly = kind.isPlanOnly === true && plan.steps.some(cannotDecide);
  const exit = isDeadly ? CLI_EXIT.refused : CLI_EXIT.ok;
  if (output === 'json') {
    print(planJsonLine(planned));
    return exit;
  }
  print(planText(plan, columns, paint) + machines + checksText(checks, columns, paint));
  const flagOf = kind.hasNoRiskFlags ? (risk: Allowance) => `--allow ${risk}` : flagOfAllowance;
  const typed = [kind.typed ?? plan.action, ...(kind.allow ?? []).map(flagOf)].join(' ');
  const yes = kind.confirm === null ? '' : ' --yes';
  const command = `mq-raft ${typed} --if-config ${plan.configIndex}${yes}${groupFlag(invocation)}${invocation.targetFlags}`;
  print(`Nothing was changed.${kind.isPlanOnly === true ? '' : `  Run:\n  ${command}`}\n`);
  if (isDeadly)
    invocation.note(
      'Do not run this plan now: a step would leave the broker group without a quorum.',
    );
  return exit;
}

function cannotDecide({ quorums }: PlanStep): boolean {
  return quorums.some(({ tolerates }) => tolerates < 0);
}

const CONFLICTS: readonly Check['id'][] = ['configUnmoved', 'planUnmoved'];

function refused(invocation: Invocation, outcome: PlanOutcome): CliExit {
  const { environment, output, print, paint } = invocation;
  const { plan, checks } = outcome;
  const failed = checks.filter(({ verdict }) => verdict === 'failed');
  // Only the operator can tell whether a slow disk will stay slow.
  const isPassing = failed.every(({ id }) => PASSING.includes(id) && id !== 'targetDiskSpeed');
  if (output === 'json') print(planJsonLine({ ...outcome, kind: 'refused' }));
  else if (!isPassing || environment.onTransientError === undefined) {
    const { stderr } = environment;
    const plain = stderr.isTty ? paint : (text: string): string => text;
    const text = planText(plan, stderr.columns, plain) + checksText(checks, stderr.columns, plain);
    stderr.write(text);
  }
  const isConflict = failed.every(({ id }) => CONFLICTS.includes(id));
  throw new CliError({
    exit: isConflict ? CLI_EXIT.conflict : CLI_EXIT.refused,
    what: `${plan.action}: refused, nothing was changed`,
    // The text form has already printed the checks; in JSON form this is the only explanation.
    why: failed
      .map(({ id, observed }) => (output === 'json' ? `${id}: ${observed}` : id))
      .join(output === 'json' ? '\n' : ', '),
    todo: inPlaceHint(plan, failed) ?? failed.find(({ remedy }) => remedy !== '')?.remedy ?? null,
    isTransient: isPassing,
  });
}

function inPlaceHint({ action }: Plan, failed: readonly Check[]): string | null {
  const isOwnAddress = failed.some(
    ({ id, subject }) => id === 'addressUnused' && action.startsWith(`replace ${subject} `),
  );
  return isOwnAddress ? 'to keep the address, give --in-place instead of --addr' : null;
}

async function confirm(
  invocation: Invocation,
  { plan, checks }: PlanOutcome,
  { yes }: ChangeFlags,
  { confirm: word }: ChangeKind,
  machines: string,
): Promise<void> {
  if (word === null || isDone(plan)) return;
  const { columns } = invocation.environment.stderr;
  const plain = (text: string): string => text;
  const details = () =>
    planText(plan, columns, plain) + machines + checksText(checks, columns, plain);
  await typedConfirmation(invocation, { what: plan.action, word, isAgreed: yes === true, details });
}

function isDone({ steps }: Plan): boolean {
  return steps.every(({ status }) => status === 'done');
}

function finished(
  invocation: Invocation,
  response: ChangedResponse,
  { next, writeFolder }: ChangeKind,
): CliExit {
  const { environment, output, paint, print, note } = invocation;
  const { state, sentence, configIndex, checks, ticket } = response;
  // While the change is pending, these checks are what it waits for, not warnings.
  const warnings = state === 'pending' ? [] : checks.filter(({ verdict }) => verdict === 'warning');
  for (const { id, observed } of warnings) note(`review ${id}: ${observed}`);
  const machine = ticket === null ? undefined : writeFolder?.(ticket);
  if (output === 'json') print(changedJsonLine(response, machine));
  else {
    const word = { done: 'done', alreadySo: 'nothing to do', pending: 'under way' }[state];
    const text = brokenFor(environment.stdout, `${word}: ${sentence} (config #${configIndex})`);
    print(`${paint(word, state === 'pending' ? 'accent' : 'good')}${text.slice(word.length)}\n`);
    if (ticket !== null)
      print(welcomeText(invocation, ticket, machine, environment.stdout.columns));
  }
  // A command that runs this one as a step prints the next steps itself.
  if (environment.onTransientError !== undefined) return CLI_EXIT.ok;
  if (state === 'pending')
    note(
      `rerun the command to resume; \`mq-raft unlock${groupFlag(invocation)}${invocation.targetFlags}\` abandons it`,
    );
  else if (state === 'done' && next !== undefined && output === 'table') note(next);
  return CLI_EXIT.ok;
}

function welcomeText(
  { environment, nameServers, paint }: Invocation,
  ticket: JoinTicket,
  machine: WrittenMachine | undefined,
  columns: number,
): string {
  const nowMs = environment.clock.wallMs();
  return machine === undefined
    ? `\n${ticketText(ticket, nameServers, nowMs, columns, paint)}`
    : `\n${folderText(ticket, machine, nowMs, columns, paint)}`;
}

/** Checks whose failure is transient once an operation has started: an election, a lagging learner, a slow disk. */
const PASSING: readonly Check['id'][] = [
  'ownTermCommitted',
  'noChangeInFlight',
  'noTransferInProgress',
  'targetCaughtUp',
  'targetLive',
  'targetDiskSpeed',
  'soleCopy',
];

/** Repeats the request until the change is complete. */
class Waiting {
  readonly #invocation: Invocation;
  readonly #change: AdminChange;
  readonly #options: ChangeOptions;
  readonly #kind: ChangeKind;
  #shownTicket: JoinTicket | null = null;
  /** The error of the last poll. It is reported if the wait ends without another answer. */
  #failure: unknown = null;
  #waitedFor = '';

  constructor(
    invocation: Invocation,
    change: AdminChange,
    options: ChangeOptions,
    kind: ChangeKind,
  ) {
    this.#invocation = invocation;
    this.#change = change;
    // The change itself alters the membership, so the preconditions no longer apply.
    this.#options = { ...options, dryRun: false, ifConfig: null, ifPlan: null, steal: false };
    this.#kind = kind;
  }

  async until(started: ChangedResponse, waitMs: number): Promise<CliExit> {
    const { environment, signal } = this.#invocation;
    const { clock, stderr } = environment;
    const deadlineAtMs = clock.monotonicMs() + waitMs;
    let latest = started;
    let phase = '';
    const progress = new Progress(stderr, clock, () => progressText(latest));
    try {
      while (latest.state === 'pending') {
        if (latest.phase !== phase) this.#announce(latest, progress);
        phase = latest.phase;
        if (clock.monotonicMs() >= deadlineAtMs) return this.#late(latest);
        await delay(clock, POLL_INTERVAL_MS, signal);
        latest = (await this.#again(progress)) ?? latest;
      }
    } finally {
      progress.stop();
    }
    // The first request started the change, so report it as done by this command.
    return finished(this.#invocation, { ...latest, state: 'done' }, this.#kind);
  }

  /**
   * @returns null after a transient failure.
   * @throws CliError if the change cannot continue
   */
  async #again(progress: Progress): Promise<ChangedResponse | null> {
    const { signal } = this.#invocation;
    try {
      const response = await this.#invocation
        .admin()
        .change(this.#change, this.#options, { signal });
      this.#failure = null;
      if (response.kind !== 'refused') return changedOnly(response);
      const failed = response.checks.filter(({ verdict }) => verdict === 'failed');
      if (failed.every(({ id }) => PASSING.includes(id))) {
        this.#wait(failed, progress);
        return null;
      }
      progress.stop();
      refused(this.#invocation, response);
      return null;
    } catch (error) {
      if (!isTransient(errorReportOf(error, this.#invocation.doing()))) throw error;
      if (this.#failure === null) progress.say('waiting for the broker group to answer');
      this.#failure = error;
      return null;
    }
  }

  /** Reports a transient failure once, and keeps waiting. */
  #wait(failed: readonly Check[], progress: Progress): void {
    const waitedFor = failed.map(({ id }) => id).join();
    if (waitedFor === this.#waitedFor) return;
    this.#waitedFor = waitedFor;
    for (const { observed } of failed) progress.say(`waiting: ${observed}`);
  }

  #late(latest: ChangedResponse): CliExit {
    if (this.#failure !== null) throw this.#failure;
    finished(this.#invocation, latest, this.#kind);
    return CLI_EXIT.pending;
  }

  #announce(response: ChangedResponse, progress: Progress): void {
    const { environment, output, print } = this.#invocation;
    const { sentence, ticket } = response;
    const machine = ticket === null ? undefined : this.#kind.writeFolder?.(ticket);
    if (output === 'json') print(changedJsonLine(response, machine));
    progress.say(sentence);
    if (ticket === null || ticket.token === this.#shownTicket?.token || output === 'json') return;
    this.#shownTicket = ticket;
    progress.say(welcomeText(this.#invocation, ticket, machine, environment.stderr.columns));
  }
}

function progressText({ sentence, progress }: ChangedResponse): string {
  return progress === null ? `${sentence} ...` : catchupText(progress);
}
