/**
 * Bounds the memory of decoded requests, which the transport no longer counts. Two bytes can decode to an object, and a poll
 * keeps its request for as long as it waits.
 */
import type { SchemaMethod } from '../../../protocol/schema.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { LARGE_REQUESTS as LIMITS } from './limits.ts';

/** An empty message takes two varints, and was measured at 110 bytes of heap. */
const BYTES_PER_VARINT = 56;

/** Invariant: `#roomBytes` is the limit minus the requests between `take` and `release`, and is never negative. */
export class LargeRequests {
  readonly #sizesBytes = new WeakMap<object, number>();
  /** Sends have their own room, so that waiting polls cannot keep them out. */
  readonly #roomBytes = { sends: LIMITS.sendsBytesMax, others: LIMITS.othersBytesMax };

  /** @throws CodecError */
  decode(method: SchemaMethod, bytes: Buffer): object {
    const { message, varintCount } = method.requestDeserializeBounded(bytes, LIMITS.varintsMax);
    if (bytes.length > LIMITS.freeBytes)
      this.#sizesBytes.set(message, bytes.length + varintCount * BYTES_PER_VARINT);
    return message;
  }

  /** Counts the request until `release`, even if its call is cancelled sooner. @returns its size. @throws BrokerError busy */
  take(rpc: string, request: object): number {
    const sizeBytes = this.#sizesBytes.get(request);
    if (sizeBytes === undefined) return 0;
    if (sizeBytes > this.#roomBytes[kindOf(rpc)])
      throw new BrokerError('busy', 'This broker is serving too many large requests');
    this.#roomBytes[kindOf(rpc)] -= sizeBytes;
    return sizeBytes;
  }

  release(rpc: string, sizeBytes: number): void {
    if (sizeBytes > 0) this.#roomBytes[kindOf(rpc)] += sizeBytes;
  }
}

function kindOf(rpc: string): 'sends' | 'others' {
  return rpc === 'SendMessage' ? 'sends' : 'others';
}
