/** The records of one message: held, queued, and copied as a retry or a dead letter. The key index finds them without a scan. */
import type { PhysicalOffset } from '../../../base/units.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../../protocol/message/message-record.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import type { MessageTraceRequest, TraceEvent } from '../../common/broker-api.ts';
import { parseDeath } from '../../common/death.ts';
import {
  deadLetterTopicOf,
  groupOfRetryTopic,
  liteHomeOf,
  retryTopicOf,
} from '../../common/names.ts';
import { isHeld } from '../messages/hold-records.ts';
import { readMessageAt } from '../messages/message-reader.ts';
import { TRACE_LIMITS as LIMITS } from './limits.ts';

type Source = Pick<Replica, 'log' | 'state'>;

const NO_BODY = new Uint8Array(0);

/** In log order, without their bodies. */
export async function copiesOf(
  source: Source,
  request: MessageTraceRequest,
): Promise<readonly StoredMessage[]> {
  const { topic, messageId } = request;
  const homes = [topic, liteHomeOf(topic)];
  const own = await recordsWithId(source, homes, messageId);
  const original = own.findLast((record) => isBornAs(record, request));
  if (original === undefined) return [];
  const topics = failureTopicsOf(source.state).filter((name) => !homes.includes(name));
  const failed = (await recordsWithId(source, topics, messageId)).filter(({ properties }) => {
    const { deadLetterOriginTopic, retryTopic } = MESSAGE_PROPERTY;
    return homes.includes(
      properties.get(deadLetterOriginTopic) ?? properties.get(retryTopic) ?? '',
    );
  });
  return [...own, ...failed]
    .filter((record) => isBornAs(record, original))
    .sort((a, b) => a.physicalOffset - b.physicalOffset);
}

/** The events that the records themselves prove. */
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

function isSameHold(a: StoredMessage, b: StoredMessage): boolean {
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

function isBornAs(
  record: StoredMessage,
  birth: Pick<MessageTraceRequest, 'bornHost' | 'bornTimestampMs'>,
): boolean {
  const { bornHost = record.bornHost, bornTimestampMs = record.bornTimestampMs } = birth;
  return record.bornHost === bornHost && record.bornTimestampMs === bornTimestampMs;
}

function failureTopicsOf(state: DerivedState): readonly string[] {
  const names = state
    .groups()
    .flatMap(({ group, deadLetterTopic }) => [
      retryTopicOf(group),
      deadLetterTopicOf({ group, deadLetterTopic }),
      deadLetterTopicOf({ group, deadLetterTopic: null }),
    ]);
  return [...new Set(names)].filter((name) => state.topic(name) !== null);
}

async function recordsWithId(
  { log, state }: Source,
  topics: readonly string[],
  messageId: string,
): Promise<readonly StoredMessage[]> {
  const places: PhysicalOffset[] = topics.flatMap((topic) =>
    state.findByKey(topic, messageId, LIMITS.copiesMax),
  );
  const records: StoredMessage[] = [];
  for (const place of places.sort((a, b) => a - b).slice(-LIMITS.copiesMax)) {
    const record = await readMessageAt(log, place);
    if (record !== null && messageIdOf(record) === messageId)
      records.push({ ...record, body: NO_BODY });
  }
  return records;
}
