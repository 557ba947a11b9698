/**
 * The load on the replicas: the law's gRPC producers and simple consumers, on one topic. Now and then a producer sends again what
 * was answered long ago, or asks twice at once. test/law/ mixes all other clients and kinds of message.
 */
import { CODE } from '../../src/broker/front/grpc/status-codes.ts';
import { bodyOf } from '../law/clients/bodies.ts';
import { ConsumerGroup } from '../law/clients/consumer-group.ts';
import { GrpcProducer, messageIdOf } from '../law/clients/grpc-producer.ts';
import { Program } from '../law/clients/program.ts';
import { GRPC_SIMPLE } from '../law/features/consumers.ts';
import { judgeAcknowledged } from '../law/model/deliveries.ts';
import type { Reader, Send } from '../law/model/facts.ts';
import { Ledger } from '../law/model/ledger.ts';
import type { Network } from '../law/world/cluster.ts';
import { Onlooker } from '../law/world/onlooker.ts';
import type { GrpcSettings, World } from '../law/world/world.ts';
import { Prng } from '../prng.ts';
import { textOf } from './admin-link.ts';
import type { StackWorld } from './stack-world.ts';

export const TOPIC = 'payments';

const PAUSE_MS_MAX = 60;
const RETRY_PAUSE_MS_MAX = 200;
/** Calls of `send` for one message during the storm. */
const CALLS_MAX = 4;
/** A storm lasts seconds, and its elections are four times as quick as in production. */
const SETTINGS: GrpcSettings = {
  callMs: 2_000,
  routeMs: 500,
  pauseMs: 100,
  pollSeconds: 1,
  invisibleSeconds: 2,
  batchSize: 32,
};
/** The codes that promise that nothing was written. */
const REFUSALS: readonly number[] = [CODE.tooManyRequests, CODE.topicNotFound];
/** An internal error is judged where the endpoint logs it. */
const UNSURE: readonly number[] = [CODE.proxyTimeout, CODE.internalServerError];

export class Load {
  readonly ledger: Ledger;
  stopping = false;
  /** Pauses between two messages, at most, by the time; for those who come in bursts. */
  pauseMsAt: (nowMs: number) => number = () => PAUSE_MS_MAX;
  /** The sends that have had an OK, by message id. */
  readonly acknowledged = new Map<string, Send>();
  readonly #stack: StackWorld;
  readonly #world: World;
  readonly #bodies = new Map<string, 'none' | 'long'>();
  readonly #askedTwice = new Set<Send>();
  #reader: Reader | null = null;
  #sendingCount = 0;

  constructor(stack: StackWorld) {
    this.#stack = stack;
    this.ledger = new Ledger(() => stack.clock.monotonicMs(), false);
    this.#world = worldOf(stack, this.ledger);
  }

  start(producers: number, consumers: number): void {
    for (let at = 0; at < producers; at++) this.#whileSending(() => this.#produce(at));
    if (consumers === 0) return;
    const kinds = Array.from({ length: consumers }, () => GRPC_SIMPLE);
    const group = new ConsumerGroup(this.#world, 0, kinds, [TOPIC]);
    this.#reader = group.reader;
    for (const seat of group.seats) group.start(seat);
  }

  /** From one moment to the next: nobody hears anything any more. */
  abandon(): void {
    this.stopping = true;
    for (const program of this.#world.programs) program.kill();
  }

  get isOver(): boolean {
    return this.stopping && this.#sendingCount === 0 && this.unconsumed.length === 0;
  }

  get unconsumed(): readonly Send[] {
    const reader = this.#reader;
    if (reader === null) return [];
    const isOpen = (send: Send) => this.ledger.accountOf(reader, send).consumedMs.length === 0;
    return [...this.acknowledged.values()].filter(isOpen);
  }

  /** By message id: the born times of the tries that were refused. Those of two calls at once cannot be told apart. */
  get refusedTries(): ReadonlyMap<string, readonly number[]> {
    const refusedOf = ({ failures, triedMs }: Send) =>
      [...triedMs].flatMap(([bornMs, atMs]) =>
        failures.some(({ code = 0, fromMs }) => fromMs === atMs && REFUSALS.includes(code))
          ? bornMs
          : [],
      );
    const sends = this.ledger.sends.filter((send) => !this.#askedTwice.has(send));
    return new Map(sends.map((send) => [messageIdOf(send), refusedOf(send)]));
  }

  /** null: no producer has sent it. */
  bodyOf(messageId: string): Uint8Array | null {
    const codec = this.#bodies.get(messageId);
    return codec === undefined ? null : bodyOf(/m\d+/.exec(messageId)![0], codec);
  }

  /** What can be told from the answers alone. checks.ts compares them with the logs. */
  judge(): void {
    const { observer } = this.#stack;
    judgeAcknowledged(this.ledger);
    for (const { kind, sentence } of this.ledger.violations.splice(0))
      observer.violation('A3', `${kind}: ${sentence}`);
    for (const { code, why } of this.ledger.sends.flatMap(({ failures }) => failures)) {
      if (code === undefined || [...REFUSALS, ...UNSURE].includes(code)) continue;
      observer.violation('C1', `a good send failed with ${code} at ${why}`);
    }
  }

  #whileSending(work: () => Promise<unknown>): void {
    this.#sendingCount++;
    this.#world.spawn(() => work().finally(() => this.#sendingCount--));
  }

  async #produce(number: number): Promise<void> {
    const { random } = this.#world;
    const program = new Program(this.#world, `10.2.0.${number}`);
    const producer = new GrpcProducer(program, [TOPIC]);
    const own: Send[] = [];
    while (!this.stopping) {
      await program.sleep(random.below(this.pauseMsAt(program.nowMs)));
      const isAgain = own.length > 0 && random.chance(1, 12);
      const count = random.chance(1, 4) ? 2 + random.below(3) : 1;
      const sends = isAgain ? [random.pick(own)] : this.#begin(count);
      await this.#insist(producer, sends, CALLS_MAX);
      if (!isAgain) own.push(...sends.filter(({ okMs }) => okMs !== null));
    }
    // A send after the faults have ended must get an answer.
    await this.#insist(producer, this.#begin(1), Number.POSITIVE_INFINITY);
  }

  #begin(count: number): readonly Send[] {
    const { ledger, random } = this.#world;
    // Retention by size needs full segments.
    const isLong = random.chance(this.#stack.retentionSizeBytes === null ? 1 : 4, 5);
    return Array.from({ length: count }, () => {
      const send = ledger.begin(TOPIC, { token: `m${ledger.sends.length}`, tag: 'a', amount: 1 });
      this.#bodies.set(messageIdOf(send), isLong ? 'long' : 'none');
      return send;
    });
  }

  async #insist(producer: GrpcProducer, sends: readonly Send[], callsMax: number): Promise<void> {
    const { random } = this.#world;
    for (let count = 0; count < callsMax; count++) {
      if (random.chance(1, 10)) {
        for (const send of sends) this.#askedTwice.add(send);
        this.#whileSending(() => this.#send(producer, sends));
      }
      if (await this.#send(producer, sends)) return;
      await producer.wire.program.sleep(random.below(RETRY_PAUSE_MS_MAX));
    }
  }

  async #send(producer: GrpcProducer, sends: readonly Send[]): Promise<boolean> {
    const { observer } = this.#stack;
    const codec = this.#bodies.get(messageIdOf(sends[0]!));
    const before = sends.map(({ receipt }) => receipt?.queueOffset);
    if ((await producer.send(sends, {}, codec)) === null) return false;
    for (const [at, send] of sends.entries()) {
      const [messageId, offset] = [messageIdOf(send), send.receipt?.queueOffset ?? -1];
      this.acknowledged.set(messageId, send);
      observer.note('sent', messageId, offset);
      observer.checkCount++;
      if ((before[at] ?? offset) === offset || observer.renewed.has(messageId)) continue;
      observer.violation('A2', `${messageId} has receipts for ${before[at]} and ${offset}`);
    }
    return true;
  }
}

function worldOf(stack: StackWorld, ledger: Ledger): World {
  const { clock, observer } = stack;
  const network: Network = {
    classicRoute: () => null,
    accessPointOf: () => stack.nodeIds,
    node: (nodeId) => stack.nodeOf(nodeId)?.running?.server ?? undefined,
  };
  return {
    ledger,
    network,
    timeline: {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs(),
      setTimer: (delayMs, onFire) => clock.setTimer(delayMs, onFire),
      sleep: (ms) => stack.sleep(ms),
    },
    grpc: SETTINGS,
    isSmall: false,
    topics: [TOPIC],
    random: new Prng(stack.seed, 'load'),
    // A lone broker group without classic clients gives it nothing to add.
    onlooker: new Onlooker(
      { named: () => undefined, node: () => undefined, placementOf: () => null },
      ledger,
    ),
    programs: new Set(),
    calmMs: 0,
    isCalm: true,
    has: () => false,
    saw: () => {},
    spawn: (work) =>
      void work().catch((error) => observer.violation('C1', `a client failed: ${textOf(error)}`)),
  };
}
