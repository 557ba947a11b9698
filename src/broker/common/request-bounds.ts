/** Bounds on names, numbers and records that many services share. */

import { Term } from '../../base/units.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { knownHostAddress } from '../../protocol/message/host-address.ts';
import { isPropertyText, MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { BROKER_CALLS } from '../../protocol/requests/broker-requests.ts';
import type { PullRequest } from '../../protocol/requests/pull.ts';
import { CodecError } from '../../protocol/schema.ts';
import { FIRST_LEVEL } from '../../protocol/wire/record-fields.ts';
import type { BrokerRequest } from './broker-api.ts';
import { MESSAGE_LIMITS } from './limits/messages.ts';

/** This exceeds every valid name. Handles keep the length of a name in one byte, and database keys hold several names. */
export const NAME_SIZE_BYTES_MAX = 255;

/** @throws BrokerError */
export function checkRequestBounds(request: BrokerRequest): void {
  // The services of 0.1.0 check every field, with error codes that clients rely on.
  if (request.kind === 'sendDrafts') return;
  if (BROKER_CALLS.formOf(request).since === FIRST_LEVEL) return;
  checkNameSizes(request);
  if (request.kind !== 'pull' || !hasSmallNumbers(request)) checkNumbers(request);
}

/** Saves encoding the most frequent request just to check its numbers. */
function hasSmallNumbers({ queueId, queueOffset, countMax, waitMs }: PullRequest): boolean {
  return [queueId, queueOffset, countMax, waitMs].every((value) => value >>> 0 === value);
}

/** @throws BrokerError illegalGroup, illegalTopic */
export function checkNameSizes(named: object): void {
  if ('group' in named) checkNameSize('groupNameSize', named.group);
  if ('topic' in named) checkNameSize('topicNameSize', named.topic);
}

function checkNameSize(reason: 'groupNameSize' | 'topicNameSize', name: unknown): void {
  const sizeBytes = typeof name === 'string' ? Buffer.byteLength(name) : 0;
  if (sizeBytes <= NAME_SIZE_BYTES_MAX) return;
  throw brokerError(reason, { sizeBytes });
}

/**
 * A request that is served on this node passes through no codec, so this runs it through one: the declaration of a
 * request says what each of its numbers may be.
 *
 * @throws BrokerError badRequest
 */
export function checkNumbers(request: BrokerRequest): void {
  const call = { remainingMs: 0, hops: 0, leaderTerm: Term(0), retried: false, request };
  try {
    BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall(call));
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    const numbers = Object.entries(request).filter(([, value]) => typeof value === 'number');
    const given = [request.kind, ...numbers.map((pair) => pair.join(' '))].join(', ');
    throw brokerError('numberOutOfRange', { given }, { cause: error });
  }
}

/** Retries and dead letters repeat these two under other names, at most twice. */
const REPEATED_PROPERTIES: readonly string[] = [
  MESSAGE_PROPERTY.uniqueKey,
  MESSAGE_PROPERTY.retryTopic,
];

/** Checks a message that has not passed send validation. @returns why it does not fit in a record; null if it does */
export function recordProblemOf({
  topic,
  bornHost,
  body,
  properties,
}: StoredMessage): string | null {
  if (topic === '' || topic.length > NAME_SIZE_BYTES_MAX) return 'no valid topic';
  if (knownHostAddress(bornHost) === null) return 'no valid born host';
  if (body.length > MESSAGE_LIMITS.sendSizeBytesMax) return `a body of ${body.length} bytes`;
  return propertiesProblemOf(properties);
}

/** @returns why the properties leave no room for those of a retry or a dead letter; null if they do */
export function propertiesProblemOf(properties: ReadonlyMap<string, string>): string | null {
  let sizeBytes = 0;
  for (const [name, value] of properties) {
    if (name === '' || !isPropertyText(name + value)) return 'a malformed property';
    sizeBytes +=
      (REPEATED_PROPERTIES.includes(name) ? 3 : 1) * Buffer.byteLength(`${name} ${value} `);
  }
  const max = MESSAGE_LIMITS.storedPropertiesSizeBytesMax;
  return sizeBytes <= max ? null : `properties that need ${sizeBytes} bytes; the limit is ${max}`;
}
