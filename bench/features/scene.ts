/** Three brokers without security, which would add the same to every case, and the ways in which users reach them. */
import { mapBounded } from '../../src/base/map-bounded.ts';
import type { MqClient } from '../../src/client/mq-client.ts';
import { clientOf } from '../../test/interop/helpers/audit.ts';
import { aWorkingDirectory, mqRaft } from '../../test/interop/helpers/dev-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { TestCluster, waitFor } from '../../test/interop/helpers/test-cluster.ts';
import { threadsOf } from '../process-stats.ts';
import { ClassicPort, GrpcPort, PackagePort, QUEUE_COUNT, type Reading } from './ports.ts';

export type PortName = keyof Scene['ports'];

const SEGMENT_SIZE_BYTES = 256 * 2 ** 20;
const CALLS_IN_FLIGHT = 25;
const IDLE_POLL_MS = 20_000;

export class Scene {
  readonly ports: {
    readonly gRPC: GrpcPort;
    readonly classic: ClassicPort;
    readonly client: PackagePort;
  };
  readonly directory: string;
  readonly #owner: Owner;
  readonly #cluster: TestCluster;
  readonly #admin: MqClient;
  #nameCount = 0;

  static async start(owner: Owner): Promise<Scene> {
    const cluster = await TestCluster.start({ segmentSizeBytes: SEGMENT_SIZE_BYTES });
    owner.after(() => cluster.close());
    return new Scene(owner, cluster, await cluster.leader());
  }

  private constructor(owner: Owner, cluster: TestCluster, leader: string) {
    this.#owner = owner;
    this.#cluster = cluster;
    this.#admin = clientOf(cluster);
    this.directory = aWorkingDirectory(owner);
    this.ports = {
      gRPC: new GrpcPort(cluster),
      classic: new ClassicPort(cluster.node(leader).remoting),
      client: new PackagePort(cluster),
    };
    owner.after(async () => {
      this.#admin.close();
      await Promise.all(Object.values(this.ports).map((port) => port.close()));
    });
  }

  /** Of all threads of the three brokers. */
  get cpuMs(): number {
    const all = this.#cluster.nodes.map(({ nodeId }) => threadsOf(this.#cluster.pidOf(nodeId)));
    return all.reduce((sum, { mainMs, othersMs }) => sum + mainMs + othersMs, 0);
  }

  name(): string {
    return `bench-${this.#nameCount++}`;
  }

  async topic(flags?: readonly string[]): Promise<string> {
    const topic = this.name();
    if (flags === undefined) await this.topics([topic]);
    else await this.command('topic', 'create', topic, '--queues', `${QUEUE_COUNT}`, ...flags);
    return topic;
  }

  async topics(names: Iterable<string>): Promise<void> {
    await mapBounded([...names], CALLS_IN_FLIGHT, (name) =>
      this.#admin.topicPut(name, QUEUE_COUNT),
    );
  }

  /** @returns a wait until the queues of the topic have this many more messages than now */
  async untilStored(topic: string, count: number): Promise<() => Promise<unknown>> {
    const stored = async () =>
      (await this.#admin.topicDescribe(topic)).queues.reduce(
        (sum, { nextOffset }) => sum + nextOffset,
        0,
      );
    const wanted = (await stored()) + count;
    return () => waitFor('the delayed messages', async () => (await stored()) >= wanted || null);
  }

  /** Resolves when each has polled once. @returns their end */
  async idleConsumers(readings: readonly Reading[]): Promise<() => Promise<unknown>> {
    const [{ gRPC }, end] = [this.ports, new AbortController()];
    await mapBounded(readings, CALLS_IN_FLIGHT, (each) => gRPC.poll(each, 0, end.signal));
    const polling = readings.map(async (each) => {
      while (!end.signal.aborted) await gRPC.poll(each, IDLE_POLL_MS, end.signal);
    });
    // These calls follow the polls on each connection.
    for (const _ of this.#cluster.nodes) await gRPC.poll(readings[0]!, 0, end.signal);
    return () => {
      end.abort();
      return Promise.all(polling);
    };
  }

  /** @returns a new consumer group, in which all messages of the topic have died */
  async withDeadLetters(topic: string, count: number): Promise<string> {
    const group = this.name();
    await this.ports.classic.consume({ topic, group, givesUp: true }, count);
    return group;
  }

  async command(...args: readonly string[]): Promise<void> {
    const address = ['--namesrv', this.#cluster.nameServer];
    const { code, stderr } = await mqRaft(this.#owner, this.directory, ...args, ...address);
    if (code !== 0) throw new Error(`mq-raft ${args.join(' ')} ended with ${code}: ${stderr}`);
  }

  /** @param change absent: a question */
  async page(path: string, change?: object): Promise<Record<string, unknown>> {
    const token = change && String((await this.page('session'))['token']);
    const headers = { 'content-type': 'application/json', 'x-mq-raft-token': token ?? '' };
    const response = await fetch(`http://${this.#cluster.nodes[0]!.http}/api/${path}`, {
      ...(change && { method: 'POST', headers, body: JSON.stringify(change) }),
    });
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as Record<string, unknown>;
  }
}
