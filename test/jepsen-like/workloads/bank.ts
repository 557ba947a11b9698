import { ForeignClient } from '../../interop/helpers/foreign-client.ts';
import { bankProgram, type ForeignProgram } from '../../interop/helpers/foreign-programs.ts';
import { owning } from '../../interop/helpers/owner.ts';
import { Prng } from '../../prng.ts';
import { until } from '../harness/cluster.ts';
import { BANK_TOPICS } from '../history/bank.ts';
import { DRAIN_TIMEOUT_MS } from '../limits.ts';
import { told } from './keyed.ts';
import type { Workload, WorkloadContext } from './workload.ts';

const ACCOUNT_COUNT = 8;
const AMOUNT_MAX = 1_000;
/** The outbox gains a row this often. */
const TRANSFER_PERIOD_MS = 50;
/** The outbox waits for a branch that is this far behind. Killed handlers leave fewer transfers invisible. */
const BACKLOG_MAX = 80;
/** Rows that a restarted branch sends again although they were acknowledged. */
const REPEATED_COUNT = 10;
/** A process handles between one and two times this many new transfers. */
const LIFE_TRANSFER_COUNT = 40;

let program: ForeignProgram;

export const bankWorkload: Workload = {
  name: 'bank',
  topics: [],
  prepare: async ({ cluster }) => {
    const prepared = await bankProgram();
    if (typeof prepared === 'string') throw new Error(`This workload ${prepared}`);
    program = prepared;
    const { nodeId } = cluster.nodes[0]!;
    for (const topic of Object.values(BANK_TOPICS)) {
      const { code, output } = await cluster.operator.atNode(
        nodeId,
        'topic',
        'create',
        topic,
        '--queues',
        '4',
        '--once',
        '1d',
      );
      if (code !== 0) throw new Error(`Cannot create topic ${topic}: ${output}`);
    }
  },
  run: async (context) => {
    const random = new Prng(context.seed, 'bank');
    const account = () => `a${random.below(ACCOUNT_COUNT)}`;
    const outbox: string[] = [];
    const branches = (['classic', 'grpc'] as const).map(
      (each) => new Branch(context, each, outbox),
    );
    // However slow the machine is, each handler is killed at least once.
    const isClosed = () => context.stopping.aborted && branches.every(({ wasKilled }) => wasKilled);
    const timer = setInterval(() => {
      if (isClosed() || branches.some(({ backlog }) => backlog >= BACKLOG_MAX)) return;
      outbox.push(`t${outbox.length}:${account()}:${account()}:${1 + random.below(AMOUNT_MAX)}`);
    }, TRANSFER_PERIOD_MS);
    await Promise.all(branches.map((branch) => branch.run(isClosed))).finally(() =>
      clearInterval(timer),
    );
  },
};

class Branch {
  wasKilled = false;
  readonly #context: WorkloadContext;
  readonly #protocol: 'classic' | 'grpc';
  readonly #outbox: readonly string[];
  readonly #random: Prng;
  readonly #handled = new Set<string>();
  /** Rows of the outbox that have a receipt. */
  #relayedCount = 0;

  constructor(context: WorkloadContext, protocol: 'classic' | 'grpc', outbox: readonly string[]) {
    [this.#context, this.#protocol, this.#outbox] = [context, protocol, outbox];
    this.#random = new Prng(context.seed, `bank-${protocol}`);
  }

  get backlog(): number {
    return this.#outbox.length - Math.min(this.#handled.size, this.#relayedCount);
  }

  /** @param isClosed whether the outbox has its last row */
  async run(isClosed: () => boolean): Promise<void> {
    const { recorder, stopping } = this.#context;
    let isOver = false;
    const keepRunning = async (): Promise<void> => {
      while (!isOver) await this.#runProcess(() => isOver);
    };
    const finish = async (): Promise<void> => {
      await until('the end of the faults', Infinity, async () => stopping.aborted || null);
      const isDone = async () => (isClosed() && this.backlog === 0) || null;
      await told(recorder, 'bank', 'consume', () =>
        until(`the ${this.#protocol} branch to book every transfer`, DRAIN_TIMEOUT_MS, isDone),
      );
      isOver = true;
    };
    await Promise.all([keepRunning(), finish()]);
  }

  /** A client that starts while there is no leader may exit by itself. */
  #runProcess(isOver: () => boolean): Promise<void> {
    const { cluster, grpcEndpoints, recorder, stopping } = this.#context;
    const endpoints = (this.#protocol === 'grpc' ? grpcEndpoints : cluster.nameServers).join(';');
    const hangAtCount =
      this.#handled.size + LIFE_TRANSFER_COUNT + this.#random.below(LIFE_TRANSFER_COUNT);
    this.#relayedCount = Math.max(0, this.#relayedCount - REPEATED_COUNT);
    return owning(async (owner) => {
      const client = new ForeignClient(owner, program, {
        mode: 'steps',
        endpoints,
        security: 'plaintext',
        topic: this.#protocol,
      });
      let [next, isHanging] = [this.#relayedCount, false];
      client.listen((fields) => {
        const [kind, transfer = ''] = fields;
        if (kind === 'stored' || kind === 'unknown') this.#recordSend(fields);
        if (kind === 'hanging') isHanging = true;
        const isLast = kind === 'handled' && this.#handled.add(transfer).size === hangAtCount;
        if (isLast && !(stopping.aborted && this.wasKilled)) client.tell('hang');
      });
      await until('the end of the process', Infinity, async () => {
        while (next < this.#outbox.length) client.tell(this.#outbox[next++]!);
        return isHanging || isOver() || !client.isRunning || null;
      });
      if (isHanging) await told(recorder, 'bank', 'killHandler', () => client.kill());
      this.wasKilled ||= isHanging;
    });
  }

  #recordSend([kind, topic = '', id = '', error]: readonly string[]): void {
    const { recorder } = this.#context;
    if (kind === 'stored' && topic === BANK_TOPICS.transfers) this.#relayedCount++;
    const [client, atMs] = [this.#protocol, recorder.nowMs()];
    recorder.operation({
      workload: 'bank',
      client,
      startMs: atMs,
      endMs: atMs,
      outcome: kind === 'stored' ? 'ok' : 'info',
      error: error ?? null,
      action: {
        verb: 'send',
        topic,
        producer: client,
        messages: [{ id, sequence: 0 }],
        receipts: [],
      },
    });
  }
}
