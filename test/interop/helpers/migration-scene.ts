/** A shop between a real RocketMQ and a cluster of mq-raft, with clients of both protocols (java/MovingShop.java). */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { aWorkingDirectory, type CommandEnd, CommandProcess, jsonLines } from './dev-process.ts';
import { ForeignClient } from './foreign-client.ts';
import type { ForeignProgram, JavaLibraries } from './foreign-programs.ts';
import type { Owner } from './owner.ts';
import { putGroup, putTopic, startProxy, startRocketMq } from './rocketmq-process.ts';
import { TestCluster, waitFor } from './test-cluster.ts';

export const STEP_MS = 90_000;
const KEY_COUNT = 5;

export interface Programs {
  readonly server: JavaLibraries;
  /** null: RocketMQ 4, which has no gRPC clients. */
  readonly proxy: JavaLibraries | null;
  readonly shop: ForeignProgram;
}

export type Side = 'there' | 'here';

/** A client of the shop. A consumer's name is its group. */
export interface Client {
  readonly name: string;
  readonly kind: string;
  readonly topics: readonly string[];
}

const CLIENTS: readonly Client[] = [
  { name: 'billing', kind: 'consumer', topics: ['orders', 'refunds'] },
  { name: 'books', kind: 'orderly', topics: ['ledger'] },
  { name: 'mail', kind: 'grpc-consumer', topics: ['events', 'reminders', 'payments'] },
  { name: 'shipping', kind: 'grpc-consumer', topics: ['steps'] },
  { name: 'till', kind: 'producer', topics: [] },
  { name: 'clerk', kind: 'producer', topics: [] },
  { name: 'cashier', kind: 'transactor', topics: [] },
  { name: 'web', kind: 'grpc-producer', topics: ['events', 'reminders'] },
  { name: 'tracker', kind: 'grpc-producer', topics: ['steps'] },
  { name: 'checkout', kind: 'grpc-producer', topics: ['payments'] },
];

/** What each producer sends for as long as it runs: the kind of message, and its topic. */
const FLOWS = new Map([
  ['till', ['plain', 'orders']],
  ['clerk', ['keyed', 'ledger']],
  ['web', ['plain', 'events']],
  ['tracker', ['keyed', 'steps']],
] as const satisfies readonly (readonly [string, readonly [string, string]])[]);

export interface ImportState {
  readonly next: string;
  readonly groups: readonly { readonly group: string; readonly phase: string }[];
}

interface Addresses {
  readonly classic: string;
  /** Empty: there is none. */
  readonly grpc: string;
}

export class MigrationScene {
  readonly shop: ForeignClient;
  readonly addresses: Readonly<Record<Side, Addresses>>;
  readonly clients: readonly Client[];
  readonly #owner: Owner;
  readonly #cwd: string;
  readonly #running = new Set<string>();
  #commandCount = 0;
  #sendCount = 0;

  private constructor(owner: Owner, shop: ForeignProgram, addresses: Record<Side, Addresses>) {
    const unused = { mode: 'steps', endpoints: '', security: 'plaintext', topic: '' } as const;
    this.#owner = owner;
    this.#cwd = aWorkingDirectory(owner);
    this.shop = new ForeignClient(owner, shop, unused);
    this.addresses = addresses;
    this.clients = CLIENTS.filter(({ kind }) => this.hasGrpc || !kind.startsWith('grpc'));
  }

  /** With RocketMQ's topics and groups, and no client running. A body here has at most 64 KiB. */
  static async start(owner: Owner, { server, proxy, shop }: Programs): Promise<MigrationScene> {
    // RocketMQ 5 commits a transaction again if it checks before it has written down the decision.
    const checks = {
      transactionCheckInterval: 4_000,
      transactionOpBatchInterval: 100,
      transactionCheckMax: 1_000,
    };
    const classic = await startRocketMq(owner, server, { ...checks, maxMessageSize: 5_000_000 });
    const [grpc, cluster] = await Promise.all([
      proxy === null ? '' : startProxy(owner, proxy, classic),
      TestCluster.start({ brokerArgs: ['--body-size-bytes-max', '65536'] }).then((started) => {
        owner.after(() => started.close());
        return started;
      }),
    ]);
    await putTopic(classic, 'orders');
    await putTopic(classic, 'ledger', { readQueueNums: 8, writeQueueNums: 4 });
    await putTopic(classic, 'archive', { perm: 4 });
    await putGroup(classic, 'audit', { consumeEnable: false });
    if (proxy !== null) {
      const types = {
        events: 'NORMAL',
        reminders: 'DELAY',
        payments: 'TRANSACTION',
        steps: 'FIFO',
      };
      for (const [topic, type] of Object.entries(types))
        await putTopic(classic, topic, { attributes: `+message.type=${type}` });
      await putGroup(classic, 'mail', { retryMaxTimes: 1 });
      await putGroup(classic, 'shipping', { consumeMessageOrderly: true });
    }
    const here = { classic: cluster.nameServer, grpc: cluster.node(await cluster.leader()).grpc };
    return new MigrationScene(owner, shop, { there: { classic, grpc }, here });
  }

  get hasGrpc(): boolean {
    return this.addresses.there.grpc !== '';
  }

  get groups(): readonly string[] {
    return this.clients.filter(({ kind }) => /consumer|orderly/.test(kind)).map(({ name }) => name);
  }

  /** Starts `mq-raft` for the cluster here. */
  begin(...words: readonly string[]): CommandProcess {
    const target = ['--namesrv', this.addresses.here.classic];
    return new CommandProcess(this.#owner, this.#cwd, [...words, ...target]);
  }

  async run(exit: number, ...words: readonly string[]): Promise<CommandEnd> {
    const end = await this.begin(...words).end(STEP_MS);
    equal(end.code, exit, `${words.join(' ')}: ${end.stdout}${end.stderr}`);
    return end;
  }

  async tell(line: string): Promise<void> {
    const count = ++this.#commandCount;
    this.shop.tell(line);
    await this.shop.until(line, () => this.shop.said.length >= count, STEP_MS);
  }

  /** This and the next two do nothing for a client that this RocketMQ cannot have. */
  async startClient(name: string, side: Side): Promise<void> {
    const client = this.clients.find((each) => each.name === name);
    if (client === undefined) return;
    const address = this.addresses[side][client.kind.startsWith('grpc') ? 'grpc' : 'classic'];
    await this.tell(['start', name, client.kind, address, ...client.topics].join(' '));
    this.#running.add(name);
  }

  async stopClient(name: string): Promise<void> {
    if (this.#running.delete(name)) await this.tell(`stop ${name}`);
  }

  /** The body is the label, the topic and a rising number. @returns the body; null if the producer does not run */
  async send(name: string, kind: string, topic: string, label = kind): Promise<string | null> {
    if (!this.#running.has(name)) return null;
    const body = `${label}-${topic}-${++this.#sendCount}`;
    await this.tell(`send ${name} ${kind} ${topic} ${body}`);
    return body;
  }

  /** Each running producer sends one of its usual messages. */
  async flow(): Promise<void> {
    const key = `key${Math.floor(this.#sendCount / FLOWS.size) % KEY_COUNT}`;
    const sends = [...FLOWS].map(([name, [kind, topic]]) =>
      this.send(name, kind, topic, kind === 'keyed' ? key : kind),
    );
    await Promise.all(sends);
  }

  /** The producers go on meanwhile. */
  async until(what: () => string, isSo: () => boolean): Promise<void> {
    const ask = async () => isSo() || this.flow().then(() => null);
    await waitFor('a step of the migration', ask, STEP_MS).catch((cause: unknown) => {
      throw new Error(what(), { cause });
    });
  }

  async untilReceived(body: string | null): Promise<void> {
    const isReceived = () => body === null || this.shop.received.some((each) => each.body === body);
    await this.until(() => `${body} is not received`, isReceived);
  }

  /** Waits until the last state that an import has printed is like this. */
  async untilState(run: CommandProcess, isSo: (state: ImportState) => boolean): Promise<void> {
    const output = () => `${run.stdout.slice(-3_000)}${run.stderr.slice(-1_000)}`;
    const isLastSo = (): boolean => {
      ok(run.isRunning, 'the import runs');
      const last = statesOf(run).at(-1);
      return last !== undefined && isSo(last);
    };
    await this.until(() => `no state with ${isSo}: ${output()}`, isLastSo);
  }

  /** Stops the producers, and waits until every acknowledged message is consumed or a dead letter here. */
  async untilAllConsumed(): Promise<void> {
    for (const name of FLOWS.keys()) await this.stopClient(name);
    const { received, sent } = this.shop;
    const missing = (): readonly string[] => {
      const done = received.filter(({ body, attempt }) => attempt > 1 || !body.startsWith('again'));
      const ids = new Set(done.map(({ messageId }) => messageId));
      const due = [...sent].filter(([, body]) => !/^(rollback|huge)/.test(body));
      return due.filter(([id]) => !ids.has(id)).map(([, body]) => body);
    };
    await this.until(
      () => `not consumed: ${missing().slice(0, 20)}`,
      () => missing().length === 0,
    );
    for (const [id, body] of [...sent].filter(([, each]) => each.startsWith('dead'))) {
      const group = received.find(({ messageId }) => messageId === id)?.way ?? '';
      const isListed = async () =>
        (await this.run(0, 'dlq', 'list', group, '--output', 'json')).stdout.includes(id) || null;
      await waitFor(`the dead letter ${body}`, isListed, STEP_MS);
    }
    deepEqual(
      received.filter(({ body }) => body.startsWith('rollback')),
      [],
    );
  }

  /** Bodies that were received more than once, although no consumer has failed them. RocketMQ can commit a transaction twice. */
  repeated(): readonly string[] {
    const seen = new Set<string>();
    const plain = this.shop.received.filter(({ body }) => !/^(again|dead|commit|open)/.test(body));
    return plain
      .filter(({ messageId }) => seen.size === seen.add(messageId).size)
      .map(({ body }) => body);
  }

  /** The messages of each key were first received in their order, and from one queue where the client shows it. */
  checkKeys(): void {
    const last = new Map<string, { readonly number: number; readonly queue: string }>();
    const seen = new Set<string>();
    for (const { body, messageId, tag: queue } of this.shop.received) {
      const [, key, number] = /^(key\d+-\w+)-(\d+)$/.exec(body) ?? [];
      if (key === undefined || seen.has(messageId)) continue;
      seen.add(messageId);
      const before = last.get(key) ?? { number: 0, queue };
      ok(before.number < Number(number), `${body} came after ${before.number}`);
      equal(queue, before.queue, `the queue of ${body}`);
      last.set(key, { number: Number(number), queue });
    }
    ok(last.size >= KEY_COUNT);
  }
}

export function statesOf({ stdout }: CommandProcess): readonly ImportState[] {
  return jsonLines<ImportState>(stdout.slice(0, stdout.lastIndexOf('\n') + 1));
}

export function phaseIn({ groups }: ImportState, name: string): string | undefined {
  return groups.find(({ group }) => group === name)?.phase;
}
