/**
 * Has the brokers store archived messages again. A user who is not an operator makes ordinary sends instead,
 * to which the rules of the topic apply.
 */
import { mapBounded } from '../../base/map-bounded.ts';
import { BrokerError, type OutgoingMessage } from '../../protocol/broker-api.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import { addresseeOf } from '../../protocol/message/addressee.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  encodeMessageRecord,
  messageIdOf,
  type StoredMessage,
} from '../../protocol/message/message-record.ts';
import { ONCE_PROPERTY, onceKeyOf } from '../../protocol/message/once-key.ts';
import { contentsOf } from '../../protocol/message-contents.ts';
import { PUT_BACK_LIMITS as LIMITS } from '../../protocol/requests/put-back.ts';
import { groupOfStream } from '../../store/archive/format/records.ts';
import type { ArchivedMessage } from '../../store/archive/read/messages.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { holderFor } from '../message/holder-choice.ts';
import { outgoingOf, type Replay, recordOf } from './replay-records.ts';

const BATCH = { countMax: 512, sizeBytesMax: 16 * 1024 * 1024 };
const SENDS_AT_ONCE_MAX = 64;
/** The timeout is long enough for an election. */
const SEND_TIMEOUT_MS = 30_000;

type Batch = readonly ArchivedMessage[];

export async function* batchesOf<Item extends ArchivedMessage>(
  messages: AsyncIterable<Item>,
): AsyncGenerator<readonly Item[]> {
  let [batch, sizeBytes] = [[] as Item[], 0];
  for await (const each of messages) {
    // A view would keep its whole object in memory.
    batch.push({ ...each, message: { ...each.message, body: Uint8Array.from(each.message.body) } });
    sizeBytes += each.message.body.length;
    if (batch.length < BATCH.countMax && sizeBytes < BATCH.sizeBytesMax) continue;
    yield batch;
    [batch, sizeBytes] = [[], 0];
  }
  if (batch.length > 0) yield batch;
}

export class ReplaySender {
  readonly #invocation: Invocation;
  readonly #replay: Replay;
  readonly #isDryRun: boolean;
  #mayPutBack = true;
  #mayAskKept = true;

  constructor(invocation: Invocation, replay: Replay, isDryRun: boolean) {
    this.#invocation = invocation;
    this.#replay = replay;
    this.#isDryRun = isDryRun;
  }

  /**
   * Leaves out what the destination still has, if it is the messages' own topic.
   * @param mayBeStored an interrupted run may have sent the batch
   * @returns how many were sent
   */
  async send(batch: Batch, mayBeStored: boolean): Promise<number> {
    const { into, topic } = this.#replay;
    const left = new Set(into === topic ? await this.#goneAmong(batch) : batch);
    const goneCount = left.size;
    if (this.#isDryRun && into !== topic) return goneCount;
    try {
      if (this.#mayPutBack) return await this.putBack(left, mayBeStored);
    } catch (error) {
      if (!needsOperator(error)) throw error;
      this.#mayPutBack = false;
      this.#invocation.note(`sending as a producer, so the topic's rules apply: ${error.message}`);
    }
    if (!this.#isDryRun) await this.#sendAll([...left]);
    return goneCount;
  }

  /**
   * @param left the messages that the brokers accept are removed from it
   * @returns how many were sent, without those of which their own topic had a copy
   */
  async putBack(left: Set<ArchivedMessage>, mayBeStored: boolean): Promise<number> {
    const { into, topic } = this.#replay;
    const isOwnTopic = into === topic;
    const how = {
      kind: 'putBack',
      topic: into,
      isOwnTopic,
      mayBeStored: mayBeStored || isOwnTopic,
      replacesPurged: isOwnTopic,
      passedBy: [],
      isDryRun: this.#isDryRun,
    } as const;
    let sentCount = 0;
    for (const [key, lane] of await this.#lanesOf([...left])) {
      const options = await this.#through(key);
      const all = withoutRepeats(lane.map((each) => recordOf(each, this.#replay))).map((record) =>
        encodeMessageRecord(record),
      );
      while (all.length > 0) {
        const records = all.splice(0, fittingCountOf(all));
        const {
          known,
          repeats = [],
          conflicts = [],
        } = await this.#invocation.client().askReplay({ ...how, records }, options);
        sentCount +=
          records.length - (isOwnTopic ? known.length : 0) - repeats.length - conflicts.length;
        for (const record of records.filter((_, at) => conflicts.includes(at))) {
          const key = JSON.stringify(onceKeyOf(decodeMessageRecord(record)));
          this.#invocation.note(
            `left out: ${into} has a message with other contents under the key ${key}`,
          );
        }
        for (const each of lane.splice(0, records.length)) left.delete(each);
      }
      for (const each of lane) left.delete(each);
    }
    return sentCount;
  }

  /**
   * A message goes through the broker group that had it, and ordered ones all through the same one. So do all messages
   * of a fixed topic, because its queues may have moved.
   */
  async #lanesOf(batch: Batch): Promise<ReadonlyMap<string, ArchivedMessage[]>> {
    const lanes = lanesOf(batch, (each) => (orderKeyOf(each) === undefined ? originOf(each) : ''));
    if (lanes.size <= 1) return lanes;
    try {
      const options = { signal: this.#invocation.signal, onSilentGroup: () => {} };
      const { isFixed } = await this.#invocation.client().topicDescribe(this.#replay.into, options);
      return isFixed === true ? lanesOf(batch, () => '') : lanes;
    } catch (error) {
      // A user who may not describe the topic is not an operator, so the next request reports the refusal.
      if (error instanceof BrokerError && ['topicNotFound', 'forbidden'].includes(error.code))
        return lanes;
      throw error;
    }
  }

  async #goneAmong(batch: Batch): Promise<Batch> {
    const { topic } = this.#replay;
    const kept = new Set<ArchivedMessage | undefined>();
    try {
      for (const [origin, lane] of lanesOf(this.#mayAskKept ? batch : [], originOf)) {
        const options = await this.#through(origin);
        while (lane.length > 0) {
          const some = lane.splice(0, LIMITS.messagesMax);
          const places = some.map(({ message }) => placeOf(message, topic));
          const request = { kind: 'messagesKept', topic, origin, places } as const;
          const answer = await this.#invocation.client().askReplay(request, options);
          for (const at of answer.kept) kept.add(some[at]);
        }
      }
    } catch (error) {
      if (!needsOperator(error)) throw error;
      this.#mayAskKept = false;
      this.#invocation.note(`also sending what ${topic} still has: ${error.message}`);
    }
    return batch.filter((each) => !kept.has(each));
  }

  /** The messages of one message group, lite topic or queue go one after the other. */
  async #sendAll(batch: Batch): Promise<void> {
    const lanes = lanesOf(batch, (each) => orderKeyOf(each) ?? String(each.message.queueId));
    await mapBounded([...lanes.values()], SENDS_AT_ONCE_MAX, async (lane) => {
      for (const each of lane) {
        const message = withOnceKey(outgoingOf(each, this.#replay), onceKeyOf(each.message));
        const isPlaced = orderKeyOf(each) !== undefined || (message.priority ?? 0) > 0;
        await this.#invocation.client().send([message], {
          ...(await this.#through(originOf(each))),
          clientId: this.#replay.runId,
          queueId: isPlaced ? undefined : each.message.queueId,
        });
      }
    });
  }

  async #through(key: string) {
    const via = await holderFor(this.#invocation, this.#replay.into, key);
    const timeout = !this.#isDryRun && { timeoutMs: SEND_TIMEOUT_MS };
    return { signal: this.#invocation.signal, ...timeout, ...(via !== null && { via }) };
  }
}

function withOnceKey(message: OutgoingMessage, key: string | null): OutgoingMessage {
  if (key === null) return message;
  return { ...message, userProperties: { ...message.userProperties, [ONCE_PROPERTY.key]: key } };
}

function needsOperator(error: unknown): error is BrokerError {
  return error instanceof BrokerError && hasReason(error, 'superUserNeeded');
}

function originOf({ stream }: ArchivedMessage): string {
  return groupOfStream(stream);
}

function orderKeyOf({ message }: ArchivedMessage): string | undefined {
  const { liteTopic, messageGroup } = contentsOf(message);
  return messageGroup ?? liteTopic;
}

function placeOf(message: StoredMessage, topic: string) {
  const { physicalOffset, queueId, queueOffset, storeTimestampMs } = message;
  return {
    isLite: message.topic !== topic,
    queueId,
    queueOffset,
    physicalOffset,
    storeTimestampMs,
  };
}

/** A message and its purged copy give the same record. */
function withoutRepeats(records: readonly StoredMessage[]): readonly StoredMessage[] {
  const nameOf = (record: StoredMessage) =>
    `${record.properties.get(MESSAGE_PROPERTY.sender)} ${addresseeOf(record)} ${messageIdOf(record)}`;
  return [...lanesOf(records, nameOf).values()].flatMap((equal) => equal.slice(0, 1));
}

function lanesOf<Item>(items: readonly Item[], keyOf: (item: Item) => string) {
  const lanes = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (lanes.get(key)?.push(item) === undefined) lanes.set(key, [item]);
  }
  return lanes;
}

function fittingCountOf(records: readonly Uint8Array[]): number {
  let sizeBytes = 0;
  const end = records.findIndex(({ length }, at) => {
    sizeBytes += length;
    return at === LIMITS.messagesMax || (at > 0 && sizeBytes > LIMITS.sizeBytesMax);
  });
  return end < 0 ? records.length : end;
}
