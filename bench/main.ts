/**
 * `npm run bench [-- --seconds N]`: the machine's limit, the produce path and the peers in one run, so that the
 * ratio means something. Prints tables and appends a line to bench/results/produce.jsonl.
 */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync } from 'node:fs';
import { cpus, loadavg, totalmem } from 'node:os';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { compareWithNats } from './beside-nats.ts';
import { prepareProfiles } from './broker-profiles.ts';
import { compare, SYSTEM_NAMES } from './peers/compare.ts';
import { measureProduce, nameOf, type ProducePlan } from './produce.ts';
import { type BenchRun, tablesOf } from './report.ts';
import { measureYardstick } from './yardstick.ts';

const BODY_SIZE_BYTES = 1024;
const WARM_UP_SECONDS = 2;
const RESULTS = 'bench/results/produce.jsonl';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '8' },
    /** Names of rows with commas, as classic-leader-256x1. */
    only: { type: 'string' },
    /** CPU profiles of the brokers go into this folder; use it with --only. */
    profile: { type: 'string' },
    /** Leaves out the table of peers, which needs Java and takes most of the time. */
    'no-peers': { type: 'boolean', default: false },
    'dry-run': { type: 'boolean', default: false },
  },
});
const seconds = Number(values.seconds);
if (!(seconds > 0)) throw new Error(`--seconds ${values.seconds}: must be a number above 0`);

const base = { seconds, warmUpSeconds: WARM_UP_SECONDS };
const yardstickPlans = [1, 256].map((inFlight) => ({
  ...base,
  inFlight,
  messagesPerRequest: 1,
}));
const plansOf = (
  protocol: ProducePlan['protocol'],
  path: ProducePlan['path'],
  inFlights: readonly number[],
  messagesPerRequest = 1,
) => inFlights.map((inFlight) => ({ ...base, protocol, path, inFlight, messagesPerRequest }));
const allProducePlans: readonly ProducePlan[] = [
  ...plansOf('classic', 'leader', [1, 64, 256]),
  ...plansOf('classic', 'follower', [256]),
  ...plansOf('grpc', 'leader', [1, 64, 256]),
  ...plansOf('grpc', 'follower', [256]),
  ...plansOf('grpc', 'leader', [32], 32),
];

const names = allProducePlans.map(nameOf);
const only = values.only?.split(',') ?? names;
if (!only.every((name) => names.includes(name)))
  throw new Error(`--only: some of ${names.join(', ')}`);
const producePlans = allProducePlans.filter((plan) => only.includes(nameOf(plan)));
const isPartial = values.only !== undefined || values.profile !== undefined;

const loadAtStart = loadavg();
console.error(`Yardstick: ${yardstickPlans.length} runs of ${seconds} s ...`);
const yardstick = await measureYardstick(yardstickPlans, BODY_SIZE_BYTES);
console.error(`Produce path: ${producePlans.length} runs of ${seconds} s ...`);
if (values.profile !== undefined) prepareProfiles(values.profile);
const produce = await measureProduce(producePlans, BODY_SIZE_BYTES, values.profile !== undefined);
console.error('Alternating with NATS, if it is installed ...');
const nats =
  values.profile !== undefined
    ? null
    : await compareWithNats(yardstickPlans.at(-1)!, BODY_SIZE_BYTES);
const hasPeers = !isPartial && !values['no-peers'];
const peers = await compare(hasPeers ? SYSTEM_NAMES : [], {
  seconds,
  bodySizeBytes: BODY_SIZE_BYTES,
});
console.error('Yardstick once more, because the speed of a machine varies ...');
const [yardstickAfter] = await measureYardstick([yardstickPlans.at(-1)!], BODY_SIZE_BYTES);

const run: BenchRun = {
  atIso: new Date().toISOString(),
  commit: execFileSync('git', ['describe', '--always', '--dirty'], { encoding: 'utf8' }).trim(),
  node: process.version,
  cpu: cpus()[0]?.model ?? 'unknown',
  cores: cpus().length,
  memoryGib: Math.round(totalmem() / 2 ** 30),
  /** The run itself keeps the load of a small machine near its number of cores. */
  loadAverage: { atStart: loadAtStart, atEnd: loadavg() },
  bodySizeBytes: BODY_SIZE_BYTES,
  nats,
  peers,
  yardstick: yardstickPlans.map((plan, i) => ({ ...plan, ...yardstick[i]! })),
  yardstickAfter: yardstickAfter!,
  produce: {
    ...produce,
    results: producePlans.map((plan, i) => ({ ...plan, ...produce.results[i]! })),
  },
};
console.log(tablesOf(run));
if (!values['dry-run'] && !isPartial) {
  mkdirSync(dirname(RESULTS), { recursive: true });
  appendFileSync(RESULTS, `${JSON.stringify(run)}\n`);
  console.error(`Recorded in ${RESULTS}`);
}
