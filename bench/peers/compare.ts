/** mq-raft and its peers under one load, one system after the other, each on an empty store. */
import { Missing } from '../../test/interop/helpers/foreign-programs.ts';
import { type Owner, owning } from '../../test/interop/helpers/owner.ts';
import { ClassicSender } from '../classic-sender.ts';
import { startBenchCluster } from '../produce.ts';
import { BENCH_TOPIC } from '../raw-sender.ts';
import { type JavaLoad, startJavaLoad } from './java-load.ts';
import { startKafka } from './kafka.ts';
import { withNats } from './nats.ts';
import { type ConsumingWay, IN_FLIGHT, measureSending, type Sender, type Sending } from './peer.ts';
import { startRocketMqGroup } from './rocketmq.ts';

const SYSTEM_TIMEOUT_MS = 1_200_000;
/** The same for each system, because a consumer gets faster as its compilers work. RocketMQ's proxy takes minutes for them. */
const CONSUMED_COUNT = 100_000;
const FILL_SECONDS = 5;

export interface PeerPlan {
  readonly seconds: number;
  readonly bodySizeBytes: number;
}

interface Measured {
  readonly sending: Sending;
  /** Messages per second. */
  readonly consuming?: Partial<Record<ConsumingWay, number>>;
}

interface System {
  readonly title: string;
  readonly waitsForDisks: boolean;
  /** @throws Missing */
  measure(owner: Owner, plan: PeerPlan): Promise<Measured>;
}

export const SYSTEMS = {
  natsSync: { title: 'NATS, sync always', waitsForDisks: true, measure: nats(true) },
  own: { title: 'mq-raft, classic generator', waitsForDisks: true, measure: ownGenerator },
  ownClassic: { title: 'mq-raft, classic Java', waitsForDisks: true, measure: ownClassic },
  rocketMq: { title: 'RocketMQ, classic Java', waitsForDisks: false, measure: rocketMq },
  ownGrpc: { title: 'mq-raft, gRPC Java', waitsForDisks: true, measure: ownGrpc },
  nats: { title: 'NATS, default', waitsForDisks: false, measure: nats(false) },
  kafka: { title: 'Kafka, default', waitsForDisks: false, measure: kafka(false) },
  kafkaFlush: { title: 'Kafka, flush each', waitsForDisks: true, measure: kafka(true) },
} as const satisfies Record<string, System>;

export type SystemName = keyof typeof SYSTEMS;
export const SYSTEM_NAMES = Object.keys(SYSTEMS) as readonly SystemName[];

/** A text says what the machine lacks. */
export type Comparison = Partial<Record<SystemName, Measured | string>>;

export async function compare(names: readonly SystemName[], plan: PeerPlan): Promise<Comparison> {
  const comparison: Comparison = {};
  for (const name of names) {
    console.error(`${SYSTEMS[name].title} ...`);
    await owning(async (owner) => {
      try {
        comparison[name] = await SYSTEMS[name].measure(owner, plan);
      } catch (error) {
        if (!(error instanceof Missing)) throw error;
        comparison[name] = error.message;
      }
    }, SYSTEM_TIMEOUT_MS);
  }
  return comparison;
}

function nats(syncsAlways: boolean): System['measure'] {
  return async (_, { bodySizeBytes, seconds }) => {
    const sending = await withNats({ bodySizeBytes, syncsAlways }, ({ measure, pids }) => {
      const send: Sender['send'] = async (inFlight, forSeconds) => {
        const plan = { inFlight, seconds: forSeconds, warmUpSeconds: 0, messagesPerRequest: 1 };
        return { ...(await measure(plan)), refused: 0 };
      };
      return measureSending({ send }, pids, seconds);
    });
    if (sending === null) throw new Missing('needs nats-server');
    return { sending };
  };
}

function kafka(flushesEach: boolean): System['measure'] {
  return async (owner, { bodySizeBytes, seconds }) => {
    const { address, pids } = await startKafka(owner, flushesEach);
    const load = await startJavaLoad(owner, 'KafkaClient', { address, bodySizeBytes });
    return { sending: await measureSending(load, pids, seconds) };
  };
}

async function rocketMq(owner: Owner, { bodySizeBytes, seconds }: PeerPlan): Promise<Measured> {
  const { address, pids, startProxy } = await startRocketMqGroup(owner);
  const load = await startJavaLoad(owner, 'RemotingClient', { address, bodySizeBytes });
  const sending = await measureSending(load, pids, seconds);
  await fill(load, sending);
  const classic = await consumed(load, ['push', 'pull']);
  const proxy = { address: await startProxy(), bodySizeBytes };
  const simple = await consumed(await startJavaLoad(owner, 'GrpcClient', proxy), ['simple']);
  return { sending, consuming: { ...classic, ...simple } };
}

async function ownClassic(owner: Owner, { bodySizeBytes, seconds }: PeerPlan): Promise<Measured> {
  const { cluster, pids } = await startOwn(owner);
  const target = { address: cluster.nameServer, bodySizeBytes };
  const load = await startJavaLoad(owner, 'RemotingClient', target);
  const sending = await measureSending(load, pids, seconds);
  await fill(load, sending);
  const classic = await consumed(load, ['push', 'pull']);
  // As at RocketMQ, neither this client nor the gRPC port is warm.
  const port = { address: cluster.nodes.map(({ grpc }) => grpc).join(';'), bodySizeBytes };
  const simple = await consumed(await startJavaLoad(owner, 'GrpcClient', port), ['simple']);
  return { sending, consuming: { ...classic, ...simple } };
}

async function ownGrpc(owner: Owner, { bodySizeBytes, seconds }: PeerPlan): Promise<Measured> {
  const { cluster, pids } = await startOwn(owner);
  const address = cluster.nodes.map(({ grpc }) => grpc).join(';');
  const load = await startJavaLoad(owner, 'GrpcClient', { address, bodySizeBytes });
  return { sending: await measureSending(load, pids, seconds) };
}

async function ownGenerator(owner: Owner, { bodySizeBytes, seconds }: PeerPlan): Promise<Measured> {
  const { cluster, pids } = await startOwn(owner);
  const { remoting } = cluster.node(await cluster.leader());
  const sender = await ClassicSender.open([remoting], BENCH_TOPIC, bodySizeBytes);
  owner.after(async () => sender.close());
  await sender.untilStored();
  const send: Sender['send'] = async (inFlight, forSeconds) => {
    const { sentCount, ...result } = await sender.run(inFlight, forSeconds);
    return { ...result, messages: sentCount, refused: 0 };
  };
  return { sending: await measureSending({ send }, pids, seconds) };
}

async function startOwn(owner: Owner) {
  const cluster = await startBenchCluster();
  owner.after(() => cluster.close());
  return { cluster, pids: cluster.nodes.map(({ nodeId }) => cluster.pidOf(nodeId)) };
}

async function fill(load: JavaLoad, { storedCount }: Sending): Promise<void> {
  for (let count = storedCount; count < CONSUMED_COUNT; ) {
    count += (await load.send(IN_FLIGHT, FILL_SECONDS)).messages;
  }
}

async function consumed(load: JavaLoad, ways: readonly ConsumingWay[]) {
  const rates: Partial<Record<ConsumingWay, number>> = {};
  for (const way of ways) rates[way] = await load.consume(way, CONSUMED_COUNT);
  return rates;
}
