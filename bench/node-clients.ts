/** `npm run bench -- --node-clients`: our Node.js client beside those of NATS and Kafka (docs/testing/benchmarks.md). */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Missing } from '../test/interop/helpers/foreign-programs.ts';
import type { Owner } from '../test/interop/helpers/owner.ts';
import { waitFor } from '../test/interop/helpers/test-cluster.ts';
import { alternate, warmUp } from './alternate.ts';
import { captionOf, cellOf, type Section, tableOf } from './markdown.ts';
import { medianBy } from './median.ts';
import type { Plan } from './peers/comparison.ts';
import { IN_FLIGHT } from './peers/java-load.ts';
import {
  NODE_CLIENTS,
  type NodeClient,
  type NodeClientName,
  PACED_TOPIC,
  TOPIC,
} from './peers/node-clients.ts';
import { cpuSecondsOf } from './process-stats.ts';
import { progress } from './progress.ts';

const BODY = randomBytes(1_024);
const BACKLOG_PER_ROUND_SECOND = 20_000;
const PACED_WARM_UP_SHARE = 0.05;

interface Work {
  readonly messages: number;
  /** Messages a second, or the median latency in ms. */
  readonly figure: number;
}

interface Round extends Work {
  readonly clientMicros: number;
  readonly serverMicros: number;
}

class Load {
  readonly name: NodeClientName;
  readonly #client: NodeClient;
  #sentCount = 0;
  #groupCount = 0;
  /** Null until the consumer of the paced topic runs. */
  #waitsMs: number[] | null = null;

  constructor(name: NodeClientName, client: NodeClient) {
    this.name = name;
    this.#client = client;
  }

  async send(seconds: number): Promise<Work> {
    const [startMs, before] = [performance.now(), this.#sentCount];
    await this.#sendWhile(() => performance.now() < startMs + seconds * 1_000);
    const messages = this.#sentCount - before;
    return { messages, figure: (messages * 1_000) / (performance.now() - startMs) };
  }

  /** A new consumer group reads the first messages. It is timed from the first to the last. */
  async consume(messages: number): Promise<Work> {
    await this.#sendWhile(() => this.#sentCount < messages);
    let [count, firstMs, lastMs] = [0, 0, 0];
    const stop = await this.#client.consume(TOPIC, `${TOPIC}-${this.#groupCount++}`, () => {
      if (++count === 1) firstMs = performance.now();
      if (count === messages) lastMs = performance.now();
    });
    await waitFor(`the backlog of ${this.name}`, async () => count >= messages || null, 120_000);
    await stop();
    return { messages: count, figure: (messages * 1_000) / (lastMs - firstMs) };
  }

  /** Latency runs from the planned time of a send to the consumer. */
  async pace(owner: Owner, perSecond: number, seconds: number): Promise<Work> {
    if (this.#waitsMs === null) {
      const onBody = (body: Buffer) =>
        this.#waitsMs?.push(performance.now() - body.readDoubleBE(0));
      owner.after(await this.#client.consume(PACED_TOPIC, PACED_TOPIC, onBody));
    }
    const [waitsMs, sends, startMs] = [[] as number[], [] as Promise<unknown>[], performance.now()];
    this.#waitsMs = waitsMs;
    while (sends.length < perSecond * seconds) {
      const dueMs = startMs + (sends.length * 1_000) / perSecond;
      while (dueMs > performance.now()) await delay(1);
      const body = Buffer.from(BODY);
      body.writeDoubleBE(dueMs);
      sends.push(this.#client.send(PACED_TOPIC, `p${dueMs}`, body));
    }
    await Promise.all(sends);
    await waitFor(
      `the messages of ${this.name}`,
      async () => waitsMs.length >= sends.length || null,
    );
    return { messages: sends.length, figure: medianBy(waitsMs, (ms) => ms) };
  }

  async measured(work: (load: Load) => Promise<Work>): Promise<Round> {
    const serverSeconds = () => this.#client.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
    const [serversBefore, clientBefore] = [serverSeconds(), process.cpuUsage()];
    const done = await work(this);
    const { system, user } = process.cpuUsage(clientBefore);
    const serverMicros = ((serverSeconds() - serversBefore) * 1e6) / done.messages;
    return { ...done, serverMicros, clientMicros: (system + user) / done.messages };
  }

  async #sendWhile(goesOn: () => boolean): Promise<void> {
    const lane = async (): Promise<void> => {
      while (goesOn()) await this.#client.send(TOPIC, `k${this.#sentCount++}`, BODY);
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
  }
}

/** @param only systems of the comparison; `grpc` stands for our client */
export async function measureNodeClients(
  owner: Owner,
  plan: Plan,
  only?: readonly string[],
): Promise<Section> {
  const { pacedPerSecond, roundCount, seconds, warmUpCount } = plan;
  const loads: Load[] = [];
  for (const [name, { system, start }] of Object.entries(NODE_CLIENTS).toReversed()) {
    if (only?.includes(system) === false) continue;
    try {
      loads.unshift(new Load(name as NodeClientName, await start(owner)));
    } catch (error) {
      if (!(error instanceof Missing)) throw error;
      console.error(`Skipped ${name}: ${error.message}`);
    }
  }
  const rows = [['', ...loads.map(({ name }) => name)]];
  const stage = async (title: string, warmUpShare: number, work: (load: Load) => Promise<Work>) => {
    progress(title);
    await warmUp(loads, () => warmUpShare * warmUpCount, work);
    const all = await alternate(loads, roundCount, (load) => load.measured(work));
    const rowOf = (head: string, name: keyof Round) => [
      head,
      ...all.map((rounds) => cellOf(medianBy(rounds, (round) => round[name])[name])),
    ];
    rows.push(
      rowOf(title, 'figure'),
      rowOf('CPU µs of the client', 'clientMicros'),
      rowOf('CPU µs of the servers', 'serverMicros'),
    );
  };
  await stage('**Sends** a second', 1, (load) => load.send(seconds));
  const backlog = Math.ceil(seconds * BACKLOG_PER_ROUND_SECOND);
  await stage('**Received and acknowledged** a second', 1, (load) => load.consume(backlog));
  await stage(`**Median ms** at ${cellOf(pacedPerSecond)} a second`, PACED_WARM_UP_SHARE, (load) =>
    load.pace(owner, pacedPerSecond, seconds),
  );
  const caption = captionOf(`medians of ${roundCount} rounds`);
  return {
    page: 'docs/PERFORMANCE.md',
    heading: '## Node.js clients',
    table: tableOf(rows),
    caption,
  };
}
