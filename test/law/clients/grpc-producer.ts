/** The producer of a RocketMQ 5 client. Each call of the application makes new ids; the client's own retries keep them. */
import type { SendMessageResponse } from '../../../src/broker/front/grpc/sending.ts';
import { ENCODING, RESOLUTION } from '../../../src/protocol/grpc-v2/enums.ts';
import { msToWireTime, wireTimeToMs } from '../../../src/protocol/grpc-v2/time.ts';
import type { WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import { isBundleTopic } from '../../../src/protocol/reserved-topics.ts';
import type { Send } from '../model/facts.ts';
import type { Stamp } from '../model/ledger.ts';
import { KEYED_TOPIC } from '../model/once.ts';
import { groupOfNode } from '../world/names.ts';
import { tokenOf } from './bodies.ts';
import { bodyOfSend, tokenOfBundle } from './bundle-bodies.ts';
import { GrpcWire, OK, resource } from './grpc-wire.ts';
import type { Program } from './program.ts';
import { answerCheck, type Outcome } from './transactions.ts';

const TRIES_MAX = 3;

export type SendEntry = SendMessageResponse['entries'][number];

export class GrpcProducer {
  readonly wire: GrpcWire;

  constructor(program: Program, topics: readonly string[] = program.world.topics) {
    const settings = { clientType: 1, publishing: { topics: topics.map(resource) } };
    this.wire = new GrpcWire(program, settings, topics);
    this.wire.onCommand = ({ recoverOrphanedTransactionCommand: asked }) => {
      if (!asked) return;
      const stamp = stampOf(asked.message);
      const outcome = answerCheck(program, stamp);
      program.world.saw(`grpc check ${outcome}`);
      void this.endTransaction(stamp.topic, asked.transactionId, outcome);
    };
  }

  /**
   * @param system the system properties that make the kind of the messages
   * @returns the receipt of the first one; null: the application got an exception
   */
  async send(
    sends: readonly Send[],
    system: object,
    codec: 'none' | 'gzip' | 'long' = 'none',
  ): Promise<SendEntry | null> {
    const { program } = this.wire;
    const { ledger, timeline } = program.world;
    for (const send of sends) send.port = 'grpc';
    for (let count = 0; count < TRIES_MAX; count++) {
      const messages = sends.map((send) => ({
        topic: resource(send.topic),
        body: bodyOfSend(send, codec),
        userProperties: {
          amount: String(send.amount),
          ...(send.topic === KEYED_TOPIC && { ONCE_KEY: send.token }),
          ...(send.onceKey !== undefined && { ONCE_KEY: send.onceKey }),
        },
        systemProperties: {
          messageId: messageIdOf(send),
          tag: send.tag,
          messageType: 1,
          ...system,
          bodyEncoding: codec === 'gzip' ? ENCODING.gzip : ENCODING.identity,
          bornTimestamp: msToWireTime(ledger.stamp(send, timeline.wallMs())),
        },
      }));
      const [to, fromMs] = [this.wire.next(sends[0]!.topic, 'write'), program.nowMs];
      for (const send of sends) {
        ledger.tried(send, groupOfNode(to), to);
        program.world.onlooker.tried(send, to);
      }
      const answer = await this.wire.call<SendMessageResponse>('sendMessage', { messages }, to);
      const isOk = answer?.status.code === OK;
      for (const [at, send] of sends.entries()) {
        if (!isOk) {
          const why = `${to}: ${answer?.status.message ?? 'no answer'}`;
          ledger.failed(send, {
            host: program.host,
            brokerGroup: groupOfNode(to),
            node: to,
            fromMs,
            why,
            ...(answer !== null && { code: answer.status.code }),
          });
          continue;
        }
        const queueOffset = answer.entries[at]?.offset ?? 0;
        const what = `${JSON.stringify(system)} over gRPC to ${to}`;
        ledger.tell(send, `${program.host} sent ${what}: OK at ${queueOffset}`);
        send.okMs = program.nowMs;
        send.receipt = { queueId: null, queueOffset };
      }
      if (isOk) return answer.entries[0] ?? null;
      program.world.saw('grpc retry');
    }
    return null;
  }

  async endTransaction(topic: string, transactionId: string, outcome: Outcome): Promise<void> {
    if (outcome === 'open') return;
    const request = { topic: resource(topic), transactionId, resolution: RESOLUTION[outcome] };
    await this.wire.call('endTransaction', request, this.wire.next(topic, 'read'));
  }
}

export function messageIdOf({ name }: Send): string {
  return `ID${name}`;
}

export function stampOf({ body, systemProperties: system, topic }: WireMessage): Stamp {
  const token = isBundleTopic(topic?.name ?? '')
    ? tokenOfBundle(system!.messageId)
    : tokenOf(body, system?.bodyEncoding === ENCODING.gzip ? 'gzip' : 'none');
  return { topic: topic?.name ?? '', token, bornMs: wireTimeToMs(system!.bornTimestamp!) ?? 0 };
}
