/** Several messages as the one message that the broker stores wholly or not at all (docs/bundles.md). */
import type { Members } from '../../base/unknown-members.ts';
import { BUNDLE_LIMITS, formatBundle, type Part } from '../../protocol/bundles/bundle-body.ts';
import { oncePropertiesOf } from '../../protocol/message/once-key.ts';
import { BUNDLE_TOPIC, isBundleTopic } from '../../protocol/reserved-topics.ts';
import { checkedMessage, checkMembers, type Warn } from './arguments.ts';
import type { Abortable, NewMessage, Receipt } from './messages.ts';
import { MessagingError } from './messaging-error.ts';
import { type Topic, valueIn } from './typed-topics.ts';

export type NewPart<T extends Topic = Topic> = Omit<NewMessage<T>, 'liteTopic' | 'priority'>;

export interface BundleOptions
  extends Abortable,
    Pick<NewMessage, 'keys' | 'properties' | 'onceKey' | 'onceSince'> {
  /** A topic whose name begins with `%BUNDLE%`. A key or a transaction needs one of your own. */
  readonly topic?: string;
}

export interface Bundle {
  readonly message: NewMessage;
  /** Rejects if a body fails the schema of its topic. */
  readonly check: Promise<unknown> | null;
}

const OPTIONS: Members = {
  topic: [],
  keys: [],
  properties: [],
  onceKey: ['idempotencyKey'],
  onceSince: [],
  signal: [],
  messageId: [],
  onRetry: [],
};

/** @throws TypeError, RangeError */
export function bundleOf(messages: readonly NewPart[], options: BundleOptions, warn: Warn): Bundle {
  checkMembers('the options of a bundle', options, OPTIONS, warn);
  const { keys, onceKey, onceSince, properties, topic = BUNDLE_TOPIC } = options;
  if (typeof topic !== 'string' || !isBundleTopic(topic))
    throw new TypeError(`The topic of a bundle must begin with ${BUNDLE_TOPIC}`);
  if (!Array.isArray(messages)) throw new TypeError('A bundle must be an array of messages');
  if (messages.length === 0 || messages.length > BUNDLE_LIMITS.partsMax)
    throw new RangeError(
      `A bundle has 1 to ${BUNDLE_LIMITS.partsMax} messages, not ${messages.length}`,
    );
  const parts = messages.map((message) => partOf(checkedMessage(message, warn)));
  // Each is a position in both lists.
  const checks = messages.flatMap(({ topic: own }, at) =>
    typeof own === 'string' ? [] : [valueIn(own, parts[at]!.body)],
  );
  const check = checks.length === 0 ? null : Promise.all(checks);
  const message = { topic, body: formatBundle(parts), keys, properties, onceKey, onceSince };
  // `checkedMessage` takes undefined for absent.
  return { message: message as NewMessage, check };
}

/** Only a node that knows bundles tells the physical offset. Any other takes one for an ordinary message. @throws MessagingError */
export function confirmed<R extends Receipt>(receipt: R): R {
  if (receipt.physicalOffset !== null) return receipt;
  const text = `The server does not know bundles: it has stored one message in ${receipt.topic}, and none of the parts`;
  throw new MessagingError(null, text, { reason: 'refused' });
}

/** @throws TypeError */
function partOf(message: NewMessage): Part {
  const { body, deliverAt, keys = [], messageGroup, onceKey, onceSince, tag, topic } = message;
  if (message.liteTopic !== undefined || message.priority !== undefined)
    throw new TypeError('A message of a bundle has no liteTopic and no priority');
  return {
    topic,
    body: Buffer.from(body),
    tag: tag ?? null,
    keys,
    userProperties: { ...message.properties, ...oncePropertiesOf(onceKey, onceSince?.getTime()) },
    messageGroup,
    deliverAtMs: deliverAt?.getTime(),
  };
}
