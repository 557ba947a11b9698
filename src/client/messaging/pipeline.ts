/**
 * Stores the results of a handler as one bundle, under a key that is made from its input. So of all runs for one input, exactly
 * one has its results stored, and the input is acknowledged only after that.
 */
import { createHash } from 'node:crypto';
import { ONCE_KEY_SIZE_BYTES_MAX } from '../../protocol/message/once-key.ts';
import { BUNDLE_TOPIC } from '../../protocol/reserved-topics.ts';
import type { BundleOptions, NewPart } from './bundles.ts';
import type { Handler } from './consumer.ts';
import type { ConsumeOptions, ReceivedMessage } from './messages.ts';
import { MessagingError } from './messaging-error.ts';
import type { Topic } from './typed-topics.ts';

/** The pipeline acknowledges it. */
export type Input<T extends Topic = string> = Omit<ReceivedMessage<T>, 'ack'>;
type Results = NewPart | readonly NewPart[] | null | undefined;

export type PipelineHandler<T extends Topic = string> = (
  input: Input<T>,
  publish: (result: NewPart) => void,
  // biome-ignore lint/suspicious/noConfusingVoidType: a handler that publishes returns nothing
) => Results | void | Promise<Results | void>;

export interface PipelineOptions<T extends Topic = string> extends ConsumeOptions<T> {
  /** A bundle topic with a period. Default: `%BUNDLE%` and the name of the group. */
  readonly bundleTopic?: string;
  /** Inputs with the same key have one set of results. Default: each message that was sent is an input of its own. */
  readonly keyOf?: (input: Input<T>) => string;
}

type SendAll = (messages: readonly NewPart[], options: BundleOptions) => Promise<unknown>;

export function pipelineHandler<T extends Topic>(
  { group, keyOf, bundleTopic: topic = BUNDLE_TOPIC + group }: PipelineOptions<T>,
  handle: PipelineHandler<T>,
  sendAll: SendAll,
): Handler<T> {
  return async (message) => {
    const onceKey = onceKeyOf(group, keyOf === undefined ? identityOf(message) : keyOf(message));
    const results = await resultsOf(message, handle);
    if (results.length === 0) return;
    try {
      await sendAll(results, { topic, onceKey });
    } catch (cause) {
      if (!(cause instanceof MessagingError)) throw cause;
      // An earlier run has won. The conflict of a part's own key has another reason.
      if (cause.reason === 'onceConflict') return;
      if (cause.reason !== 'topicNotFound' || cause.status?.reason === 'bundlePart') throw cause;
      const text = `The pipeline needs its topic: mq-raft topic create ${topic} --once 7d`;
      throw new MessagingError(cause.code, text, { cause });
    }
  };
}

/** A run that puts its input off, or gives it up, has no results. */
async function resultsOf<T extends Topic>(
  message: ReceivedMessage<T>,
  handle: PipelineHandler<T>,
): Promise<readonly NewPart[]> {
  const published: NewPart[] = [];
  let [isOpen, isDeclined] = [true, false];
  const declining =
    <Argument>(decide: (argument: Argument) => Promise<void>) =>
    (argument: Argument) => {
      isDeclined = true;
      return decide(argument);
    };
  const input = {
    ...message,
    ack: () => {
      throw new TypeError('A pipeline acknowledges its input when the results are stored');
    },
    comeAgainAfter: declining(message.comeAgainAfter),
    deadLetter: declining(message.deadLetter),
  };
  try {
    const returned = await handle(input, (result) => {
      if (!isOpen) throw new TypeError('publish was called after its handler had ended');
      published.push(result);
    });
    return isDeclined ? [] : [...published, ...[returned ?? []].flat()];
  } finally {
    isOpen = false;
  }
}

/** Producers that are started alike give equal ids to different messages. A redelivery and a replay change none of these. */
function identityOf({ body, id, sentAt, topic }: Input<Topic>): string {
  return createHash('sha256')
    .update(`${topic} ${id} ${sentAt.getTime()} `)
    .update(body)
    .digest('base64url');
}

/** @throws TypeError */
function onceKeyOf(group: string, key: string): string {
  if (typeof key !== 'string' || key === '')
    throw new TypeError('keyOf must return a text that is not empty');
  const whole = `${group} ${key}`;
  const isFit = whole.length <= ONCE_KEY_SIZE_BYTES_MAX && /^[ -~]*$/.test(whole);
  return isFit ? whole : createHash('sha256').update(whole).digest('base64url');
}
