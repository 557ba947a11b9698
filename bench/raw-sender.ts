/** SendMessage without the official client's overhead, which would be most of what is measured. */
import { randomUUID } from 'node:crypto';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { msToWireTime } from '../src/protocol/grpc-v2/time.ts';
import { type MethodDefinition, serviceDefinition } from '../src/protocol/schema.ts';

export const BENCH_TOPIC = 'bench';
const CODE_OK = 20_000;
const MESSAGE_TYPE_NORMAL = 1;
const MESSAGE_TYPE_DELAY = 3;

export class RawSender {
  readonly #client: Client;
  readonly #method: MethodDefinition;
  readonly #metadata = new Metadata();
  readonly #body: Buffer;
  readonly #topic: string;
  readonly #idPrefix = randomUUID();
  #sentCount = 0;

  constructor(address: string, bodySizeBytes: number, topic = BENCH_TOPIC) {
    this.#topic = topic;
    this.#client = new Client(address, credentials.createInsecure());
    this.#method = serviceDefinition('apache.rocketmq.v2.MessagingService')['sendMessage']!;
    this.#metadata.set('x-mq-client-id', 'bench');
    this.#body = Buffer.alloc(bodySizeBytes, 'm');
  }

  get sentCount(): number {
    return this.#sentCount;
  }

  /** @param deliverAtMs null: at once */
  async send(messageCount: number, deliverAtMs: number | null = null): Promise<void> {
    const status = await this.#call(messageCount, deliverAtMs);
    if (status.code !== CODE_OK) throw new Error(`Send refused: ${status.code} ${status.message}`);
  }

  /** For the first send: the topic is being created, the leader may be settling. */
  async trySend(messageCount: number, deliverAtMs: number | null = null): Promise<boolean> {
    return (await this.#call(messageCount, deliverAtMs)).code === CODE_OK;
  }

  #call(
    messageCount: number,
    deliverAtMs: number | null,
  ): Promise<{ code: number; message: string }> {
    const messages = Array.from({ length: messageCount }, () => ({
      topic: { name: this.#topic },
      body: this.#body,
      systemProperties: {
        messageId: `${this.#idPrefix}-${this.#sentCount++}`,
        ...(deliverAtMs === null
          ? { messageType: MESSAGE_TYPE_NORMAL }
          : { messageType: MESSAGE_TYPE_DELAY, deliveryTimestamp: msToWireTime(deliverAtMs) }),
        bodyEncoding: 1,
        bornTimestamp: { seconds: Math.floor(Date.now() / 1000), nanos: 0 },
        bornHost: '127.0.0.1:1',
      },
    }));
    const { path, requestSerialize, responseDeserialize } = this.#method;
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        { messages },
        this.#metadata,
        (error, reply) => {
          if (error !== null) reject(error);
          else resolve((reply as { status: { code: number; message: string } }).status);
        },
      );
    });
  }

  close(): void {
    this.#client.close();
  }
}
