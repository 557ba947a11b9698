/** The events of a message that its records prove. */
import type { TraceEvent } from '../../protocol/broker-api.ts';
import { parseDeath } from '../../protocol/dead-letter-origin.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { isHeld, type StoredMessage } from '../../protocol/message/message-record.ts';
import { groupOfRetryTopic } from '../../protocol/reserved-topics.ts';

export function eventsOfCopies(copies: readonly StoredMessage[]): readonly TraceEvent[] {
  const [first] = copies;
  if (first === undefined) return [];
  const { topic, physicalOffset, bornTimestampMs: atMs, bornHost: client } = first;
  // Retention writes a held message again before it removes its segment.
  const isRewritten = (copy: StoredMessage, at: number): boolean =>
    isHeld(copy) && copies.slice(0, at).some((earlier) => isSameHold(earlier, copy));
  return [
    { event: 'sent', topic, physicalOffset, atMs, client },
    ...copies.filter((copy, at) => !isRewritten(copy, at)).map(eventOf),
  ];
}

export function isSameHold(a: StoredMessage, b: StoredMessage): boolean {
  return isHeld(a) && a.topic === b.topic && a.reconsumeTimes === b.reconsumeTimes;
}

function eventOf(copy: StoredMessage): TraceEvent {
  const { topic, physicalOffset, properties, storeTimestampMs: atMs } = copy;
  const record = { topic, physicalOffset, atMs };
  const group = groupOfRetryTopic(topic);
  if (isHeld(copy)) {
    if (group !== null)
      return { event: 'sentBack', ...record, group, attempt: copy.reconsumeTimes };
    const detail = properties.has(MESSAGE_PROPERTY.transactional) ? 'transaction' : 'delay';
    return { event: 'held', ...record, detail };
  }
  const death = group === null ? parseDeath(properties.get(MESSAGE_PROPERTY.death)) : null;
  if (death === null) {
    const detail = `${copy.queueId}@${copy.queueOffset}`;
    return { event: 'stored', ...record, detail, ...(group !== null && { group }) };
  }
  const { attempts: attempt, clientId: client, reason: detail } = death;
  return {
    event: 'dead',
    ...record,
    group: death.group,
    attempt,
    detail,
    ...(client !== '' && { client }),
  };
}
