/** The parts of the release check that are commands. Each test file is a part too, named by its path. */
import { rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { CANARIES } from '../../test/jepsen-like/canaries/cases.ts';
import { cellsOf } from '../../test/jepsen-like/grid-cells.ts';
import { lookAtMachine } from '../../test/jepsen-like/harness/machine.ts';
import { releasedProgram } from '../../test/upgrade/released-program.ts';
import { type SeedCounts, seedCommands } from '../test-runner/law-seeds.ts';
import { commandOutcome, commandTask, type Task } from '../test-runner/tasks.ts';
import { FOLDER, type Result } from './results.ts';

/** A part takes a few minutes, which is all that a stop loses. Smaller ones would spend much of their time warming up. */
const SEED_COUNTS: SeedCounts = {
  small: { count: 5_000, perCommand: 500 },
  ideal: { count: 1_000, perCommand: 50 },
  replicas: { count: 200, perCommand: 20 },
};
const GRID = { seed: 1, seconds: 25, isTogether: true };
const UPGRADE_SECONDS = 60;
const FAULT_RUNS = join(FOLDER, 'fault-runs');

export function commandParts(hash: string, last: ReadonlyMap<string, Result>): readonly Task[] {
  // Other sources draw other seeds, but seeds that failed stay until they pass.
  const seeds = seedCommands(hash, SEED_COUNTS).map((command) => {
    const result = last.get(command.name);
    return result?.isPassed === false ? { ...command, line: result.repeat } : command;
  });
  return [
    commandTask({ name: 'code/lint', lane: 'background', line: 'npm run lint' }),
    commandTask({ name: 'code/types', lane: 'background', line: 'npm run typecheck' }),
    ...seeds.map(commandTask),
    ...cellsOf(GRID).map(({ name }) => faultTask(`faults/${name}`, () => gridLine(name))),
    faultTask('faults/upgrade', upgradeLine),
    ...CANARIES.map(({ id }) =>
      faultTask(`planted/${id}`, () => `npm run jepsen:canaries -- ${id}`),
    ),
  ];
}

function gridLine(cell: string): string {
  return `npm run jepsen:grid -- --seed ${GRID.seed} --seconds ${GRID.seconds} --together --only ${cell}`;
}

function upgradeLine(): string {
  const checkout = relative('.', join(releasedProgram().binFolder, '../../..'));
  const run = `--seed ${GRID.seed} --seconds ${UPGRADE_SECONDS}`;
  return `npm run jepsen -- ${run} --nemesis upgrade --upgrade-from ${checkout}`;
}

/**
 * The fault suite skips a fault whose tool is missing, and a run whose folder has verdicts. So the tools are
 * checked first, and each run gets an empty folder.
 */
function faultTask(name: string, lineOf: () => string): Task {
  return {
    parts: [name],
    lane: 'cluster',
    async run() {
      const [line, folder] = [lineOf(), join(FAULT_RUNS, name)];
      const repeat = `${line} --out "$(mktemp -d)"`;
      const missing = Object.entries(await lookAtMachine())
        .filter(([, why]) => why !== null)
        .map(([feature, why]) => `missing tool: ${feature} (${why})`);
      if (missing.length > 0) return commandOutcome(name, repeat, missing);
      rmSync(folder, { recursive: true, force: true });
      return commandTask({ name, lane: 'cluster', line: `${line} --out ${folder}`, repeat }).run();
    },
  };
}
