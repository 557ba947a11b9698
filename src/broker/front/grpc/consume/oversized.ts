/** A message that its consumer cannot read becomes a dead letter at once, so that it holds up no other. */
import type { Resource } from '../../../../protocol/grpc-v2/types.ts';
import type { DeliveredMessage, ReceiveRequest } from '../../../common/broker-api.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { holderOf } from '../../access/holder.ts';
import type { Caller } from '../caller.ts';
import { toWireMessage } from '../delivery.ts';
import type { Environment } from '../environment.ts';
import { isTooLargeFor, mayBeTooLarge } from '../read-limit.ts';
import { CODE, StatusError } from '../status-codes.ts';

interface AnsweredPoll {
  readonly caller: Caller;
  readonly request: ReceiveRequest;
  readonly subscribed: Resource | null;
}

/** @throws StatusError if no other message is left, so that the client's log names the cause */
export function withoutOversized(
  { background, gateway, logger, principal }: Environment,
  { caller, request: { group, topic }, subscribed }: AnsweredPoll,
  messages: readonly DeliveredMessage[],
): readonly DeliveredMessage[] {
  const { clientId, namespace, software } = caller;
  const oversized = messages.filter(
    (each) =>
      mayBeTooLarge(each.body, each.bodyEncoding === 'gzip') &&
      isTooLargeFor(software, toWireMessage(each, subscribed, namespace)),
  );
  if (oversized.length === 0) return messages;
  const letters = deadLetterTopicOf(gateway.local.group(group) ?? { group, deadLetterTopic: null });
  for (const { handle, messageId } of oversized) {
    const fields = { event: 'grpc.message_too_large', group, topic, messageId, clientId };
    logger.warn(fields, 'The consumer reads at most 4 MiB, so the message is a dead letter');
    // A group that consumes its own dead letters would copy this one for ever.
    if (topic === letters) continue;
    // If this fails, the message is delivered again after its invisible time.
    background.submit(holderOf(principal ?? null, caller.peer), `handle ${handle}`, {
      kind: 'deadLetter',
      group,
      topic,
      handle,
      messageId,
      isTooLarge: true,
    });
  }
  if (oversized.length < messages.length)
    return messages.filter((each) => !oversized.includes(each));
  throw new StatusError(
    CODE.messageBodyTooLarge,
    `Message ${oversized[0]?.messageId} is larger than the 4 MiB that this client reads, so it is a dead letter in topic "${letters}". Consume it with the Java, Go, Python or C++ client.`,
  );
}
