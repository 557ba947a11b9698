/**
 * A consumer gets each body in a form that its client reads. Otherwise the message becomes a dead letter at once: it then
 * holds up no other, and several clients would hand their application the compressed bytes, or none, without an error.
 */
import type { DeliveredMessage, ReceiveRequest } from '../../../common/broker-api.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { holderOf } from '../../access/holder.ts';
import type { Caller } from '../caller.ts';
import { type Consumer, toWireMessage } from '../delivery.ts';
import type { Environment } from '../environment.ts';
import { expandsItself, isTooLargeFor, mayBeTooLarge } from '../read-limit.ts';
import { CODE, StatusError } from '../status-codes.ts';

interface AnsweredPoll extends Consumer {
  readonly caller: Caller;
  readonly request: ReceiveRequest;
}

const FLAWS = {
  tooLarge: {
    event: 'grpc.message_too_large',
    code: CODE.messageBodyTooLarge,
    what: 'is larger than this client reads',
    advice: ' Consume it with the Java client.',
  },
  damaged: {
    event: 'grpc.message_damaged',
    code: CODE.messageCorrupted,
    what: 'has a compressed body that its producer has damaged',
    advice: '',
  },
} as const;

type Flaw = keyof typeof FLAWS;

/** @throws StatusError if no other message is left, so that the client's log names the cause */
export async function readableMessages(
  environment: Environment,
  poll: AnsweredPoll,
  messages: readonly DeliveredMessage[],
): Promise<readonly DeliveredMessage[]> {
  const forms = await readableForms(environment, poll, messages);
  const refusals = forms.flatMap(
    (form, at) => (typeof form === 'string' ? giveUp(environment, poll, messages[at]!, form) : []), // one for each
  );
  if (refusals.length > 0 && refusals.length === forms.length) throw refusals.at(-1);
  return forms.filter((form) => typeof form !== 'string');
}

/**
 * A pull has no dead letters: the program chooses its offsets.
 * @returns the messages before the first that the client cannot read
 * @throws StatusError if there are none
 */
export async function readablePulled(
  environment: Environment,
  consumer: Consumer,
  messages: readonly DeliveredMessage[],
): Promise<readonly DeliveredMessage[]> {
  const forms = await readableForms(environment, consumer, messages);
  const [[first], [message]] = [forms, messages];
  if (typeof first === 'string' && message !== undefined) {
    const { advice, code, what } = FLAWS[first];
    const skip = `To skip it, pull from offset ${message.queueOffset + 1}.`;
    throw new StatusError(code, `Message ${message.messageId} ${what}.${advice} ${skip}`);
  }
  const end = forms.findIndex((form) => typeof form === 'string');
  return forms.slice(0, end < 0 ? forms.length : end).filter((form) => typeof form !== 'string');
}

async function readableForms(
  { bodies }: Environment,
  consumer: Consumer,
  messages: readonly DeliveredMessage[],
): Promise<readonly (DeliveredMessage | Flaw)[]> {
  const forms: (DeliveredMessage | Flaw)[] = [];
  for (const message of messages) {
    const isPlain = message.bodyEncoding !== 'gzip';
    const form = isPlain ? message : await formOf(bodies, consumer.caller, message);
    forms.push(typeof form === 'string' || fits(consumer, form) ? form : 'tooLarge');
  }
  return forms;
}

/** The leader leaves a body compressed only if it is large, or cannot be expanded. */
async function formOf(
  bodies: Environment['bodies'],
  { software }: Consumer['caller'],
  message: DeliveredMessage,
): Promise<DeliveredMessage | Flaw> {
  const { plain, isNextDamaged } = await bodies.verify([message.body]);
  if (isNextDamaged) return 'damaged';
  if (expandsItself(software, message.body)) return message;
  const [body] = plain;
  return body === undefined ? 'tooLarge' : { ...message, body, bodyEncoding: 'identity' };
}

function fits({ caller, subscribed }: Consumer, message: DeliveredMessage): boolean {
  if (!mayBeTooLarge(message.body)) return true;
  return !isTooLargeFor(caller.software, toWireMessage(message, subscribed, caller.namespace));
}

function giveUp(
  { background, gateway, logger, principal }: Environment,
  { caller: { clientId, peer }, request: { group, topic } }: AnsweredPoll,
  { handle, messageId }: DeliveredMessage,
  flaw: Flaw,
): StatusError {
  const { advice, code, event, what } = FLAWS[flaw];
  const letters = deadLetterTopicOf(gateway.local.group(group) ?? { group, deadLetterTopic: null });
  const fields = { event, group, topic, messageId, clientId };
  logger.warn(fields, 'The consumer cannot read the message, so it is a dead letter');
  // A group that consumes its own dead letters would copy this one for ever.
  if (topic !== letters) {
    // If this fails, the message is delivered again after its invisible time.
    background.submit(holderOf(principal ?? null, peer), `handle ${handle}`, {
      kind: 'deadLetter',
      group,
      topic,
      handle,
      messageId,
      isTooLarge: flaw === 'tooLarge',
    });
  }
  const text = `Message ${messageId} ${what}, so it is a dead letter in topic "${letters}".`;
  return new StatusError(code, text + advice);
}
