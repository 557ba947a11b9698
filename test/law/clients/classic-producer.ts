/** `DefaultMQProducer` and `TransactionMQProducer` of the Java client. */
import { REQUEST_CODE as REQUEST } from '../../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../../src/protocol/remoting/frame.ts';
import type { Send } from '../model/facts.ts';
import { BROKER_NAME } from '../world/broker-node.ts';
import { bodyOf, CODECS } from './bodies.ts';
import {
  batchBody,
  type ClassicMessage,
  propertiesText,
  receivedMessage,
  recordsIn,
} from './classic-message.ts';
import { CALL_MS, type ClassicWire, type Fields } from './classic-wire.ts';
import { answerCheck, type Outcome } from './transactions.ts';

const TRIES_MAX = 3;
const RETRIED_CODES = [1, 2, 14, 16, 17];
const PREPARED = 4;
const DECISIONS = { commit: 8, rollback: 12, open: 0 } as const;

export interface SendOptions {
  /** `send(message, queue)`: the client does not try again. */
  readonly queueId?: number;
  /** What the application has asked for; the properties say it to the broker. */
  readonly delayMs?: number;
  readonly isTransaction?: boolean;
}

export interface Receipt {
  readonly sends: readonly Send[];
  /** null: the application got an exception. */
  readonly answer: Frame | null;
}

export class ClassicProducer {
  readonly wire: ClassicWire;
  readonly group: string;
  #turn = 0;

  constructor(wire: ClassicWire, group: string) {
    this.wire = wire;
    this.group = group;
    wire.producerGroups.add(group);
    wire.handlers.set(REQUEST.checkTransactionState, (request) => this.#check(request));
  }

  /** Several messages go as a batch. */
  async send(messages: readonly ClassicMessage[], options: SendOptions = {}): Promise<Receipt> {
    const { host, world } = this.wire.program;
    const { ledger } = world;
    const sends = messages.map((message) => this.#sendOf(message, options));
    const answer = await this.#tries(messages, sends, options.queueId, {});
    for (const [at, send] of sends.entries()) {
      const queue = `queue ${answer?.fields.get('queueId')} at ${answer?.fields.get('queueOffset')}`;
      ledger.tell(
        send,
        `${host} sent ${JSON.stringify(options)}: ${answer === null ? 'failed' : `OK, ${queue}`}`,
      );
      if (answer === null) continue;
      messages[at]!.unanswered = null;
      send.okMs = ledger.nowMs();
      send.mayBeRepetition = this.#mayBeRepetition(send);
    }
    return { sends, answer };
  }

  /** What a consumer does that cannot give a message back, or has used up its attempts. */
  async sendToRetryTopic(message: ClassicMessage, send: Send, counts: Fields): Promise<boolean> {
    return (await this.#tries([message], [send], undefined, counts)) !== null;
  }

  endTransaction(topic: string, transactionId: string, outcome: Outcome): void {
    const fields = { producerGroup: this.group, topic, transactionId };
    const commitOrRollback = DECISIONS[outcome];
    void this.wire.ask(REQUEST.endTransaction, { ...fields, commitOrRollback }, { timeoutMs: 0 });
  }

  #sendOf(message: ClassicMessage, { delayMs, isTransaction = false }: SendOptions): Send {
    const { host, world } = this.wire.program;
    const send = message.unanswered ?? world.ledger.begin(message.topic, message.contents);
    if (message.unanswered !== null) send.isSingle = false;
    message.unanswered = send;
    SENDERS.set(send, host);
    if (delayMs !== undefined) send.dueMs ??= world.ledger.nowMs() + delayMs;
    if (isTransaction) send.transaction = { outcome: 'open', atMs: world.ledger.nowMs() };
    return send;
  }

  #mayBeRepetition(send: Send): boolean {
    const { host, world } = this.wire.program;
    const troubleMs = Math.max(...[host, 'brokers'].map((at) => world.troubleMs.get(at) ?? -1));
    const isEqual = (other: Send) =>
      other !== send && other.token === send.token && other.topic === send.topic;
    return world.ledger.sends.some(
      (other) => isEqual(other) && SENDERS.get(other) === host && other.firstTryMs <= troubleMs,
    );
  }

  async #tries(
    messages: readonly ClassicMessage[],
    sends: readonly Send[],
    chosenQueueId: number | undefined,
    counts: Fields,
  ): Promise<Frame | null> {
    const { wire } = this;
    const { program } = wire;
    const { ledger, timeline } = program.world;
    const [{ topic, codec, contents, properties }] = messages as [ClassicMessage];
    const isBatch = messages.length > 1;
    const untilMs = program.nowMs + CALL_MS;
    const queueCount = Math.max(1, wire.queueCount(topic));
    // The route lists the queues under two names, and a retry takes the other name.
    let isRelayed = chosenQueueId === undefined && Math.floor(this.#turn / queueCount) % 2 === 1;
    for (let count = 0; count < TRIES_MAX && program.nowMs < untilMs; count++) {
      const bornMs = ledger.stamp(sends[0]!, timeline.wallMs());
      for (const send of sends) {
        ledger.stamp(send, bornMs);
        if (send.okMs === null) send.lastTryMs = program.nowMs;
      }
      const prepared = properties.get('TRAN_MSG') === 'true' ? PREPARED : 0;
      const fields = {
        a: this.group,
        b: topic,
        c: 'TBW102',
        d: 4,
        e: chosenQueueId ?? this.#turn++ % queueCount,
        f: isBatch ? 0 : CODECS[codec].flags | prepared,
        g: bornMs,
        h: 0,
        i: isBatch ? 'WAIT\x01true\x02' : propertiesText(properties),
        j: 0,
        k: false,
        ...counts,
        m: isBatch,
        n: isRelayed ? `${BROKER_NAME}-relay` : BROKER_NAME,
      };
      const code = isBatch ? REQUEST.sendBatchMessage : REQUEST.sendMessageV2;
      const answer = await wire.ask(code, fields, {
        body: isBatch ? batchBody(messages) : bodyOf(contents.token, codec),
        to: isRelayed ? wire.relay : wire.master,
        timeoutMs: untilMs - program.nowMs,
      });
      if (answer?.code === 0) return answer;
      program.troubled();
      for (const send of sends) ledger.tell(send, `a try failed: ${answer?.remark ?? 'no answer'}`);
      if (chosenQueueId !== undefined) break;
      if (answer !== null && !RETRIED_CODES.includes(answer.code)) break;
      program.world.saw('classic retry');
      isRelayed = !isRelayed;
    }
    return null;
  }

  #check({ body, fields }: Frame): void {
    const [record] = recordsIn(body);
    const { topic, contents } = receivedMessage(record!);
    const stamp = { topic, token: contents.token, bornMs: record!.bornTimestampMs };
    const outcome = answerCheck(this.wire.program, stamp);
    this.wire.program.world.saw(`classic check ${outcome}`);
    this.endTransaction(topic, fields.get('transactionId') ?? '', outcome);
  }
}

/** The host of each send: the broker tells classic senders apart by it. */
const SENDERS = new WeakMap<Send, string>();
