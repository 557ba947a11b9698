/**
 * Runs a move, a rebalance or a retirement as change.ts runs a change of members: plan, confirm, begin, watch. The leader
 * of the catalogue's group does the work, so it goes on after Ctrl-C, and the same command watches it again.
 */

import { type Command, Option } from 'commander';
import { splitList } from '../../base/split-list.ts';
import { delay } from '../../io/pause.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import type { MovePlan, MoveProgress, Wish } from '../../protocol/requests/moves.ts';
import { CliError, errorReportOf, isTransient } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseDurationMs } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { plainPaint } from '../output/text.ts';
import {
  actionOf,
  afterRetirementText,
  cancelWarningText,
  doneText,
  hashOf,
  type MoveState,
  moveJson,
  movePlanJson,
  movePlanText,
  progressText,
  waitText,
} from './move-output.ts';

const POLL_INTERVAL_MS = 250;
const WAIT_DEFAULT_MS = 5 * 60_000;
/** A plan asks every broker group, and waits for silent ones. */
const PLAN_TIMEOUT_MS = 30_000;

export const NO_WISH = {
  topic: '',
  queueIds: [],
  to: [],
  makesFixed: false,
  brokerGroup: '',
  allowsDuplicates: false,
} as const;

export interface MoveFlags {
  readonly dryRun?: true;
  readonly yes?: true;
  readonly ifPlan?: string;
  /** true: wait for the default time; false: do not wait. */
  readonly wait?: number | boolean;
  readonly cancel?: true;
  readonly acceptSkips?: readonly string[];
  /** Only for a retirement. */
  readonly withoutReconcile?: true;
}

export function addMoveOptions(command: Command): Command {
  return command
    .option('--dry-run', 'print the plan, and change nothing')
    .option('--yes', 'do not ask')
    .option('--if-plan <hash>', 'only if the plan is still the one with this hash')
    .option('--accept-skips <group,...>', 'consumer groups that the plan warns of', splitList)
    .option('--wait [duration]', 'wait this long for completion (default: 5m)', (text) =>
      parseDurationMs(text),
    )
    .option('--no-wait', 'return once it has started')
    .addOption(
      new Option('--cancel', 'drop the steps that have not begun').conflicts(['dryRun', 'ifPlan']),
    );
}

export async function runMove(
  invocation: Invocation,
  wish: Wish,
  flags: MoveFlags,
): Promise<CliExit> {
  const { environment, output, paint, print } = invocation;
  if (flags.cancel === true) return cancel(invocation, wish, flags);
  const plan = await planOf(invocation, wish);
  const planHash = hashOf(wish, plan);
  if (plan.state === 'new' && (flags.ifPlan ?? planHash) !== planHash) {
    const why = `it is ${planHash} now, not ${flags.ifPlan}`;
    const what = `${actionOf(wish)}: the plan has changed, nothing was changed`;
    throw new CliError({ exit: CLI_EXIT.conflict, what, why, todo: 'review it with --dry-run' });
  }
  if (flags.dryRun === true) {
    const end = plan.state === 'underWay' ? 'It is under way already.' : 'Nothing was changed.';
    print(
      output === 'json' ? movePlanJson(wish, plan) : `${movePlanText(wish, plan, paint)}${end}\n`,
    );
    return CLI_EXIT.ok;
  }
  if (plan.state === 'alreadySo') return finished(invocation, wish, 'alreadySo');
  // Repeating the command can add these.
  const accepts =
    wish.allowsDuplicates || flags.acceptSkips !== undefined || flags.withoutReconcile;
  if (plan.state === 'new' || accepts) {
    await confirm(invocation, wish, plan, flags);
    const moves = wish.action === 'rebalance' ? plan.moves : [];
    const begin = {
      kind: 'moveBegin',
      ...wish,
      ...(flags.acceptSkips && { acceptsSkips: flags.acceptSkips }),
      actor: environment.actor,
      planHash,
      moves,
    } as const;
    await invocation.client().askCatalogue(begin, longCall(invocation));
    if (flags.withoutReconcile) {
      const giveUp = { kind: 'lostReconciled', incarnations: [], isAll: true } as const;
      await invocation.client().askGroup(wish.brokerGroup, giveUp, longCall(invocation));
    }
  }
  const waitMs =
    typeof flags.wait === 'number' ? flags.wait : flags.wait === false ? 0 : WAIT_DEFAULT_MS;
  const progress = await watch(invocation, wish, waitMs);
  if (!progress.isDone) {
    finished(invocation, wish, 'pending', progress);
    return flags.wait === false ? CLI_EXIT.ok : CLI_EXIT.pending;
  }
  if (wish.action === 'move') await requireArrived(invocation, wish);
  return finished(invocation, wish, 'done', progress);
}

function longCall({ hasTimeout, signal, timeoutMs }: Invocation) {
  return { signal, timeoutMs: hasTimeout ? timeoutMs : PLAN_TIMEOUT_MS };
}

/** A plan writes nothing, so a failure here means that nothing was changed. */
async function planOf(invocation: Invocation, wish: Wish): Promise<MovePlan> {
  try {
    return await invocation
      .client()
      .askCatalogue({ kind: 'movePlan', ...wish }, longCall(invocation));
  } catch (error) {
    if (!(error instanceof BrokerError) || error.code !== 'timeout') throw error;
    const what = `${actionOf(wish)}: no leader answers; nothing was changed`;
    const todo =
      "`mq-raft status` shows whether the catalogue's broker group has a leader; if it is permanently lost, see `mq-raft cluster declare-lost`";
    throw new CliError(
      { exit: CLI_EXIT.unavailable, what, why: error.message, todo },
      { cause: error },
    );
  }
}

/** A move that another move can undo needs no confirmation, unless the program has chosen it. */
async function confirm(
  invocation: Invocation,
  wish: Wish,
  plan: MovePlan,
  { yes }: MoveFlags,
): Promise<void> {
  const { action, topic, brokerGroup } = wish;
  let isShown = false;
  const details = (): string => {
    isShown = true;
    return movePlanText(wish, plan, plainPaint);
  };
  if (action !== 'move' || plan.moves.some(({ becomesFixed }) => becomesFixed)) {
    const word = { move: topic, rebalance: 'rebalance', retire: brokerGroup }[action];
    const risk = action === 'rebalance' ? 'it moves queues' : 'it cannot be undone';
    await typedConfirmation(invocation, {
      what: actionOf(wish),
      word,
      risk,
      isAgreed: yes === true,
      details,
    });
  }
  // The waits are shown later, with the progress.
  const text = movePlanText(wish, { ...plan, waits: [] }, invocation.paint);
  if (!isShown && invocation.output === 'table') invocation.print(text);
}

async function watch(invocation: Invocation, wish: Wish, waitMs: number): Promise<MoveProgress> {
  const { client, environment, signal } = invocation;
  const { clock, stderr } = environment;
  const deadlineAtMs = clock.monotonicMs() + waitMs;
  let latest: MoveProgress = { isDone: false, topicCount: 1, waits: [], heir: '' };
  let said = new Set<string>();
  const line = new Progress(stderr, clock, () => `${progressText(wish, latest)} ...`);
  try {
    for (;;) {
      try {
        latest = await client().askCatalogue({ kind: 'moveProgress', ...wish }, { signal });
      } catch (error) {
        if (!isTransient(errorReportOf(error, invocation.doing()))) throw error;
        if (waitMs > 0 && clock.monotonicMs() >= deadlineAtMs) throw error;
      }
      if (latest.isDone || clock.monotonicMs() >= deadlineAtMs) return latest;
      // Each cause is printed once, not again whenever its counts change.
      const causes = new Map(
        latest.waits.map((wait) => [wait.what.replace(/\b\d+ \w+/g, ''), wait]),
      );
      for (const [cause, wait] of causes) if (!said.has(cause)) line.say(waitText(wait));
      said = new Set(causes.keys());
      await delay(clock, POLL_INTERVAL_MS, signal);
    }
  } finally {
    line.stop();
  }
}

/** A move also ends when it is cancelled, or its topic is deleted. */
async function requireArrived(invocation: Invocation, wish: Wish): Promise<void> {
  const { moves } = await invocation
    .client()
    .askCatalogue({ kind: 'movePlan', ...wish }, longCall(invocation));
  if (moves.length === 0) return;
  const what = `${actionOf(wish)}: it has ended, but the topic is not at its target`;
  const why = 'the move was cancelled, or another followed it';
  throw new CliError({
    exit: CLI_EXIT.failure,
    what,
    why,
    todo: `mq-raft topic describe ${wish.topic}${invocation.targetFlags}`,
  });
}

async function convertingTopics(invocation: Invocation, wish: Wish): Promise<readonly string[]> {
  const request = { kind: 'moveProgress', ...wish } as const;
  try {
    return (await invocation.client().askCatalogue(request, longCall(invocation))).converting ?? [];
  } catch (error) {
    // The broker group is not being retired, which the cancellation reports.
    if (error instanceof BrokerError && error.code === 'forbidden') return [];
    throw error;
  }
}

async function cancel(invocation: Invocation, wish: Wish, { yes }: MoveFlags): Promise<CliExit> {
  const { client, environment, note, output, print } = invocation;
  const converting = await convertingTopics(invocation, wish);
  if (converting.length > 0) {
    note(cancelWarningText(converting));
    await typedConfirmation(invocation, {
      what: `${actionOf(wish)} --cancel`,
      word: 'cancel',
      isAgreed: yes === true,
      // Scripts written for 0.4.0 cancel without --yes.
      isAgreedWithoutTerminal: true,
      details: () => '',
    });
  }
  const request = { kind: 'moveCancel', ...wish, actor: environment.actor } as const;
  const { wasUnderWay } = await client().askCatalogue(request, longCall(invocation));
  const text = wasUnderWay
    ? 'cancelled: what has moved stays where it is'
    : 'nothing to do: it is not under way';
  print(output === 'json' ? moveJson(wish, wasUnderWay ? 'cancelled' : 'alreadySo') : `${text}\n`);
  return CLI_EXIT.ok;
}

function finished(
  invocation: Invocation,
  wish: Wish,
  state: MoveState,
  progress?: MoveProgress,
): CliExit {
  const { note, output, paint, print } = invocation;
  if (output === 'json') print(moveJson(wish, state, progress));
  else if (state === 'pending' && progress !== undefined) {
    const lines = [
      `${paint('under way', 'accent')}: ${actionOf(wish)}`,
      ...progress.waits.map(waitText),
    ];
    print(`${lines.join('\n')}\n`);
  } else {
    const word = paint(state === 'done' ? 'done' : 'nothing to do', 'good');
    print(`${word}: ${doneText(wish, progress?.heir ?? '')}\n`);
  }
  if (state !== 'pending' && wish.action === 'retire') note(afterRetirementText(wish.brokerGroup));
  // A command that runs this one as a step says itself how to go on.
  if (state === 'pending' && invocation.environment.onTransientError === undefined)
    note(
      'It continues in the background. Rerun the command to watch it, or add --cancel to stop it.',
    );
  return CLI_EXIT.ok;
}
