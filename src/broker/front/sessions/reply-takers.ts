/** Clients that wait for replies, at whichever node they are connected. Endpoints say who is at this one. */

import type { ReplyRequest } from '../../common/broker-api.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { MESSAGE_LIMITS } from '../../common/limits.ts';
import type { GroupNodes } from '../../group/leader/group-nodes.ts';
import { decided, type Handlers } from '../../group/leader/handlers.ts';

/** @returns false when the client is not there */
export type ReplyTaker = (reply: ReplyRequest) => boolean;

export class ReplyTakers {
  readonly #takers: ReplyTaker[] = [];

  add(taker: ReplyTaker): void {
    this.#takers.push(taker);
  }

  take(reply: ReplyRequest): boolean {
    return this.#takers.some((taker) => taker(reply));
  }
}

export function replyHandlers(options: {
  readonly replyTakers: ReplyTakers;
  readonly nodes: GroupNodes;
  readonly bodySizeBytesMax: number;
}): Handlers<'reply'> {
  const { nodes, replyTakers } = options;
  return {
    reply: decided(async (request) => {
      checkSize(request, options.bodySizeBytesMax);
      if (replyTakers.take(request)) return { kind: 'replied', isTaken: true };
      if (request.isLast) return { kind: 'replied', isTaken: false };
      const asked = nodes.others().map((node) => nodes.ask(node, { ...request, isLast: true }));
      const answers = await Promise.all(asked);
      return { kind: 'replied', isTaken: answers.some((answer) => answer?.isTaken === true) };
    }),
  };
}

/** A reply is not stored, but it must fit in a frame. */
function checkSize(
  { body, properties, producerGroup, bornHost }: ReplyRequest,
  bodySizeBytesMax: number,
): void {
  const { storedPropertiesSizeBytesMax } = MESSAGE_LIMITS;
  const sizeBytes = Buffer.byteLength(properties + producerGroup + bornHost);
  if (body.length <= bodySizeBytesMax && sizeBytes <= storedPropertiesSizeBytesMax) return;
  throw new BrokerError(
    'bodyTooLarge',
    `The reply has a body of ${body.length} bytes and ${sizeBytes} bytes of properties; the most is ${bodySizeBytesMax} and ${storedPropertiesSizeBytesMax}.`,
  );
}
