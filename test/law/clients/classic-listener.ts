/** What all classic consumers share: the heartbeat, and a listener that sends on what it has received. */

import {
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
} from '../../../src/protocol/message/message-properties.ts';
import type { Send } from '../model/facts.ts';
import type { Delivery } from '../model/ledger.ts';
import { groupOfStoreHost } from '../world/names.ts';
import { consume, type Member, receive } from './application.ts';
import type { ShownRecord } from './classic-message.ts';
import { type ClassicMessage, isRetry, receivedMessage } from './classic-message.ts';
import { ClassicProducer } from './classic-producer.ts';
import { ClassicWire } from './classic-wire.ts';
import { DELAY_LEVELS_MS } from './delay-levels.ts';

/** Messages with a smaller amount are sent on, each by one group. */
const FORWARDED_BELOW = 16;
const LAPS_MAX = 5;
const SETTINGS = {
  first: 'CONSUME_FROM_FIRST_OFFSET',
  last: 'CONSUME_FROM_LAST_OFFSET',
  time: 'CONSUME_FROM_TIMESTAMP',
};
export const SUBSCRIPTION_VERSION = 1;

export interface Received {
  /** The broker name of the queue from which the message came. */
  readonly brokerName: string;
  readonly record: ShownRecord;
  readonly message: ClassicMessage;
  readonly delivery: Delivery;
}

export class ClassicListener {
  readonly member: Member;
  readonly wire: ClassicWire;
  readonly producer: ClassicProducer;
  /** With the retry topic, where the group has one. */
  readonly topics: readonly string[];

  constructor(member: Member, consumeType: string) {
    const { filter, program, reader } = member;
    this.member = member;
    this.wire = new ClassicWire(program);
    this.producer = new ClassicProducer(this.wire, 'forwarders');
    const hasRetries = !reader.isBroadcasting && consumeType !== 'CONSUME_ACTIVELY';
    this.topics = [...reader.topics, ...(hasRetries ? [`%RETRY%${reader.group}`] : [])];
    // The client asks for its routes before its first heartbeat.
    for (const topic of this.topics) this.wire.routes.brokerNames(topic);
    this.wire.consumerData.push({
      groupName: reader.group,
      consumeType,
      consumeFromWhere: SETTINGS[reader.start ?? 'first'],
      messageModel: reader.isBroadcasting ? 'BROADCASTING' : 'CLUSTERING',
      subscriptionDataSet: this.topics.map((topic) => ({
        topic,
        subVersion: SUBSCRIPTION_VERSION,
        subString: isRetry({ topic }) ? '*' : filter.expression,
        expressionType: isRetry({ topic }) ? 'TAG' : filter.type,
      })),
    });
  }

  receive(
    records: readonly ShownRecord[],
    brokerName: string,
    askedMs: number,
  ): readonly Received[] {
    return records.flatMap((record) => {
      const { bornTimestampMs: bornMs, queueId, queueOffset } = record;
      const message = receivedMessage(record);
      if (this.member.isNarrow && !this.member.filter.accepts(message.contents)) return [];
      const stamp = { topic: message.topic, token: message.contents.token, bornMs };
      const brokerGroup = groupOfStoreHost(record.storeHost);
      const place = isRetry(record) ? null : { brokerGroup, queueId, queueOffset };
      const delivery = receive(this.member, stamp, place, askedMs);
      return delivery === null ? [] : { brokerName, record, message, delivery };
    });
  }

  async consume({ message, delivery }: Received, mayFail = true): Promise<boolean> {
    if (!(await consume(this.member, delivery, mayFail))) return false;
    const { world } = this.member.program;
    const { send } = delivery;
    if (world.has('forwarding') && !world.isCalm && send.amount < FORWARDED_BELOW) {
      await this.#forward(message, send);
    }
    return true;
  }

  /** To its own topic a second later, lap after lap; or to the other topic as it is. */
  async #forward(message: ClassicMessage, send: Send): Promise<void> {
    const { world } = this.member.program;
    const laps = world.ledger.sends.filter(({ token }) => token === send.token);
    if (laps.at(-1) !== send || laps.length > LAPS_MAX) return;
    if ((FORWARDERS.get(laps[0]!) ?? this.member.reader.name) !== this.member.reader.name) return;
    FORWARDERS.set(laps[0]!, this.member.reader.name);
    const isLap = send.amount % 2 === 0 || world.topics.length === 1;
    if (isLap) message.properties.set('DELAY', '1');
    else message.topic = world.topics.find((topic) => topic !== send.topic)!;
    // A delay level stays with the message, and applies again.
    const delayMs = DELAY_LEVELS_MS[Number(message.properties.get('DELAY')) - 1];
    const isDelayed = delayMs !== undefined;
    const { answer, sends } = await this.producer.send([message], isDelayed ? { delayMs } : {});
    // It keeps its delivery time on every lap, and another leader's clock may not have reached that. A held message has no offset yet.
    if (laps.some(({ dueMs }) => dueMs !== null)) sends[0]!.receipt = null;
    // A priority goes with neither a delay nor a fixed topic, and a message group not with a delay.
    const hasPriority = message.properties.has(MESSAGE_PROPERTY.priority);
    sends[0]!.mayBeRefused =
      isDelayed && (hasPriority || message.properties.has(MESSAGE_GROUP_PROPERTY));
    if (hasPriority) world.onlooker.sentForSpread(sends[0]!);
    world.ledger.tell(sends[0]!, `it is ${send.name}, sent on as it was received`);
    if (answer !== null) world.saw('forwarding');
  }
}

/** By the first send of a body: the reader that sends it on. */
const FORWARDERS = new WeakMap<Send, string>();
