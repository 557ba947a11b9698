/**
 * Producers of a topic with a period. They restart without knowing what they have sent, so a payment comes again with a
 * new id, from any host and over either protocol. Meanwhile the topic is purged and moved.
 */
import { msToWireTime } from '../../../src/protocol/grpc-v2/time.ts';
import { MESSAGE_TYPES } from '../../../src/protocol/message/message-types.ts';
import { newMessage } from '../clients/classic-message.ts';
import { GrpcProducer } from '../clients/grpc-producer.ts';
import { wishOf } from '../clients/mover.ts';
import { Program } from '../clients/program.ts';
import { hasEvent, isRecallUndone } from '../model/copies.ts';
import { ANSWER_MS_MAX, type Contents, type Send } from '../model/facts.ts';
import { hasConflict, KEYED_TOPIC as topic } from '../model/once.ts';
import { patience } from '../world/patience.ts';
import { purge } from './decisions.ts';
import type { Feature, Stage } from './feature.ts';
import { mayLoseAnswer, transact } from './sends.ts';
import { RECALL_BY_KEY, recallByKey, timerAt } from './timers.ts';

/** Longer than a run. */
const PERIOD_MS = 3_600_000;
const PAYMENT_COUNT = 20;
const SMALL_PAYMENT_COUNT = 2;
const DELAY_MS = 10_000;
/** Between two starts of a producer. With 0, two instances send at the same moment. */
const RESTART_MS = [0, 0, 5, 300, 4_000, 20_000];
const KINDS = ['plain', 'plain', 'ordered', 'delayed', 'transaction'] as const;

interface Payment extends Contents {
  readonly kind: (typeof KINDS)[number];
}

export const KEYED: Feature = {
  name: 'keyed producers',
  perMinute: 'once',
  marks: ['key repeated', 'key in conflict'],
  act: (stage) => new Payer(stage).run(),
};

/** The period holds the whole log and delays retirements, so only some runs have it. */
export function withKeyed(seed: number, features: readonly string[]): readonly string[] {
  return seed % 3 === 0 ? [...features, KEYED.name] : features;
}

/** Creates the topic if need be. */
export async function setPeriod({ operator }: Stage, onceMs = PERIOD_MS): Promise<void> {
  const change = { topic, queueCount: 3, messageTypes: [], mayCreate: true, onceMs };
  if ((await operator.ask({ kind: 'topicChange', ...change })) === null)
    throw new Error('The period was refused');
}

class Payer {
  readonly #stage: Stage;
  readonly #grpc: readonly GrpcProducer[];
  readonly #payments: Payment[] = [];
  readonly #timers: Payment[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#grpc = [5, 6].map(
      (host) => new GrpcProducer(new Program(stage, `10.2.0.${host}`), [topic]),
    );
  }

  async run(): Promise<boolean> {
    const stage = this.#stage;
    const { calmMs, cluster, ledger, random } = stage;
    stage.afterFaults.push(() => this.#finish());
    const work: Promise<unknown>[] = [];
    while (stage.isSmall ? this.#payments.length < SMALL_PAYMENT_COUNT : ledger.nowMs() < calmMs) {
      await stage.meanwhile(100 + random.below(Math.ceil((2 * calmMs) / PAYMENT_COUNT)));
      const token = `k${this.#payments.length}`;
      const payment = { token, tag: 'a', amount: random.below(100), kind: random.pick(KINDS) };
      this.#payments.push(payment);
      work.push(this.#pay(payment));
      if (stage.has(RECALL_BY_KEY.name) && random.chance(1, 3))
        work.push(this.#cancel(`timer-${token}`));
      if (random.chance(1, 15)) work.push(purge(stage, topic, random.chance(1, 2)));
      if (cluster.hasSeveral && random.chance(1, 4)) stage.linger(() => this.#move());
    }
    await Promise.all(work);
    return true;
  }

  /** An outbox repeats a timer that an operator has recalled. */
  async #cancel(token: string): Promise<void> {
    const stage = this.#stage;
    const { ledger, random } = stage;
    const [timer, system] = [
      { token, tag: 'a', amount: 1, kind: 'plain' } as const,
      timerAt(stage),
    ];
    const send = async () => {
      const each = ledger.begin(topic, timer);
      await random.pick(this.#grpc).send([each], system);
      return each;
    };
    // Without its time it is a new message, which the end of the run sends.
    this.#timers.push(timer);
    const first = await send();
    if (first.okMs === null || !(await recallByKey(stage, first, token))) return;
    await stage.timeline.sleep(random.pick(RESTART_MS));
    const again = await send();
    const isKnown = first.copies.every(
      (copy) => !hasEvent(copy, 'siteLoss') && copy.groupLostMs === undefined,
    );
    if (isKnown && !isRecallUndone(first) && again.copies.length > 0)
      ledger.violate(
        'unwanted',
        `${again.name} has revived a recalled message`,
        again,
        null,
        first,
      );
    stage.saw('recalled message repeated');
  }

  async #move(): Promise<void> {
    const { cluster, mover, random, saw } = this.#stage;
    const wish = wishOf({ action: 'move', topic, to: [random.pick(cluster.names)] });
    if ((await mover.carryOut(wish, { onWait: async () => true })) === 'done')
      saw('keyed topic moved');
  }

  async #pay(payment: Payment): Promise<void> {
    const { random, timeline } = this.#stage;
    const starts = [this.#send(payment)];
    for (let left = 1 + random.below(3); left > 0; left--) {
      await timeline.sleep(random.pick(RESTART_MS));
      // A handler that runs again may compute another result.
      starts.push(
        this.#send(random.chance(1, 6) ? { ...payment, amount: payment.amount + 1 } : payment),
      );
    }
    await Promise.all(starts);
  }

  /** An outbox relay sends everything once more. A short period then lets a waiting retirement end. */
  async #finish(): Promise<void> {
    const { timeline } = this.#stage;
    const relay = async ({ kind, ...contents }: Payment) => {
      const goOn = patience(timeline);
      for (;;) {
        const send = await this.#send(
          { ...contents, kind: kind === 'ordered' ? kind : 'plain' },
          false,
        );
        if (send.okMs !== null || hasConflict(send)) return;
        goOn(`key ${send.token} is still refused: ${send.failures.at(-1)?.why}`);
        await timeline.sleep(ANSWER_MS_MAX);
      }
    };
    await Promise.all([...this.#payments, ...this.#timers].map(relay));
    await timeline.sleep(DELAY_MS + ANSWER_MS_MAX);
    await setPeriod(this.#stage, 1_000);
  }

  async #send(payment: Payment, mayBatch = true): Promise<Send> {
    const { random, saw } = this.#stage;
    const alike = this.#payments.filter(({ kind }) => kind === 'plain');
    const isBatch = mayBatch && payment.kind === 'plain' && random.chance(1, 3);
    const others = isBatch
      ? [random.pick(alike)].filter(({ token }) => token !== payment.token)
      : [];
    const overGrpc = payment.kind === 'ordered' || random.chance(1, 2);
    const sends = await (overGrpc
      ? this.#sendGrpc(payment, others)
      : this.#sendClassic(payment, others));
    for (const send of sends) {
      if (send.okMs !== null && send.copies.length === 0) saw('key repeated');
      if (hasConflict(send)) saw('key in conflict');
    }
    return sends[0]!;
  }

  async #sendGrpc(payment: Payment, others: readonly Payment[]): Promise<readonly Send[]> {
    const stage = this.#stage;
    const { ledger, random, timeline } = stage;
    const producer = random.pick(this.#grpc);
    const sends = [payment, ...others].map((each) => ledger.begin(topic, each));
    const send = sends[0]!;
    const system = {
      plain: {},
      ordered: { messageType: MESSAGE_TYPES.fifo, messageGroup: 'alice' },
      delayed: {
        messageType: MESSAGE_TYPES.delay,
        deliveryTimestamp: msToWireTime(timeline.wallMs() + DELAY_MS),
      },
      transaction: { messageType: MESSAGE_TYPES.transaction },
    }[payment.kind];
    if (payment.kind === 'transaction')
      send.transaction = { outcome: 'open', atMs: send.firstTryMs };
    mayLoseAnswer(stage, producer.wire.program);
    const entry = await producer.send(
      sends,
      system,
      random.pick(['none', 'none', 'gzip'] as const),
    );
    if (payment.kind !== 'transaction') return sends;
    await transact(stage, producer.wire.program, send, (outcome) =>
      producer.endTransaction(topic, entry?.transactionId ?? '', outcome),
    );
    return sends;
  }

  async #sendClassic(payment: Payment, others: readonly Payment[]): Promise<readonly Send[]> {
    const stage = this.#stage;
    const { classicProducers, ledger, random } = stage;
    const producer = random.pick(classicProducers);
    const isTransaction = payment.kind === 'transaction';
    const messages = [payment, ...others].map((each, at) => {
      const message = newMessage(topic, each, random.pick(['none', 'none', 'zlib'] as const));
      const { properties } = message;
      properties.set('UNIQ_KEY', `ID${ledger.sends.length + at}`).set('ONCE_KEY', each.token);
      if (each.kind === 'delayed') properties.set('TIMER_DELAY_MS', String(DELAY_MS));
      if (isTransaction) properties.set('TRAN_MSG', 'true').set('PGROUP', producer.group);
      return message;
    });
    mayLoseAnswer(stage, producer.wire.program);
    const { answer, brokerName, sends } = await producer.send(messages, { isTransaction });
    if (!isTransaction) return sends;
    const transactionId = answer?.fields.get('transactionId') ?? '';
    await transact(stage, producer.wire.program, sends[0]!, (outcome) =>
      producer.endTransaction(
        topic,
        transactionId,
        outcome,
        producer.wire.routes.master(brokerName),
      ),
    );
    return sends;
  }
}
