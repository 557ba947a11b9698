/** The two ways to break a node: the supervisor of a local cluster, and the operator's commands. */
import { pause } from '../../../io/pause.ts';
import { shellWord } from '../../invocation/command-words.ts';
import type { CliEnvironment, DevControl } from '../../invocation/environment.ts';
import type { Journal } from '../journal.ts';
import { type CommandsFile, commandsFor } from './commands-file.ts';
import type { Breaker, Victim } from './fault.ts';

const RETRY_MS = 2_000;
const COMMAND_MS_MAX = 60_000;
export const NEVER = new AbortController().signal;

export function devBreaker(control: DevControl): Breaker {
  const askEach = async (action: 'kill' | 'pause' | 'restore', victims: readonly Victim[]) =>
    firstOf(await Promise.all(victims.map(({ node }) => control.ask(action, node))));
  return {
    breaks: ['kill', 'pause'],
    hitsMachine: () => false,
    rehearse: async () => null,
    apply: (action, victims) => askEach(action === 'kill' ? 'kill' : 'pause', victims),
    restore: (_, victims) => askEach('restore', victims),
  };
}

export function commandBreaker(
  environment: CliEnvironment,
  file: CommandsFile,
  { journal, patienceMs }: { readonly journal: Journal; readonly patienceMs: number },
): Breaker {
  return {
    breaks: [...file.breaks.keys()],
    hitsMachine: (action) => file.breaks.get(action)?.join().includes('{host}') === true,
    rehearse: async (action, victims) => {
      const commands = commandsFor(file.restore, action, victims);
      return firstOf(await Promise.all(commands.map((each) => runOnce(environment, each, NEVER))));
    },
    apply: async (action, victims, signal) => {
      const commands = commandsFor(file.breaks.get(action) ?? [], action, victims);
      journal.note({ restores: commandsFor(file.restore, action, victims) });
      return firstOf(await Promise.all(commands.map((each) => runOnce(environment, each, signal))));
    },
    restore: () => restoreAll(environment, journal, patienceMs),
  };
}

/** Runs the journal's commands until each has succeeded: a machine that boots refuses them for a while. */
export async function restoreAll(
  environment: CliEnvironment,
  journal: Journal,
  patienceMs: number,
): Promise<string | null> {
  const { clock } = environment;
  const endAtMs = clock.monotonicMs() + patienceMs;
  const { restores } = journal.left;
  const failures = await Promise.all(
    restores.map(async (words) => {
      for (;;) {
        const failure = await runOnce(environment, words, NEVER);
        if (failure === null || clock.monotonicMs() >= endAtMs) return failure;
        await pause(clock, RETRY_MS, NEVER);
      }
    }),
  );
  journal.note({ restores: restores.filter((_, at) => failures[at] !== null) });
  return firstOf(failures);
}

async function runOnce(
  { clock, runCommand }: CliEnvironment,
  words: readonly string[],
  signal: AbortSignal,
): Promise<string | null> {
  const stop = new AbortController();
  const onAbort = (): void => stop.abort();
  const timer = clock.setTimer(COMMAND_MS_MAX, onAbort);
  signal.addEventListener('abort', onAbort);
  const failure = await runCommand(words, stop.signal);
  signal.removeEventListener('abort', onAbort);
  timer.cancel();
  return failure === null ? null : `\`${words.map(shellWord).join(' ')}\` failed: ${failure}`;
}

function firstOf(failures: readonly (string | null)[]): string | null {
  return failures.find((failure) => failure !== null) ?? null;
}
