/** The simple, push and lite push consumers of a RocketMQ 5 client, and one that pulls at offsets of its own. */
import { CODE } from '../../../src/broker/front/grpc/status-codes.ts';
import { CLIENT_TYPE, FILTER_TYPE, LITE_ACTION } from '../../../src/protocol/grpc-v2/enums.ts';
import type { Status, WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import type { Delivery } from '../model/ledger.ts';
import { consume, type Member, notePoll, receive } from './application.ts';
import { stampOf } from './grpc-producer.ts';
import { CALL_MS, GrpcWire, OK, resource } from './grpc-wire.ts';

export const LITE_TOPICS = ['session-1', 'session-2'];
const CLIENT_TYPES = { push: 2, simple: 3, pull: 4, lite: CLIENT_TYPE.litePushConsumer };
const POLL_SECONDS = 15;
const POLL_MS = POLL_SECONDS * 1_000 + CALL_MS;
const PAUSE_MS = 1_000;
const SYNC_MS = 30_000;

interface Element {
  readonly status: Status | null;
  readonly message: WireMessage | null;
  readonly nextOffset?: number;
}

function openWire({ program, reader }: Member, style: keyof typeof CLIENT_TYPES): GrpcWire {
  const subscription = { group: resource(reader.group) };
  return new GrpcWire(program, { clientType: CLIENT_TYPES[style], subscription });
}

function pollOf({ filter, reader }: Member, topic: string, id = 0) {
  const type = filter.type === 'TAG' ? FILTER_TYPE.tag : FILTER_TYPE.sql;
  return {
    group: resource(reader.group),
    messageQueue: { topic: resource(topic), id },
    filterExpression: { type, expression: filter.expression },
    batchSize: 8,
    longPollingTimeout: { seconds: POLL_SECONDS },
  };
}

/** @returns null: the poll failed */
function received(
  member: Member,
  topic: string,
  elements: readonly Element[] | null,
  askedMs: number,
) {
  const code = elements?.[0]?.status?.code;
  if (elements === null || (code !== OK && code !== CODE.messageNotFound)) return null;
  notePoll(member, topic, askedMs);
  return elements.flatMap(({ message }) => {
    if (message === null) return [];
    const system = message.systemProperties!;
    const place = { queueId: system.queueId, queueOffset: system.queueOffset ?? 0 };
    const delivery = receive(member, stampOf(message), place, askedMs);
    return delivery === null ? [] : { delivery, system };
  });
}

export function startReceiving(member: Member, style: 'simple' | 'push' | 'lite'): void {
  const { program, reader } = member;
  const wire = openWire(member, style);
  for (const topic of reader.topics) {
    const names = { group: resource(reader.group), topic: resource(topic) };
    if (style === 'lite') {
      const request = { ...names, action: LITE_ACTION.completeAdd, liteTopicSet: LITE_TOPICS };
      program.every(SYNC_MS, () => wire.call('syncLiteSubscription', request));
    }
    let attemptCount = 0;
    program.every(1, async () => {
      const own =
        style === 'simple'
          ? { invisibleDuration: { seconds: 10 } }
          : { autoRenew: true, attemptId: `${program.clientId} ${topic} ${attemptCount}` };
      const askedMs = program.nowMs;
      const elements = await wire.stream<Element>(
        'receiveMessage',
        { ...pollOf(member, topic), ...own },
        POLL_MS,
      );
      const messages = received(member, topic, elements, askedMs);
      // After any error a push consumer asks again under the same id.
      if (messages === null) return program.sleep(PAUSE_MS);
      attemptCount++;
      for (const { delivery, system } of messages) {
        const { deliveryAttempt, messageId, receiptHandle } = system;
        const isLast = (deliveryAttempt ?? 1) >= member.maxAttempts;
        const named = { ...names, messageId, receiptHandle };
        program.world.spawn(() =>
          settle(member, wire, delivery, named, style === 'simple' ? null : isLast),
        );
      }
    });
  }
}

/** @param isLast null: a simple consumer, which says nothing of a failure and repeats no request */
async function settle(
  member: Member,
  wire: GrpcWire,
  delivery: Delivery,
  named: object,
  isLast: boolean | null,
) {
  const { ledger } = member.program.world;
  const isConsumed = await consume(member, delivery);
  if (!isConsumed && isLast === null) return;
  const failure = isLast ? 'forwardMessageToDeadLetterQueue' : 'changeInvisibleDuration';
  const method = isConsumed ? 'ackMessage' : failure;
  const request = { ...named, entries: [named], invisibleDuration: { seconds: 1 } };
  for (;;) {
    const code = (await wire.call(method, request))?.status.code;
    if (code !== OK) ledger.tell(delivery.send, `${member.reader.name} asks ${method}: ${code}`);
    if (code === OK && isConsumed) ledger.acknowledged(delivery);
    if (code === OK || code === CODE.invalidReceiptHandle || isLast === null) return;
    await member.program.sleep(PAUSE_MS);
  }
}

/** It reads all queues, and saves its offset after each batch. */
export function startGrpcPulling(member: Member): void {
  const { program, reader } = member;
  const wire = openWire(member, 'pull');
  const queueCounts = new Map<string, number>();
  program.every(SYNC_MS, async () => {
    for (const topic of reader.topics) {
      const queueCount = program.world.brokers.options.log.state.topic(topic)?.queueCount ?? 0;
      for (let id = queueCounts.get(topic) ?? 0; id < queueCount; id++) {
        queueCounts.set(topic, id + 1);
        pullQueue(member, wire, topic, id);
      }
    }
  });
}

function pullQueue(member: Member, wire: GrpcWire, topic: string, id: number): void {
  const { program } = member;
  const poll = pollOf(member, topic, id);
  let offset: number | null = null;
  program.every(1, async () => {
    if (offset === null) {
      const saved = await wire.call<{ offset: number }>('getOffset', poll);
      if (saved?.status.code === OK) offset = saved.offset;
      else if (saved?.status.code === CODE.offsetNotFound) offset = 0;
      else return program.sleep(CALL_MS);
    }
    const askedMs = program.nowMs;
    const elements = await wire.stream<Element>('pullMessage', { ...poll, offset }, POLL_MS);
    const messages = received(member, topic, elements, askedMs);
    if (messages === null && elements?.[0]?.status?.code !== CODE.illegalOffset)
      return program.sleep(CALL_MS);
    for (const { delivery } of messages ?? []) await consume(member, delivery, false);
    offset = elements?.at(-1)?.nextOffset ?? offset;
    await wire.call('updateOffset', { ...poll, offset });
    if (messages === null) await program.sleep(PAUSE_MS);
  });
}
