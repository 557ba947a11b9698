/**
 * `npm run bench -- --overload`: what three brokers do with a multiple of the load that they can carry
 * (docs/testing/benchmarks.md). Each row has a new cluster, and measures its own peak.
 */
import { execFileSync } from 'node:child_process';
import { cpus } from 'node:os';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { z } from 'zod';
import { SECOND_MS } from '../src/base/durations.ts';
import { KIB, MIB } from '../src/base/sizes.ts';
import { Flood, type FloodPlan, PATIENCE_MS, PROTOCOLS, type Tally } from '../test/flood/flood.ts';
import { clientOf } from '../test/interop/helpers/audit.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import type { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { THIS_BUILD } from '../test/upgrade/released-program.ts';
import { prepareProfiles, profiled } from './broker-profiles.ts';
import { peakResidentBytesOf } from './process-stats.ts';
import { createTopics, startSecuredCluster } from './secured-cluster.ts';

const ROW_TIMEOUT_MS = 3_600_000;
const [HEAVY_TOPIC, LIGHT_TOPIC] = ['heavy', 'light'];
/** What the producers keep open together while the peak is measured, if each has at least one send. */
const OPEN = { messageCount: 4_096, sizeBytes: 16 * MIB };
const WARM_UP_MS = 8_000;
const PEAK_MS = 4_000;
/** Latency is measured at this share of the peak, for this long. */
const CALM = { share: 0.1, ms: 1_000 };
const RECOVERY_MS = 2_000;
const LIGHT = { perSecond: 50, bodySizeBytes: KIB };
const SEND_SIZE_BYTES_MAX = 4_000_000;
const COLUMNS = {
  protocol: 8,
  body: 8,
  batch: 6,
  'peak/s': 8,
  times: 6,
  offered: 8,
  goodput: 8,
  late: 8,
  terms: 6,
  MiB: 6,
  'p99 before': 11,
  'p99 after': 10,
  light: 7,
  'light p99': 10,
};
const LEGEND = `
peak/s: messages a second with a bounded number of open sends, before or after: the higher
offered: the multiple that the producers managed to write
goodput: acknowledged within ${PATIENCE_MS} ms, as a share of the peak
late: stored, but not acknowledged within that time
terms: new ones. MiB: the highest resident memory of a broker
p99: ms at a tenth of the peak; "after" begins ${RECOVERY_MS} ms after the overload
light: the acknowledged share of another producer's ${LIGHT.perSecond} sends a second`;

const listOf = <T>(item: z.ZodType<T>) =>
  z.preprocess((text) => String(text).split(','), z.array(item));
const whole = z.coerce.number().int().positive();
const Options = z.object({
  protocols: listOf(z.enum(PROTOCOLS)),
  sizes: listOf(whole),
  batches: listOf(whole),
  multiples: listOf(z.coerce.number().positive()),
  seconds: z.coerce.number().positive(),
  producers: whole,
  build: z.string(),
  profile: z.string().optional(),
});
type Options = z.infer<typeof Options>;
type Shape = Pick<FloodPlan, 'protocol' | 'bodySizeBytes' | 'batchCount'>;

export async function measureOverload(): Promise<void> {
  const command: Command = new Command('npm run bench -- --overload')
    .option('--overload')
    .option('--protocols <names>', 'of the producers', PROTOCOLS.join())
    .option('--sizes <bytes>', 'of a body', '128,65536')
    .option('--batches <counts>', 'messages in a send', '1,16')
    .option('--multiples <numbers>', 'of the peak', '2,5,10')
    .option('--seconds <seconds>', 'the length of each overload', '60')
    .option('--producers <count>', 'connections, spread over the brokers', '16')
    .option('--build <folder>', 'the dist/src/bin of another build', THIS_BUILD)
    .option('--profile <folder>', 'for CPU profiles of each overload')
    .parse();
  const parsed = Options.safeParse(command.opts());
  if (!parsed.success) command.error(z.prettifyError(parsed.error));
  const options = parsed.data;
  if (options.profile !== undefined) prepareProfiles(options.profile);
  printCells(Object.keys(COLUMNS));
  for (const protocol of options.protocols)
    for (const bodySizeBytes of options.sizes)
      for (const batchCount of options.batches)
        for (const multiple of options.multiples) {
          if (bodySizeBytes * batchCount > SEND_SIZE_BYTES_MAX) continue;
          const shape = { protocol, bodySizeBytes, batchCount };
          await owning((owner) => measure(owner, shape, multiple, options), ROW_TIMEOUT_MS);
        }
  console.log(LEGEND);
}

async function measure(owner: Owner, shape: Shape, multiple: number, options: Options) {
  const security = { isEnforced: false, hasTls: false, binFolder: resolve(options.build) };
  const { cluster } = await startSecuredCluster(owner, security);
  await createTopics(cluster, [HEAVY_TOPIC, LIGHT_TOPIC]);
  separateCores(cluster);
  const { batchCount, bodySizeBytes, protocol } = shape;
  const addresses = cluster.nodes.map((node) => (protocol === 'grpc' ? node.grpc : node.remoting));
  const plan = { ...shape, addresses, topic: HEAVY_TOPIC, producerCount: options.producers };
  const heavy = new Flood(plan);
  const light = new Flood({
    ...plan,
    ...LIGHT,
    batchCount: 1,
    topic: LIGHT_TOPIC,
    producerCount: 3,
  });
  for (const each of [heavy, light]) owner.after(async () => each.close());
  const openCount = Math.min(OPEN.messageCount, OPEN.sizeBytes / bodySizeBytes) / batchCount;
  const hold = (ms: number) => heavy.hold(Math.ceil(openCount / options.producers), ms);
  await hold(WARM_UP_MS);
  const measurePeak = async () => ((await hold(PEAK_MS)).stored * SECOND_MS) / PEAK_MS;
  const firstPeak = await measurePeak();
  const calm = (ms: number) => heavy.offer(CALM.share * firstPeak, ms);
  await calm(CALM.ms);
  const before = await calm(CALM.ms);
  const [firstTerm, earlierCount] = [await termOf(cluster), heavy.storedCount * batchCount];
  const ms = options.seconds * SECOND_MS;
  const overload = () =>
    Promise.all([heavy.offer(multiple * firstPeak, ms), light.offer(LIGHT.perSecond, ms)]);
  const name = [protocol, bodySizeBytes, batchCount, multiple].join('-');
  const [during, beside] = await (options.profile === undefined
    ? overload()
    : profiled(cluster, name, overload));
  await calm(RECOVERY_MS);
  const after = await calm(CALM.ms);
  await heavy.offer(0, PATIENCE_MS);
  const storedCount = await storedCountOf(cluster);
  const lateCount = storedCount - heavy.storedCount * batchCount;
  const peak = Math.max(firstPeak, await measurePeak());
  const memory = cluster.nodes.map(({ nodeId }) => peakResidentBytesOf(cluster.pidOf(nodeId)));
  const p99Of = (tally: Tally) => (tally.stored === 0 ? 'none' : tally.latencyMs(99).toFixed(0));
  printCells([
    ...[protocol, bodySizeBytes, batchCount, (peak * batchCount).toFixed(0), multiple],
    (during.offered / options.seconds / peak).toFixed(1),
    percentOf(during.stored / options.seconds, peak, 0),
    percentOf(lateCount, storedCount - earlierCount, 2),
    (await termOf(cluster)) - firstTerm,
    (Math.max(...memory) / MIB).toFixed(0),
    ...[p99Of(before), p99Of(after)],
    percentOf(beside.stored, beside.stored + beside.refused + beside.failed + beside.givenUp, 0),
    p99Of(beside),
  ]);
}

/** The producers' work grows with what they offer. On shared cores it would lower the capacity that is measured. */
function separateCores(cluster: TestCluster): void {
  const pin = (pid: number, cores: string) =>
    execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cores, `${pid}`]);
  for (const { nodeId } of cluster.nodes) pin(cluster.pidOf(nodeId), `1-${cpus().length - 1}`);
  pin(process.pid, '0');
}

async function termOf(cluster: TestCluster): Promise<number> {
  return (await cluster.metrics(await cluster.leader()))?.get('mqraft_raft_term') ?? Number.NaN;
}

async function storedCountOf(cluster: TestCluster): Promise<number> {
  const client = clientOf(cluster);
  try {
    const { queues } = await client.topicDescribe(HEAVY_TOPIC);
    return queues.reduce((sum, { nextOffset }) => sum + nextOffset, 0);
  } finally {
    client.close();
  }
}

function percentOf(part: number, all: number, digits: number): string {
  return `${((100 * part) / all).toFixed(digits)} %`;
}

function printCells(cells: readonly (string | number)[]): void {
  const widths = Object.values(COLUMNS);
  console.log(cells.map((cell, at) => String(cell).padStart(widths[at] ?? 0)).join(''));
}
