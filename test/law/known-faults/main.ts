/**
 * Measures a search by the known faults that it finds (docs/testing/simulators.md#what-a-search-finds):
 *
 *     git checkout a4811896 && git restore --source 6070a3da src
 *     git restore --source f243212b test/law/clients/grpc-wire.ts
 *     git apply test/law/known-faults/faults.patch && node tools/build.mjs --modules
 *     node dist/test/law/known-faults/main.js [--small] [--from S] [--minutes N]
 *
 * Later versions of the law demand what that source does not keep yet.
 * The patch puts each fault behind a switch, which the code consults only where the fault makes a difference. Runs are
 * deterministic, so one search without any fault shows which seeds have to be repeated with each.
 */
import { parseArgs } from 'node:util';
import { drawOf } from '../forms.ts';
import { type AnyScript, runScript } from '../run.ts';
import { scriptOf } from '../script.ts';
import { smallScriptOf } from '../small/draw.ts';

/** By their place in the changelog of commit 23f37f7b. The search was developed with the first set alone. */
const FAULT_SETS = {
  known: Array.from({ length: 20 }, (_, at) => 3 + 3 * at),
  'held out': Array.from({ length: 10 }, (_, at) => 1 + 6 * at),
};

interface Run {
  readonly script: AnyScript;
  /** What the whole search had used at the end of this run. */
  readonly cpuSeconds: number;
  readonly consulted: ReadonlySet<number>;
}

const { values: options } = parseArgs({
  options: {
    small: { type: 'boolean', default: false },
    from: { type: 'string', default: '9000000' },
    minutes: { type: 'string', default: '5' },
  },
});

const lawful = await search();
if (lawful.every(({ consulted }) => consulted.size === 0))
  throw new Error('Apply faults.patch first');
for (const [name, faults] of Object.entries(FAULT_SETS)) {
  let foundCount = 0;
  for (const fault of faults) if (await finds(fault, lawful)) foundCount++;
  console.log(`${name}: ${foundCount} of ${faults.length} found`);
}

/** @returns the runs that keep the law without a fault */
async function search(): Promise<readonly Run[]> {
  const runs: Run[] = [];
  for (let seed = Number(options.from); cpuSeconds() < 60 * Number(options.minutes); seed++) {
    const script = options.small ? smallScriptOf(seed) : scriptOf(seed, drawOf(seed, 'ideal'));
    const consulted = new Set<number>();
    Reflect.set(globalThis, 'askedFaults', consulted);
    const [violation] = (await runScript(script)).ledger.violations;
    if (violation === undefined) runs.push({ script, consulted, cpuSeconds: cpuSeconds() });
    else console.log(`seed ${seed} fails without a fault: ${violation.kind}`);
  }
  Reflect.set(globalThis, 'askedFaults', new Set());
  console.log(`${runs.length} runs keep the law`);
  return runs;
}

async function finds(fault: number, runs: readonly Run[]): Promise<boolean> {
  process.env['MQ_RAFT_FAULT'] = String(fault);
  const reaching = runs.filter(({ consulted }) => consulted.has(fault));
  const head = `fault ${fault}: reached by ${reaching.length}`;
  for (const { script, cpuSeconds } of reaching) {
    const [violation] = (await runScript(script)).ledger.violations;
    if (violation === undefined) continue;
    console.log(
      `${head}, found by seed ${script.seed} after ${Math.round(cpuSeconds)} s as ${violation.kind}`,
    );
    return true;
  }
  console.log(`${head}, not found`);
  return false;
}

function cpuSeconds(): number {
  const { system, user } = process.cpuUsage();
  return (user + system) / 1_000_000;
}
