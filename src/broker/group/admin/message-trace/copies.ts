/** The records of one message: held, queued, and copied as a retry or a dead letter. The key index finds them without a scan. */
import { mapBounded } from '../../../../base/map-bounded.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { MessageTraceRequest } from '../../../common/broker-api.ts';
import { deadLetterTopicOf, liteHomeOf, retryTopicOf } from '../../../common/names.ts';
import { readCarriedAt } from '../../core/messages/message-reader.ts';
import { readKeyPage, TOPICS_PER_TURN } from '../../core/messages/warm-reads.ts';
import { TRACE_LIMITS as LIMITS } from './limits.ts';

type Source = Pick<Replica, 'log' | 'state'>;

const NO_BODY = new Uint8Array(0);

/** The records of the message in log order, without their bodies. */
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
  const pages = await mapBounded(topics, TOPICS_PER_TURN, (topic) =>
    readKeyPage(state, { topic, key: messageId, countMax: LIMITS.copiesMax }),
  );
  const carried = topics.flatMap((topic) =>
    state.tables.queues.carried.withId(state.topicNumber(topic), messageId),
  );
  const places = [...new Set([...pages.flat(), ...carried.map((unit) => unit.physicalOffset)])];
  const records: StoredMessage[] = [];
  for (const place of places.sort((a, b) => a - b).slice(-LIMITS.copiesMax)) {
    const record = await readCarriedAt({ log, state }, place);
    if (record !== null && messageIdOf(record) === messageId)
      records.push({ ...record, body: NO_BODY });
  }
  return records;
}
