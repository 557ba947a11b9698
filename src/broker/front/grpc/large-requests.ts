/**
 * Bounds the memory of decoded requests, which the transport no longer counts. Two bytes can decode to an object, and a poll
 * keeps its request for as long as it waits.
 */
import type { SchemaMethod } from '../../../protocol/schema.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { LARGE_REQUESTS as LIMITS } from './limits.ts';

/** An empty message takes two varints, and was measured at 110 bytes of heap. */
const BYTES_PER_VARINT = 56;

export class LargeRequests {
  readonly #sizesBytes = new WeakMap<object, number>();
  /** Sends have their own room, so that waiting polls cannot keep them out. */
  readonly #roomBytes = { sends: LIMITS.sendsBytesMax, others: LIMITS.othersBytesMax };

  /** @throws CodecError */
  decode(method: SchemaMethod, bytes: Buffer): object {
    if (bytes.length <= LIMITS.freeBytes) return method.requestDeserialize(bytes);
    const { message, varintCount } = method.requestDeserializeBounded(bytes, LIMITS.varintsMax);
    this.#sizesBytes.set(message, bytes.length + varintCount * BYTES_PER_VARINT);
    return message;
  }

  /** Counts the request until the work has ended, even if its call is cancelled sooner. @throws BrokerError busy */
  during<Result>(rpc: string, request: object, work: () => Promise<Result>): Promise<Result> {
    const sizeBytes = this.#sizesBytes.get(request);
    if (sizeBytes === undefined) return work();
    const kind = rpc === 'SendMessage' ? 'sends' : 'others';
    if (sizeBytes > this.#roomBytes[kind])
      throw new BrokerError('busy', 'This broker is serving too many large requests');
    const working = work();
    this.#roomBytes[kind] -= sizeBytes;
    return working.finally(() => {
      this.#roomBytes[kind] += sizeBytes;
    });
  }
}
