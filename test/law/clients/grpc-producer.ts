/** The producer of a RocketMQ 5 client. Each call of the application makes new ids; the client's own retries keep them. */
import type { SendMessageResponse } from '../../../src/broker/front/grpc/sending.ts';
import { ENCODING, RESOLUTION } from '../../../src/protocol/grpc-v2/enums.ts';
import { msToWireTime, wireTimeToMs } from '../../../src/protocol/grpc-v2/time.ts';
import type { WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import type { Send } from '../model/facts.ts';
import type { Stamp } from '../model/ledger.ts';
import { TOPICS } from '../world/world.ts';
import { bodyOf, tokenOf } from './bodies.ts';
import { GrpcWire, OK, resource } from './grpc-wire.ts';
import type { Program } from './program.ts';
import { answerCheck, type Outcome } from './transactions.ts';

const TRIES_MAX = 3;

export type SendEntry = SendMessageResponse['entries'][number];

export class GrpcProducer {
  readonly wire: GrpcWire;

  constructor(program: Program) {
    this.wire = new GrpcWire(program, {
      clientType: 1,
      publishing: { topics: TOPICS.map(resource) },
    });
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
    codec: 'none' | 'gzip' = 'none',
  ): Promise<SendEntry | null> {
    const { program } = this.wire;
    const { ledger, timeline } = program.world;
    for (let count = 0; count < TRIES_MAX; count++) {
      const messages = sends.map((send) => ({
        topic: resource(send.topic),
        body: bodyOf(send.token, codec),
        userProperties: { amount: String(send.amount) },
        systemProperties: {
          messageId: `ID${send.name}`,
          tag: send.tag,
          messageType: 1,
          ...system,
          bodyEncoding: codec === 'gzip' ? ENCODING.gzip : ENCODING.identity,
          bornTimestamp: msToWireTime(ledger.stamp(send, timeline.wallMs())),
        },
      }));
      for (const send of sends) send.lastTryMs = program.nowMs;
      const answer = await this.wire.call<SendMessageResponse>('sendMessage', { messages });
      const isOk = answer?.status.code === OK;
      for (const send of sends) {
        const outcome = isOk ? 'OK' : (answer?.status.message ?? 'no answer');
        ledger.tell(send, `${program.host} sent ${JSON.stringify(system)} over gRPC: ${outcome}`);
        if (isOk) send.okMs = program.nowMs;
      }
      if (isOk) return answer.entries[0] ?? null;
      program.world.saw('grpc retry');
    }
    return null;
  }

  async endTransaction(topic: string, transactionId: string, outcome: Outcome): Promise<void> {
    if (outcome === 'open') return;
    const request = { topic: resource(topic), transactionId, resolution: RESOLUTION[outcome] };
    await this.wire.call('endTransaction', request);
  }
}

export function stampOf({ body, systemProperties: system, topic }: WireMessage): Stamp {
  const token = tokenOf(body, system?.bodyEncoding === ENCODING.gzip ? 'gzip' : 'none');
  return { topic: topic?.name ?? '', token, bornMs: wireTimeToMs(system!.bornTimestamp!) ?? 0 };
}
