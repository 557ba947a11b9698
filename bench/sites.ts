/**
 * `node dist/bench/sites.js [--seconds 10]`: the latency of 1 KiB classic sends to five voters in three data centres
 * (2+2+1). The sender and the leader are in the first one. A relay in front of each other node delays what goes to it by
 * the whole round trip; it does not limit throughput.
 */
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { aWorkingDirectory, mqRaft } from '../test/interop/helpers/dev-process.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { openSender } from '../test/interop/helpers/secured-sender.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { locationArgs } from '../test/interop/sites/located-cluster.ts';
import { openLink } from './distant-link.ts';
import { runLoad } from './load.ts';

const ZONES = ['east-1', 'east-1', 'east-2', 'east-2', 'west-1'];
const ROUND_TRIPS_MS = [0, 0, 2, 2, 30];
const IN_FLIGHT = [1, 64];
const SEGMENT_SIZE_BYTES = 16 * 2 ** 20;
const RUN_TIMEOUT_MS = 900_000;

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '10' } } });
const shapes = ZONES.map(() => ({ delayMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY }));

await owning(async (owner) => {
  const cluster = await startBehindRelays(owner);
  const cwd = aWorkingDirectory(owner);
  const run = (line: string) =>
    waitFor(line, async () => {
      const { code } = await mqRaft(
        owner,
        cwd,
        ...line.split(' '),
        '--namesrv',
        cluster.nameServer,
      );
      return code === 0 || null;
    });
  await run('site set --leader-zones east-1');
  await run('transfer n1');
  await run('topic create bench');
  const options = { topic: 'bench', tls: null, credentials: null };
  const sender = openSender('remoting', cluster.node('n1').remoting, options);
  owner.after(async () => sender.close());
  const measure = async (name: string): Promise<void> => {
    for (const inFlight of IN_FLIGHT) {
      const seconds = Number(values.seconds);
      const plan = { inFlight, seconds, warmUpSeconds: 2, messagesPerRequest: 1 };
      const { p50Ms, p99Ms, messagesPerSecond } = await runLoad(plan, async () => {
        const refusal = await sender.send();
        if (refusal !== null) throw new Error(`A send was refused: ${refusal}`);
      });
      const figures = `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms, ${messagesPerSecond.toFixed(0)}/s`;
      console.log(`${name.padEnd(24)}${String(inFlight).padStart(3)} in flight: ${figures}`);
    }
    if ((await cluster.leader()) !== 'n1') throw new Error('The leader has changed');
  };
  await measure('(warming up)');
  await measure('no delay');
  for (const [at, shape] of shapes.entries()) shape.delayMs = ROUND_TRIPS_MS[at] ?? 0;
  await measure('all sites up');
  await run('site set --commit-in-two region --yes');
  await measure('commits in two regions');
  await run('site set --commit-in-two off --yes');
  await Promise.all([cluster.kill('n3'), cluster.kill('n4')]);
  await measure('east-2 lost');
}, RUN_TIMEOUT_MS);
console.log(`load average ${loadavg()[0]?.toFixed(2)}`);

async function startBehindRelays(owner: Owner): Promise<TestCluster> {
  const cluster = await TestCluster.plan({ nodeCount: 5, argsOf: locationArgs(ZONES) });
  owner.after(() => cluster.close());
  const relays = await Promise.all(
    shapes.map(
      async (shape, at) => (await openLink(owner, cluster.node(`n${at + 1}`).raft, shape)).address,
    ),
  );
  const members = cluster.nodes.map(({ nodeId }, at) => `${nodeId}=${relays[at]}`).join(',');
  const founding = ['--cluster-id', 'bench', '--group-id', 'broker-a', '--members', members];
  founding.push('--segment-size-bytes', String(SEGMENT_SIZE_BYTES));
  await cluster.startNameServer();
  await Promise.all(
    cluster.nodes.map(({ nodeId }, at) =>
      cluster.startNodeWith(nodeId, [...founding, '--advertise-raft', relays[at] ?? '']),
    ),
  );
  await cluster.leader();
  return cluster;
}
