/**
 * `node dist/bench/standby-link.js [--round-trip-ms 100] [--link-mbit 1000] [--mib 160] [--rounds 3]`: what a distant
 * standby costs a send, and how well it uses its link. One voter and one standby, with a relay in both directions.
 *
 * Each figure has a partner that is measured in turns with it, so their ratio holds on a busy machine too. The relay
 * ends TCP, so the kernel's socket buffers, which also limit a real link, are not measured.
 */
import { loadavg } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { KIB, MIB } from '../src/base/sizes.ts';
import { INFLIGHT_SIZE_BYTES_MAX } from '../src/raft/limits.ts';
import { CATCH_UP_PACE } from '../src/replica/catch-up-pace.ts';
import { aWorkingDirectory, mqRaft } from '../test/interop/helpers/dev-process.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { openLink } from './distant-link.ts';
import { medianBy } from './median.ts';
import { RawSender } from './raw-sender.ts';

const RUN_TIMEOUT_MS = 900_000;
const BACKLOG_BODY_BYTES = 512 * KIB;
const WARM_UP_MS = 4_000;
const SENDS_MS = 1_500;
const POLL_MS = 5;
/** Beyond this, the bytes that arrived do not measure progress. */
const OVERHEAD_MAX = 0.05;

const { values } = parseArgs({
  options: {
    'round-trip-ms': { type: 'string', default: '100' },
    'link-mbit': { type: 'string', default: '1000' },
    mib: { type: 'string', default: '160' },
    rounds: { type: 'string', default: '3' },
  },
});
const roundTripMs = Number(values['round-trip-ms']);
const shape = { delayMs: 0, bytesPerSecond: (Number(values['link-mbit']) * 1e6) / 8 };
const roundCount = Number(values.rounds);

type Sites = Awaited<ReturnType<typeof startSites>>;

await owning(async (owner) => {
  const [sites, alone] = [await startSites(owner), await startVoter(owner)];
  const senders = [
    await openSender(owner, sites.cluster, KIB),
    await openSender(owner, alone.cluster, KIB),
  ] as const;
  await sendInTurns(senders, WARM_UP_MS);
  await compareSends(sites, senders);
  await alone.cluster.close();
  await compareCatchUps(sites, await openSender(owner, sites.cluster, BACKLOG_BODY_BYTES));
}, RUN_TIMEOUT_MS);
console.log(`load average ${loadavg()[0]?.toFixed(2)}`);

async function compareSends({ cluster }: Sites, senders: readonly RawSender[]): Promise<void> {
  const cases = [
    { name: 'at 0 ms', delayMs: 0, signal: 'SIGCONT' },
    { name: `at ${roundTripMs} ms`, delayMs: roundTripMs / 2, signal: 'SIGCONT' },
    { name: 'stalled', delayMs: roundTripMs / 2, signal: 'SIGSTOP' },
  ].map((each) => ({ ...each, withMs: [] as number[], withoutMs: [] as number[] }));
  for (let round = 0; round < roundCount; round++) {
    for (const { delayMs, signal, withMs, withoutMs } of cases) {
      shape.delayMs = delayMs;
      process.kill(cluster.pidOf('s1'), signal);
      const [withIt = [], without = []] = await sendInTurns(senders, SENDS_MS);
      withMs.push(...withIt);
      withoutMs.push(...without);
    }
    process.kill(cluster.pidOf('s1'), 'SIGCONT');
    await untilCaughtUp(cluster);
  }
  for (const { name, withMs, withoutMs } of cases) {
    const [withIt, without] = [median(withMs), median(withoutMs)];
    console.log(
      `a send, standby ${name}: ${withIt.toFixed(2)} ms; no standby: ${without.toFixed(2)} ms; ratio ${(withIt / without).toFixed(2)}`,
    );
  }
}

/** One send at a time. @returns the latencies of each sender */
async function sendInTurns(senders: readonly RawSender[], forMs: number): Promise<number[][]> {
  const turns = senders.map((sender) => ({ sender, latenciesMs: [] as number[] }));
  for (const endMs = performance.now() + forMs; performance.now() < endMs; ) {
    for (const { sender, latenciesMs } of turns) {
      const sinceMs = performance.now();
      await sender.send(1);
      latenciesMs.push(performance.now() - sinceMs);
    }
  }
  return turns.map(({ latenciesMs }) => latenciesMs);
}

async function compareCatchUps(sites: Sites, sender: RawSender): Promise<void> {
  const [near, far]: [number[], number[]] = [[], []];
  for (let round = 0; round < roundCount; round++) {
    near.push(await catchUp(sites, sender, 0));
    far.push(await catchUp(sites, sender, roundTripMs / 2));
  }
  const text = (rates: readonly number[]) =>
    `${rates.map((rate) => (rate / MIB).toFixed(0)).join(', ')} MiB/s, ${((100 * median(rates)) / shape.bytesPerSecond).toFixed(0)} % of the link`;
  const ratio = (median(far) / median(near)).toFixed(2);
  console.log(
    `catch-up at 0 ms: ${text(near)}; at ${roundTripMs} ms: ${text(far)}; ratio ${ratio}`,
  );
}

/** @returns bytes per second, after the first window */
async function catchUp({ cluster, link, startStandby }: Sites, sender: RawSender, delayMs: number) {
  await cluster.kill('s1', 'SIGTERM');
  const backlogBytes = Number(values.mib) * MIB;
  for (let sent = 0; sent < backlogBytes; sent += BACKLOG_BODY_BYTES) await sender.send(1);
  await pause(CATCH_UP_PACE.idleMs);
  shape.delayMs = delayMs;
  const beforeBytes = link.arrivedBytes();
  const arrival = async (sizeBytes: number) => {
    while (link.arrivedBytes() - beforeBytes < sizeBytes)
      await pause(POLL_MS, null, { ref: false });
    return { atMs: performance.now(), sizeBytes: link.arrivedBytes() };
  };
  const [from, to] = await Promise.all([
    arrival(INFLIGHT_SIZE_BYTES_MAX),
    arrival(backlogBytes),
    startStandby([]),
  ]);
  await untilCaughtUp(cluster);
  const overhead = (link.arrivedBytes() - beforeBytes) / backlogBytes - 1;
  if (overhead > OVERHEAD_MAX) throw new Error(`Entries were sent again: ${overhead} more bytes`);
  return (1000 * (to.sizeBytes - from.sizeBytes)) / (to.atMs - from.atMs);
}

async function untilCaughtUp(cluster: TestCluster): Promise<void> {
  const lagBytes = async () =>
    (await cluster.metrics('n1'))?.get('mqraft_raft_peer_lag_bytes{peer="s1"}');
  await waitFor('the standby', async () => (await lagBytes()) === 0 || null, RUN_TIMEOUT_MS);
}

function median(numbers: readonly number[]): number {
  return medianBy(numbers, (each) => each);
}

async function openSender(owner: Owner, cluster: TestCluster, sizeBytes: number) {
  const sender = new RawSender(cluster.node('n1').grpc, sizeBytes);
  owner.after(async () => sender.close());
  await waitFor('the topic', async () => (await sender.trySend(1)) || null);
  return sender;
}

async function startVoter(owner: Owner) {
  const cluster = await TestCluster.plan({ nodeCount: 1 });
  owner.after(() => cluster.close());
  const home = (await openLink(owner, cluster.node('n1').raft, shape)).address;
  await cluster.startNameServer();
  await cluster.startNodeWith('n1', [
    ...['--cluster-id', 'bench', '--group-id', 'broker-a', '--members', `n1=${home}`],
    ...['--advertise-raft', home, '--segment-size-bytes', String(64 * MIB)],
  ]);
  return { cluster, home };
}

async function startSites(owner: Owner) {
  const { cluster, home } = await startVoter(owner);
  const link = await openLink(owner, (await cluster.addNode('s1')).raft, shape);
  const cwd = aWorkingDirectory(owner);
  const add = `member add s1 --addr ${link.address} --as-standby --region far -o json`;
  const token = await waitFor('a token', async () => {
    const { stdout } = await mqRaft(owner, cwd, ...add.split(' '), '--namesrv', cluster.nameServer);
    return /"token":"([^"]+)"/.exec(stdout)?.[1] ?? null;
  });
  const startStandby = (joining: readonly string[]) =>
    cluster.startNodeWith('s1', ['--region', 'far', '--advertise-raft', link.address, ...joining]);
  await startStandby(['--join', home, `--token=${token}`]);
  return { cluster, link, startStandby };
}
