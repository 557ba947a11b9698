/**
 * `node dist/bench/soak.js [--minutes N] [--random-keys]`: classic sends at full speed while retention deletes old segments, as in a
 * group that has run for days. Prints the rate, the slow syncs and the memory of the three brokers for each period.
 */

import { parseArgs } from 'node:util';
import { MIB } from '../src/base/sizes.ts';
import { owning } from '../test/interop/helpers/owner.ts';
import { skipAllOf } from '../test/interop/helpers/skipping-group.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { ClassicSender } from './classic-sender.ts';
import { cpuSecondsOf, ownBytesOf, residentBytesOf } from './process-stats.ts';
import { BENCH_TOPIC } from './raw-sender.ts';

const BODY_SIZE_BYTES = 1024;
const IN_FLIGHT = 256;
const PERIOD_COUNT = 12;
/** For the start, and for the last answers of each period. */
const SPARE_MINUTES = 5;
const COLUMN_WIDTH = 11;
const MEMORY_SAMPLE_MS = 1_000;
const SYNCS = 'mqraft_fsyncs_total';
const SYNCS_WITHIN_200_MS = 'mqraft_fsync_duration_seconds_bucket{le="0.2"}';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    'random-keys': { type: 'boolean', default: false },
  },
});
const periodMinutes = Number(values.minutes) / PERIOD_COUNT;
if (!(periodMinutes > 0)) throw new Error(`--minutes ${values.minutes}: must be a number above 0`);

function printRow(...cells: readonly string[]): void {
  console.log(cells.map((cell) => cell.padStart(COLUMN_WIDTH)).join(''));
}

/** They tell a pause of the disk from a pause of a broker. */
async function slowSyncCountOf(cluster: TestCluster): Promise<number> {
  let count = 0;
  for (const { nodeId } of cluster.nodes) {
    const metrics = await cluster.metrics(nodeId);
    const [all, quick] = [metrics?.get(SYNCS), metrics?.get(SYNCS_WITHIN_200_MS)];
    if (all === undefined || quick === undefined) throw new Error(`${nodeId} reports no syncs`);
    count += all - quick;
  }
  return count;
}

await owning(
  async (owner) => {
    const cluster = await TestCluster.start({
      segmentSizeBytes: 64 * MIB,
      brokerArgs: ['--retention-bytes', '2GiB'],
    });
    owner.after(() => cluster.close());
    const sumOf = (figure: (pid: number) => number) =>
      cluster.nodes.reduce((sum, { nodeId }) => sum + figure(cluster.pidOf(nodeId)), 0);
    const { remoting } = cluster.node(await cluster.leader());
    const sender = await ClassicSender.open([remoting], BENCH_TOPIC, BODY_SIZE_BYTES);
    owner.after(async () => sender.close());
    sender.hasRandomKeys = values['random-keys'];
    await sender.untilStored();
    skipAllOf(owner, cluster, BENCH_TOPIC);
    let peakBytes = 0;
    const sampler = setInterval(() => {
      peakBytes = Math.max(peakBytes, sumOf(residentBytesOf));
    }, MEMORY_SAMPLE_MS);
    owner.after(async () => clearInterval(sampler));
    printRow(
      'minute',
      'msg/s',
      'p50 ms',
      'p99 ms',
      'p99.9 ms',
      'max ms',
      'slow syncs',
      'CPU us',
      'own MiB',
      'all MiB',
      'peak MiB',
    );
    for (let period = 1; period <= PERIOD_COUNT; period++) {
      peakBytes = 0;
      const slowBefore = await slowSyncCountOf(cluster);
      const cpuBefore = sumOf(cpuSecondsOf);
      const load = await sender.run(IN_FLIGHT, periodMinutes * 60);
      const [ownBytes, allBytes] = [sumOf(ownBytesOf), sumOf(residentBytesOf)];
      const figures = [
        ...[load.messagesPerSecond, load.p50Ms, load.p99Ms, load.p999Ms, load.maxMs],
        (await slowSyncCountOf(cluster)) - slowBefore,
        ((sumOf(cpuSecondsOf) - cpuBefore) * 1e6) / load.sentCount,
        ...[ownBytes, allBytes, Math.max(allBytes, peakBytes)].map((sizeBytes) => sizeBytes / MIB),
      ];
      printRow((period * periodMinutes).toFixed(1), ...figures.map((figure) => figure.toFixed(0)));
    }
  },
  (PERIOD_COUNT * periodMinutes + SPARE_MINUTES) * 60_000,
);
