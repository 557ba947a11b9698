/** Which types of messages a topic accepts. */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  ANY_TYPE,
  acceptedTypes,
  EVERY_TYPE,
  messageTypeName,
} from '../../../../protocol/message/message-types.ts';
import type { DerivedState, TopicConfig } from '../../../../store/state/derived-state.ts';
import {
  CLASSIC_EXEMPTION,
  topicTypes,
} from '../../../../store/state/tables/topics/topic-table.ts';

/**
 * The form stored in the log: ascending, without repeats, and empty for "all types".
 * @throws BrokerError badRequest
 */
export function chosenTypes(types: readonly number[]): readonly number[] {
  const unknown = types.find((type) => type !== ANY_TYPE && !EVERY_TYPE.includes(type));
  if (unknown !== undefined) {
    throw brokerError('noSuchMessageType', { type: unknown });
  }
  return types.includes(ANY_TYPE) ? [] : [...new Set(types)].sort((a, b) => a - b);
}

/**
 * Whether the topic is marked as exempting classic producers from its message types. Only a 0.6.0 leader needs the
 * mark.
 */
export function isClassicExempt(state: DerivedState, topic: string): boolean {
  const key = { topicNumber: state.topicNumber(topic), messageType: CLASSIC_EXEMPTION };
  return state.rows(topicTypes).get(key) !== null;
}

/** @throws BrokerError typeNotAccepted */
export function checkType(config: TopicConfig, type: number): void {
  if (acceptedTypes(config).includes(type)) return;
  const names = config.messageTypes.map(messageTypeName);
  const [topic, name] = [config.topic, messageTypeName(type)];
  throw brokerError('messageTypeRefused', {
    topic,
    accepted: names.join(', '),
    type: name,
    needed: [...names, name].join(','),
  });
}
