/** The bodies of calls in progress on this node, which must not take all of its memory. */

import { brokerError } from '../../protocol/failures/errors.ts';
import { textsLengthOf } from '../../protocol/message-contents.ts';
import type { BrokerError, BrokerRequest, SendRequest } from './broker-api.ts';
import { GATEWAY_LIMITS } from './limits/cluster.ts';

/** Invariant: `#sizeBytes` is the sum of what was taken and not yet released, at most `heldBytesMax`. */
export class HeldBodies {
  #sizeBytes = 0;

  /** @throws BrokerError busy */
  async during<T>(request: BrokerRequest, call: () => Promise<T>): Promise<T> {
    const sizeBytes = bodyBytesOf(request);
    const refusal = this.take(sizeBytes);
    if (refusal !== null) throw refusal;
    try {
      return await call();
    } finally {
      this.release(sizeBytes);
    }
  }

  /** @returns the refusal if there is no room */
  take(sizeBytes: number): BrokerError | null {
    if (sizeBytes > 0 && this.#sizeBytes + sizeBytes > GATEWAY_LIMITS.heldBytesMax) {
      return brokerError('heldBytesMax', {
        sizeBytes: this.#sizeBytes,
        sizeBytesMax: GATEWAY_LIMITS.heldBytesMax,
      });
    }
    this.#sizeBytes += sizeBytes;
    return null;
  }

  release(sizeBytes: number): void {
    this.#sizeBytes -= sizeBytes;
  }
}

export function bodyBytesOf(request: BrokerRequest): number {
  if (request.kind === 'send' || request.kind === 'sendCheck' || request.kind === 'sendBundle')
    return bodySizeOf(request);
  return request.kind === 'sendDrafts' ? request.drafts.length : 0;
}

/** Properties count too: those of a small message can have 28 KiB. */
function bodySizeOf({ messages }: Pick<SendRequest, 'messages'>): number {
  let sizeBytes = 0;
  for (const message of messages) sizeBytes += message.body.length + textsLengthOf(message);
  return sizeBytes;
}
