/**
 * `node dist/bench/secured-java.js [--rounds 5] [--seconds 3]`: the official Java clients with access control, a quota
 * and TLS, in rounds that alternate with NATS, which syncs every write and has neither TLS nor users.
 */
import { parseArgs } from 'node:util';
import { APP } from '../test/interop/helpers/access-scene.ts';
import { owning } from '../test/interop/helpers/owner.ts';
import { medianBy } from './median.ts';
import { type JavaLoad, startJavaLoad } from './peers/java-load.ts';
import { type Nats, withNats } from './peers/nats.ts';
import { IN_FLIGHT, warmUp } from './peers/peer.ts';
import { brokerCpuSeconds } from './produce.ts';
import { startSecuredCluster } from './secured-cluster.ts';

const BODY_SIZE_BYTES = 1024;
const CLIENT_TIMEOUT_MS = 600_000;

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '5' }, seconds: { type: 'string', default: '3' } },
});
const seconds = Number(values.seconds);

const hasRun = await withNats(
  { bodySizeBytes: BODY_SIZE_BYTES, syncsAlways: true },
  async (nats) => {
    for (const client of ['RemotingClient', 'GrpcClient'] as const) {
      await owning(async (owner) => {
        const { cluster } = await startSecuredCluster(owner, { isEnforced: true, hasTls: true });
        const grpc = cluster.nodes.map((node) => node.grpc).join(';');
        const address = client === 'GrpcClient' ? grpc : cluster.nameServer;
        const load = await startJavaLoad(owner, client, {
          address,
          bodySizeBytes: BODY_SIZE_BYTES,
          credentials: APP,
        });
        await warmUp(load, IN_FLIGHT);
        console.log(client, await alternate(load, () => brokerCpuSeconds(cluster), nats));
      }, CLIENT_TIMEOUT_MS);
    }
    return true;
  },
);
if (hasRun === null) throw new Error('nats-server is not on the PATH');

/** @returns the median of each figure, and the sum of refusals */
async function alternate(load: JavaLoad, cpuSeconds: () => number, nats: Nats) {
  const rounds: Record<string, number>[] = [];
  let refused = 0;
  while (rounds.length < Number(values.rounds)) {
    const before = cpuSeconds();
    const own = await load.send(IN_FLIGHT, seconds);
    const cpuMicros = ((cpuSeconds() - before) * 1e6) / own.messages;
    const peer = await nats.measure({
      inFlight: IN_FLIGHT,
      seconds,
      warmUpSeconds: 1,
      messagesPerRequest: 1,
    });
    refused += own.refused;
    rounds.push({
      messagesPerSecond: own.messagesPerSecond,
      natsPerSecond: peer.messagesPerSecond,
      ratio: own.messagesPerSecond / peer.messagesPerSecond,
      p50Ms: own.p50Ms,
      p99Ms: own.p99Ms,
      cpuMicros,
    });
  }
  const medianOf = (name: string) =>
    medianBy(
      rounds.map((round) => round[name]!),
      Number,
    );
  const medians = Object.keys(rounds[0] ?? {}).map((name) => [
    name,
    Number(medianOf(name).toFixed(2)),
  ]);
  return { ...Object.fromEntries(medians), refused };
}
