/**
 * `node dist/bench/latency.js`: the time from a send to a push consumer, over both protocols. Each has its official Java client
 * and a cluster with access control, a quota and TLS. They take turns, and the medians of the rounds are printed.
 *
 * `--rates 1000,250`: messages a second
 * `--rounds 7`, `--seconds 3` of a round, `--warm-up-rounds 25` at the first rate
 */
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { owning } from '../test/interop/helpers/owner.ts';
import { alternate } from './alternate.ts';
import { medianBy } from './median.ts';
import { type JavaLoad, type Round, startJavaClient } from './peers/java-load.ts';
import { startMqRaft } from './peers/mq-raft.ts';
import { printRow } from './print-row.ts';

const RUN_TIMEOUT_MS = 3_600_000;
const CLIENTS = { classic: 'RemotingClient', gRPC: 'GrpcClient' } as const;

interface Target {
  readonly name: string;
  readonly load: JavaLoad;
}

const { values } = parseArgs({
  options: {
    rates: { type: 'string', default: '1000,250' },
    rounds: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '3' },
    'warm-up-rounds': { type: 'string', default: '25' },
  },
});
const positive = z.coerce.number().positive();
const [roundCount, seconds] = [positive.parse(values.rounds), positive.parse(values.seconds)];
const warmUpCount = positive.parse(values['warm-up-rounds']);
const rates = z.array(positive.int()).parse(values.rates.split(','));

await owning(async (owner) => {
  const targets: Target[] = [];
  for (const [name, client] of Object.entries(CLIENTS)) {
    const servers = await startMqRaft(owner, client);
    targets.push({ name, load: await (await startJavaClient(owner, client))(servers) });
  }
  await alternate(targets, warmUpCount, ({ load }) => load.pace(rates[0]!, seconds));
  printRow(`Node ${process.version}`, [
    ...['p50 ms', 'p99 ms', 'CPU us'],
    ...['p50 ratio', 'least', 'most', 'refused'],
  ]);
  for (const rate of rates) {
    const rows = await alternate(targets, roundCount, ({ load }) => load.pace(rate, seconds));
    for (const [at, { name }] of targets.entries())
      printMedians(`${name}, ${rate} a second`, rows[at]!, rows[0]!);
  }
}, RUN_TIMEOUT_MS);

function printMedians(name: string, rounds: readonly Round[], first: readonly Round[]): void {
  const median = (figure: keyof Round) => medianBy(rounds, (round) => round[figure])[figure];
  const ratios = rounds.map(({ p50Ms }, at) => p50Ms / first[at]!.p50Ms);
  const spread = [medianBy(ratios, Number), Math.min(...ratios), Math.max(...ratios)];
  printRow(name, [
    median('p50Ms').toFixed(1),
    median('p99Ms').toFixed(1),
    median('cpuMicrosPerMessage').toFixed(0),
    ...spread.map((ratio) => ratio.toFixed(2)),
    String(rounds.reduce((sum, { refused }) => sum + refused, 0)),
  ]);
}
