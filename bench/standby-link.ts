/**
 * `node dist/bench/standby-link.js [--round-trip-ms 100] [--link-mbit 1000] [--mib 512] [--seconds 10]`: how well a
 * standby uses a distant link. One voter and one standby, with a relay in both directions between them. The relay ends
 * TCP, so the kernel's socket buffers, which also limit a real link, are not measured.
 */
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { KIB, MIB } from '../src/base/sizes.ts';
import { aWorkingDirectory, mqRaft } from '../test/interop/helpers/dev-process.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { openLink } from './distant-link.ts';
import { runLoad } from './load.ts';
import { RawSender } from './raw-sender.ts';

const RUN_TIMEOUT_MS = 900_000;
const BACKLOG_BODY_BYTES = 512 * KIB;
const SAMPLE_MS = 250;
/** One at a time, so that the latency shows whether a send waits for the standby. */
const IN_FLIGHT = 1;
const LAG = '{peer="s1",region="far"}';

const { values } = parseArgs({
  options: {
    'round-trip-ms': { type: 'string', default: '100' },
    'link-mbit': { type: 'string', default: '1000' },
    mib: { type: 'string', default: '512' },
    seconds: { type: 'string', default: '10' },
  },
});
const line = {
  delayMs: Number(values['round-trip-ms']) / 2,
  bytesPerSecond: (Number(values['link-mbit']) * 1e6) / 8,
};

await owning(async (owner) => {
  const { cluster, link, startStandby } = await startSites(owner);
  const metric = async (name: string) => (await cluster.metrics('n1'))?.get(name) ?? Number.NaN;
  const lagBytes = () => metric('mqraft_raft_peer_lag_bytes{peer="s1"}');
  const sender = (sizeBytes: number) => {
    const opened = new RawSender(cluster.node('n1').grpc, sizeBytes);
    owner.after(async () => opened.close());
    return opened;
  };
  const [small, large] = [sender(KIB), sender(BACKLOG_BODY_BYTES)];
  const measureSends = async (name: string): Promise<void> => {
    const lags: Promise<number>[] = [];
    const timer = setInterval(
      () => lags.push(metric(`mqraft_standby_lag_seconds${LAG}`)),
      SAMPLE_MS,
    );
    const seconds = Number(values.seconds);
    const plan = { inFlight: IN_FLIGHT, seconds, warmUpSeconds: 3, messagesPerRequest: 1 };
    const { p50Ms, messagesPerSecond } = await runLoad(plan, () => small.send(1));
    clearInterval(timer);
    const lag = (await Promise.all(lags)).sort((a, b) => a - b)[lags.length >> 1];
    console.log(
      `${name}: ${messagesPerSecond.toFixed(0)} sends/s, p50 ${p50Ms.toFixed(1)} ms, median lag ${lag} s`,
    );
  };
  await waitFor('the topic', async () => (await small.trySend(1)) || null);
  await measureSends('with the standby');
  await cluster.kill('s1');
  await measureSends('without it');

  for (let sent = 0; sent < Number(values.mib) * MIB; sent += BACKLOG_BODY_BYTES)
    await large.send(1);
  const backlogBytes = await lagBytes();
  const until = (what: string, isSo: (bytes: number) => boolean) =>
    waitFor(what, async () => (isSo(await lagBytes()) ? performance.now() : null), RUN_TIMEOUT_MS);
  const [carriedBefore, memoryBefore] = [
    link.carriedBytes(),
    await metric('mqraft_process_external_memory_bytes'),
  ];
  await startStandby([]);
  const fromMs = await until('the first bytes', (bytes) => bytes < backlogBytes);
  const leftBytes = await lagBytes();
  await until('half of it', (bytes) => bytes < backlogBytes / 2);
  const memory = await metric('mqraft_process_external_memory_bytes');
  const rate = (1000 * leftBytes) / ((await until('the rest', (bytes) => bytes === 0)) - fromMs);
  const sentShare = (link.carriedBytes() - carriedBefore) / backlogBytes;
  console.log(
    `catch-up: ${(rate / MIB).toFixed(1)} MiB/s, ${((100 * rate) / line.bytesPerSecond).toFixed(0)} % of the link; ` +
      `${sentShare.toFixed(2)} bytes sent for each of the log; the leader's buffers ` +
      `${(memoryBefore / MIB).toFixed(0)} MiB before, ${(memory / MIB).toFixed(0)} MiB meanwhile`,
  );
}, RUN_TIMEOUT_MS);
console.log(`load average ${loadavg()[0]?.toFixed(2)}`);

async function startSites(owner: Owner) {
  const cluster = await TestCluster.plan({ nodeCount: 1 });
  owner.after(() => cluster.close());
  const home = (await openLink(owner, cluster.node('n1').raft, line)).address;
  const link = await openLink(owner, (await cluster.addNode('s1')).raft, line);
  await cluster.startNameServer();
  await cluster.startNodeWith('n1', [
    ...['--cluster-id', 'bench', '--group-id', 'broker-a', '--members', `n1=${home}`],
    ...['--advertise-raft', home, '--segment-size-bytes', String(64 * MIB)],
  ]);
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
