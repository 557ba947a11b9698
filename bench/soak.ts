/**
 * `node dist/bench/soak.js [--minutes N] [--random-keys]`: classic sends at full speed while retention deletes old segments, as in a
 * group that has run for days. Prints the rate and the memory of the three brokers for each period.
 */
import { parseArgs } from 'node:util';
import { MIB } from '../src/base/sizes.ts';
import { owning } from '../test/interop/owner.ts';
import { TestCluster } from '../test/interop/test-cluster.ts';
import { ClassicSender } from './classic-sender.ts';
import { cpuSecondsOf, ownBytesOf, residentBytesOf } from './process-stats.ts';
import { BENCH_TOPIC } from './raw-sender.ts';

const BODY_SIZE_BYTES = 1024;
const IN_FLIGHT = 256;
const PERIOD_COUNT = 12;
/** For the start, and for the last answers of each period. */
const SPARE_MINUTES = 5;
const COLUMN_WIDTH = 10;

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
    printRow(
      'minute',
      'msg/s',
      'p50 ms',
      'p99 ms',
      'p99.9 ms',
      'max ms',
      'CPU us',
      'own MiB',
      'all MiB',
    );
    for (let period = 1; period <= PERIOD_COUNT; period++) {
      const cpuBefore = sumOf(cpuSecondsOf);
      const load = await sender.run(IN_FLIGHT, periodMinutes * 60);
      const figures = [
        ...[load.messagesPerSecond, load.p50Ms, load.p99Ms, load.p999Ms, load.maxMs],
        ((sumOf(cpuSecondsOf) - cpuBefore) * 1e6) / load.sentCount,
        ...[sumOf(ownBytesOf) / MIB, sumOf(residentBytesOf) / MIB],
      ];
      printRow((period * periodMinutes).toFixed(1), ...figures.map((figure) => figure.toFixed(0)));
    }
  },
  (PERIOD_COUNT * periodMinutes + SPARE_MINUTES) * 60_000,
);
