/**
 * `npm run bench`: mq-raft and its peers under the same conditions (docs/testing/benchmarks.md). Each has three nodes, its
 * official Java client, TLS and a user. They run one after the other, each on an empty store.
 *
 * `--only classic,grpc,nats,kafka,rocketmq`: some of the systems
 * `--rounds 5`, `--seconds 3` of a round, `--warm-up-seconds 40`: for throughput
 * `--latency-seconds 30`: after a warm-up of half that time. The rate is halved until the system sustains it
 */
import { cpus, loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { Missing } from '../test/interop/helpers/foreign-programs.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { medianBy } from './median.ts';
import {
  IN_FLIGHT,
  type JavaClient,
  type JavaLoad,
  type Round,
  type Servers,
  startJavaClient,
} from './peers/java-load.ts';
import { startKafka } from './peers/kafka.ts';
import { startMqRaft } from './peers/mq-raft.ts';
import { startNats } from './peers/nats.ts';
import { startRocketMq } from './peers/rocketmq.ts';
import { printRow } from './print-row.ts';

const SYSTEM_TIMEOUT_MS = 1_200_000;
const PACED_PER_SECOND = [1_000, 500, 250, 125];
/** A longer median measures a queue that builds up because the machine is full. */
const SUSTAINED_P50_MS_MAX = 100;
/** Java's compilers start again when a round ends for the first time, so the warm-up consists of rounds too. */
const WARM_UP_ROUND_SECONDS = 2;

interface System {
  readonly title: string;
  readonly client: JavaClient;
  /** @throws Missing */
  start(owner: Owner, client: JavaClient): Promise<Servers>;
}

const SYSTEMS = {
  classic: { title: 'mq-raft, classic', client: 'RemotingClient', start: startMqRaft },
  grpc: { title: 'mq-raft, gRPC', client: 'GrpcClient', start: startMqRaft },
  nats: { title: 'NATS JetStream', client: 'NatsClient', start: startNats },
  kafka: { title: 'Kafka', client: 'KafkaClient', start: startKafka },
  rocketmq: { title: 'RocketMQ DLedger, NO SYNC', client: 'RemotingClient', start: startRocketMq },
} as const satisfies Record<string, System>;

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(SYSTEMS).join() },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    'warm-up-seconds': { type: 'string', default: '40' },
    'latency-seconds': { type: 'string', default: '30' },
  },
});
const positive = z.coerce.number().positive();
const [roundCount, seconds] = [positive.parse(values.rounds), positive.parse(values.seconds)];
const warmUpSeconds = positive.parse(values['warm-up-seconds']);
const latencySeconds = positive.parse(values['latency-seconds']);
const names = z
  .array(z.enum(Object.keys(SYSTEMS) as (keyof typeof SYSTEMS)[]))
  .parse(values.only.split(','));

const machine = `${cpus().length} cores of ${cpus()[0]?.model}, load ${loadavg()[0]?.toFixed(2)}`;
console.log(`Node ${process.version}, ${machine}. Messages of 1 KiB.`);
console.log(
  `Left: sends with ${IN_FLIGHT} in flight. Right: from send to consumer, at a rate that the system sustains.`,
);
printRow('', [
  ...['CPU us', 'leader us', 'msg/s', '|'],
  ...['msg/s', 'p50 ms', 'p99 ms', 'p99.9 ms', 'CPU us', 'refused'],
]);
for (const system of names.map((name) => SYSTEMS[name])) {
  try {
    await owning((owner) => measure(owner, system), SYSTEM_TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof Missing)) throw error;
    printRow(system.title, [`skipped: ${error.message}`]);
  }
}

async function sustainedPace(load: JavaLoad, [rate, ...lower] = PACED_PER_SECOND): Promise<Round> {
  const messagesPerSecond = rate!; // the list is never empty
  await load.pace(messagesPerSecond, latencySeconds / 2);
  const round = await load.pace(messagesPerSecond, latencySeconds);
  const isSustained = round.p50Ms <= SUSTAINED_P50_MS_MAX && round.refused === 0;
  return isSustained || lower.length === 0
    ? { ...round, messagesPerSecond }
    : sustainedPace(load, lower);
}

async function measure(owner: Owner, { title, client, start }: System): Promise<void> {
  const servers = await start(owner, client);
  const load = await (await startJavaClient(owner, client))(servers);
  for (let at = 0; at < warmUpSeconds; at += WARM_UP_ROUND_SECONDS)
    await load.send('plain', WARM_UP_ROUND_SECONDS);
  const rounds: Round[] = [];
  while (rounds.length < roundCount) rounds.push(await load.send('plain', seconds));
  const sending = medianBy(rounds, ({ messagesPerSecond }) => messagesPerSecond);
  const paced = await sustainedPace(load);
  printRow(title, [
    sending.cpuMicrosPerMessage.toFixed(0),
    servers.leaderPid === undefined ? '' : sending.leaderMicrosPerMessage.toFixed(0),
    sending.messagesPerSecond.toFixed(0),
    '|',
    String(paced.messagesPerSecond),
    ...[paced.p50Ms, paced.p99Ms, paced.p999Ms].map((ms) => ms.toFixed(1)),
    paced.cpuMicrosPerMessage.toFixed(0),
    String([...rounds, paced].reduce((sum, { refused }) => sum + refused, 0)),
  ]);
}
