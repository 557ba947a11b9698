/**
 * `node dist/bench/access.js [--rounds 10]`: what a 1 KiB message costs three brokers in the last release and in this build,
 * and what access control, a quota and TLS add. The clusters take turns, and the medians of the rounds are printed.
 *
 * `node dist/bench/access.js --wrong remoting|grpc [--rounds 10]`: how a client fares beside another process that keeps
 * 1,000 sends with a wrong secret in flight. Short rounds with and without it alternate, and the medians are printed.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { RELEASES } from '../test/compat/releases.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { openSender, type Sender } from '../test/interop/helpers/secured-sender.ts';
import { type TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { releasedProgram } from '../test/upgrade/released-program.ts';
import { runLoad } from './load.ts';
import { cpuSecondsOf } from './process-stats.ts';
import { type SecuredCluster, startSecuredCluster } from './secured-cluster.ts';

const IN_FLIGHT = { remoting: 256, grpc: 64 } as const;
const ROUND_SECONDS = 1;
const WARM_UP_SECONDS = 6;
const RUN_TIMEOUT_MS = 1_800_000;
const PORTS = ['remoting', 'grpc'] as const;
const HEADS = ['msg/s', 'p50 ms', 'p99 ms', 'brokers us'];
const CPU_COLUMN = HEADS.indexOf('brokers us');

type Port = (typeof PORTS)[number];
type Figures = readonly number[];
type Run = (seconds: number) => Promise<Figures>;

const { values } = parseArgs({
  options: { wrong: { type: 'string' }, rounds: { type: 'string', default: '10' } },
});
const wrongPort = z.enum(PORTS).optional().parse(values.wrong);

await owning(async (owner) => {
  if (wrongPort === undefined) return compareSecurity(owner);
  const secured = await startSecuredCluster(owner, { isEnforced: true, hasTls: false });
  const { run, address } = await connectToLeader(owner, secured, wrongPort);
  printRow('', [...HEADS, 'wrong/s']);
  await alternate(run, [wrongPort, address, secured.senderOptions.topic]);
}, RUN_TIMEOUT_MS);
console.log(`load average ${loadavg()[0]?.toFixed(2)}`);

async function compareSecurity(owner: Owner): Promise<void> {
  const release = RELEASES.at(-1)!;
  const open = { isEnforced: false, hasTls: false };
  const levels = [
    ['open', open],
    [`open, ${release.version}`, { ...open, binFolder: releasedProgram(release).binFolder }],
    ['access, quota', { isEnforced: true, hasTls: false }],
    ['access, quota, TLS', { isEnforced: true, hasTls: true }],
  ] as const;
  const clusters = [];
  for (const [name, security] of levels)
    clusters.push({ name, secured: await startSecuredCluster(owner, security) });
  printRow('', [...HEADS, '% of open']);
  for (const port of PORTS) {
    const rows = [];
    for (const { name, secured } of clusters) {
      const { run } = await connectToLeader(owner, secured, port);
      await run(WARM_UP_SECONDS);
      rows.push({ name, run, rounds: [] as Figures[] });
    }
    for (let round = 0; round < Number(values.rounds); round++) {
      // Reversing the order in every second round cancels a steady drift.
      for (const { run, rounds } of round % 2 === 0 ? rows : rows.toReversed())
        rounds.push(await run(ROUND_SECONDS));
    }
    const openMicros = rows[0]!.rounds.map((figures) => figures[CPU_COLUMN]!);
    for (const { name, rounds } of rows) {
      const withShare = rounds.map((figures, round) => [
        ...figures,
        (100 * figures[CPU_COLUMN]!) / openMicros[round]!,
      ]);
      printRow(`${port}, ${name}`, mediansOf(withShare));
    }
  }
}

async function connectToLeader(
  owner: Owner,
  { cluster, senderOptions }: SecuredCluster,
  port: Port,
) {
  const address = cluster.node(await cluster.leader())[port];
  const sender = openSender(port, address, senderOptions);
  owner.after(async () => sender.close());
  await waitFor('the first send', async () => (await sender.send()) === null || null);
  const run: Run = (seconds) => measure(cluster, sender, IN_FLIGHT[port], seconds);
  return { run, address };
}

async function measure(
  cluster: TestCluster,
  sender: Sender,
  inFlight: number,
  seconds: number,
): Promise<Figures> {
  const cpuSeconds = () =>
    cluster.nodes.reduce((sum, { nodeId }) => sum + cpuSecondsOf(cluster.pidOf(nodeId)), 0);
  const before = cpuSeconds();
  let count = 0;
  const load = await runLoad(
    { inFlight, seconds, warmUpSeconds: 0, messagesPerRequest: 1 },
    async () => {
      const refusal = await sender.send();
      if (refusal !== null) throw new Error(`A send was refused: ${refusal}`);
      count++;
    },
  );
  const micros = ((cpuSeconds() - before) * 1e6) / count;
  return [load.messagesPerSecond, load.p50Ms, load.p99Ms, micros];
}

async function alternate(run: Run, wrongArgs: readonly [Port, string, string]): Promise<void> {
  const wrong = fork(new URL('./wrong-client.js', import.meta.url), wrongArgs);
  const setRunning = async (isRunning: boolean): Promise<number> => {
    wrong.send(isRunning);
    return Number((await once(wrong, 'message'))[0]);
  };
  const rounds = { alone: [] as Figures[], beside: [] as Figures[] };
  try {
    await setRunning(true);
    await run(WARM_UP_SECONDS);
    let sentCount = await setRunning(false);
    for (let i = 0; i < 2 * Number(values.rounds); i++) {
      // The order A B B A cancels a steady drift.
      const isBeside = i % 4 === 1 || i % 4 === 2;
      await setRunning(isBeside);
      const [before, figures] = [sentCount, await run(ROUND_SECONDS)];
      sentCount = await setRunning(false);
      rounds[isBeside ? 'beside' : 'alone'].push([
        ...figures,
        (sentCount - before) / ROUND_SECONDS,
      ]);
    }
  } finally {
    wrong.kill();
  }
  printRow(`${wrongArgs[0]}, alone`, mediansOf(rounds.alone));
  printRow('  beside wrong signatures', mediansOf(rounds.beside));
}

function mediansOf(rounds: readonly Figures[]): Figures {
  return (rounds[0] ?? []).map((_, column) => {
    const sorted = rounds.map((figures) => figures[column] ?? 0).sort((a, b) => a - b);
    return ((sorted[(sorted.length - 1) >> 1] ?? 0) + (sorted[sorted.length >> 1] ?? 0)) / 2;
  });
}

function printRow(name: string, cells: readonly (string | number)[]): void {
  const texts = cells.map((cell, at) =>
    typeof cell === 'string' ? cell : cell.toFixed(at === 0 ? 0 : 1),
  );
  console.log(name.padEnd(30) + texts.map((cell) => cell.padStart(11)).join(''));
}
