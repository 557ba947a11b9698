/** `mq-raft top`: nodes, traffic and lag, live. */

import { type Command, Option } from 'commander';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { delay } from '../../io/pause.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { isReachable } from '../cluster/status-output.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { Keyboard } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseDurationMs, type Run } from '../invocation/invocation.ts';
import { MATCH_OPTION, nameMatcher } from '../invocation/name-pattern.ts';
import {
  arranged,
  type Frame,
  frameOf,
  type Sample,
  SORTS,
  type Sort,
  takeSample,
} from './sample.ts';
import { topJson, topLines, type View } from './top-output.ts';

const INTERVAL_MS_DEFAULT = 2_000;
const INTERVAL_MS_MIN = 100;
/** Height of a frame that is printed instead of drawn. */
const PRINTED_ROWS = 50;
/** ENTER switches to the alternate screen, hides the cursor and disables line wrap. LEAVE undoes that. */
const ENTER = '\u001b[?1049h\u001b[?25l\u001b[?7l';
const LEAVE = '\u001b[?7h\u001b[?25h\u001b[?1049l';
const HOME = '\u001b[H';
const ERASE_LINE = '\u001b[2K';
const VIEW_OF_KEY: Readonly<Record<string, View>> = {
  a: 'all',
  n: 'nodes',
  t: 'topics',
  g: 'groups',
};

interface TopOptions {
  readonly interval?: number;
  readonly once?: true;
  readonly match?: string;
  readonly sort: Sort;
}

export function addTopCommand(program: Command, run: Run): Command {
  return program
    .command('top')
    .description('watch nodes, traffic and consumer lag, live')
    .option('--interval <duration>', 'time between updates (default: 2s)', parseInterval)
    .option('--once', 'measure for one interval, print, and exit')
    .option(...MATCH_OPTION)
    .addOption(
      new Option('--sort <order>', 'sort order of the consumer groups')
        .choices(SORTS)
        .default('lag'),
    )
    .addOption(brokerGroupOption())
    .addHelpText('after', HELP)
    .action((options: TopOptions, command: Command) =>
      run(command, (invocation) => top(invocation, options)),
    );
}

function parseInterval(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= INTERVAL_MS_MIN) return ms;
  throw usageError(`--interval '${text}' is shorter than ${INTERVAL_MS_MIN}ms`);
}

async function top(invocation: Invocation, options: TopOptions): Promise<CliExit> {
  const { environment, output, paint, print, signal } = invocation;
  const { clock, keyboard, stdout, variables } = environment;
  const first = await takeSample(invocation.client(), signal, invocation.brokerGroup.brokerGroup);
  const canDraw = keyboard !== null && stdout.isTty && variables['TERM'] !== 'dumb';
  if (canDraw && output === 'table' && options.once !== true)
    return watch(invocation, { ...options, keyboard }, first);
  for await (const sampled of frames(invocation, options, first, signal)) {
    const frame = arranged(sampled, options.sort, nameMatcher(options.match));
    const screen = { columns: stdout.columns, rows: PRINTED_ROWS, view: 'all', paint } as const;
    if (output === 'json') print(topJson(frame, clock.wallMs()));
    else
      print(`${topLines(frame, clock.wallMs(), screen).join('\n')}\n${options.once ? '' : '\n'}`);
    if (options.once === true) return exitOf(frame);
    await stdout.drained();
  }
  return CLI_EXIT.interrupted;
}

function exitOf({ brokerGroups, problems }: Frame): CliExit {
  if (!isReachable({ groups: brokerGroups, nameServers: [] })) return CLI_EXIT.unknown;
  return problems.length > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}

/** Yields frames until the signal is aborted. An outage is shown in the frames and does not end them. */
async function* frames(
  invocation: Invocation,
  { interval = INTERVAL_MS_DEFAULT }: TopOptions,
  first: Sample,
  signal: AbortSignal,
): AsyncGenerator<Frame> {
  let before = first;
  for (;;) {
    try {
      await delay(invocation.environment.clock, interval, signal);
      signal.throwIfAborted();
      const now = await takeSample(invocation.client(), signal, invocation.brokerGroup.brokerGroup);
      yield frameOf(before, now);
      before = now;
    } catch (error) {
      if (signal.aborted && error === signal.reason) return;
      if (!(error instanceof NoNodesKnown)) throw error;
      yield { ...frameOf([], []), problems: [error.message] };
    }
  }
}

async function watch(
  invocation: Invocation,
  options: TopOptions & { readonly keyboard: Keyboard },
  first: Sample,
): Promise<CliExit> {
  const {
    environment: { clock, stdout },
    paint,
    print,
    signal,
  } = invocation;
  const { keyboard } = options;
  const quit = new AbortController();
  let shown = { frame: frameOf([], first), atMs: clock.wallMs() };
  let { sort } = options;
  let view: View = 'all';
  const draw = (): void => {
    const screen = { columns: stdout.columns, rows: keyboard.rows() - 1, view, paint };
    const lines = topLines(
      arranged(shown.frame, sort, nameMatcher(options.match)),
      shown.atMs,
      screen,
    );
    const body = Array.from({ length: screen.rows }, (_, i) => lines[i] ?? '');
    const footer = paint(`q quit  a all  n nodes  t topics  g groups  s sort: ${sort}`, 'dim');
    print(HOME + [...body, footer].map((line) => ERASE_LINE + line).join('\n'));
  };
  const onKey = (key: string): void => {
    if (key === 'q') quit.abort();
    if (key === 's') sort = SORTS[SORTS.indexOf(sort) + 1] ?? SORTS[0];
    view = VIEW_OF_KEY[key] ?? view;
    draw();
  };
  print(ENTER);
  const release = keyboard.listen({ onKey, onResize: draw });
  try {
    draw();
    for await (const frame of frames(
      invocation,
      options,
      first,
      AbortSignal.any([signal, quit.signal]),
    )) {
      shown = { frame, atMs: clock.wallMs() };
      draw();
    }
  } finally {
    release();
    print(LEAVE);
  }
  return signal.aborted ? CLI_EXIT.interrupted : CLI_EXIT.ok;
}

const HELP = `
behind: log entries that the node lacks. lag: messages that are not yet
consumed; <= marks an upper bound, for a group with a filter. oldest: age of
the oldest of them. Into a pipe, or with -o json, one frame is printed each
interval. --once exits with 8 when there is no leader.

Examples:
  mq-raft top
  mq-raft top --match 'pay-*' --sort age
  mq-raft top --once -o json`;
