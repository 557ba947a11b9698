/**
 * `node dist/bench/sites.js [--seconds 10]`: the latency of 1 KiB classic sends to five voters in three data centres
 * (2+2+1). The sender and the leader are in the first one. A relay in front of each other node delays what goes to it by
 * the whole round trip; it does not limit throughput.
 */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { aWorkingDirectory, mqRaft } from '../test/interop/helpers/dev-process.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { openSender } from '../test/interop/helpers/secured-sender.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { locationArgs } from '../test/interop/sites/located-cluster.ts';
import { runLoad } from './load.ts';

const ZONES = ['east-1', 'east-1', 'east-2', 'east-2', 'west-1'];
const NO_DELAYS_MS = [0, 0, 0, 0, 0];
const ROUND_TRIPS_MS = [0, 0, 2, 2, 30];
const IN_FLIGHT = [1, 64];
const SEGMENT_SIZE_BYTES = 16 * 2 ** 20;
const RUN_TIMEOUT_MS = 900_000;

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '10' } } });
let delaysMs = NO_DELAYS_MS;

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
  delaysMs = ROUND_TRIPS_MS;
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
    cluster.nodes.map(({ raft }, at) => openRelay(owner, raft, () => delaysMs[at] ?? 0)),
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

/** The delay must not shrink while bytes are on their way. @returns the relay's address */
async function openRelay(owner: Owner, target: string, delayMs: () => number): Promise<string> {
  const [host = '', port] = target.split(':');
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (caller) => {
    const node = connect({ host, port: Number(port), noDelay: true });
    for (const socket of [caller, node]) {
      sockets.add(socket);
      // A node may be killed at any moment; `close` follows.
      socket.on('error', () => {});
      socket.on('close', () => {
        for (const each of [caller, node]) sockets.delete(each.destroy());
      });
    }
    caller.on('data', (bytes) => {
      if (delayMs() === 0) node.write(bytes);
      else setTimeout(() => node.write(bytes), delayMs());
    });
    node.pipe(caller);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  owner.after(async () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
