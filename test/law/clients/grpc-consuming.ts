/** The simple, push and lite push consumers of a RocketMQ 5 client, and one that pulls at offsets of its own. */

import type { NodeId } from '../../../src/base/units.ts';
import { CODE } from '../../../src/broker/front/grpc/status-codes.ts';
import { CLIENT_TYPE, FILTER_TYPE, LITE_ACTION } from '../../../src/protocol/grpc-v2/enums.ts';
import type { MessageQueue, Status, WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import type { Delivery } from '../model/ledger.ts';
import { groupOfNode, groupOfStoreHost } from '../world/names.ts';
import { patience } from '../world/patience.ts';
import { consume, type Member, notePoll, receive } from './application.ts';
import { stampOf } from './grpc-producer.ts';
import { GrpcWire, nodesOf, OK, resource } from './grpc-wire.ts';

/** A program that pulls takes each entry of the route for a queue of its own, and so reads one queue several times. */
export const EACH_ENTRY = 'a position for each entry';

export const LITE_TOPICS = ['session-1', 'session-2'];
const CLIENT_TYPES = { push: 2, simple: 3, pull: 4, lite: CLIENT_TYPE.litePushConsumer };
const SYNC_MS = 30_000;

type Style = 'simple' | 'push' | 'lite';

interface Poll {
  readonly topic: string;
  readonly style: Style;
  readonly attemptId: string;
  readonly nodeId: NodeId;
}

interface GroupQueue {
  /** null: the queue is fixed. */
  readonly brokerGroup: string | null;
  readonly id: number;
  /** The broker name of its entry in the route. Left out: the program names none. */
  readonly entry?: string;
}

interface Element {
  readonly status: Status | null;
  readonly message: WireMessage | null;
  readonly nextOffset?: number;
}

function openWire({ program, reader }: Member, style: keyof typeof CLIENT_TYPES): GrpcWire {
  const subscription = { group: resource(reader.group) };
  return new GrpcWire(program, { clientType: CLIENT_TYPES[style], subscription }, reader.topics);
}

function pollMsOf({ program }: Member): number {
  const { callMs, pollSeconds } = program.world.grpc;
  return pollSeconds * 1_000 + callMs;
}

function pollOf({ filter, program, reader }: Member, topic: string, id = 0, entry?: string) {
  const { batchSize, pollSeconds } = program.world.grpc;
  const type = filter.type === 'TAG' ? FILTER_TYPE.tag : FILTER_TYPE.sql;
  return {
    group: resource(reader.group),
    messageQueue: { topic: resource(topic), id, ...(entry && { broker: { name: entry } }) },
    filterExpression: { type, expression: filter.expression },
    batchSize,
    longPollingTimeout: { seconds: pollSeconds },
  };
}

/** @returns null: the poll failed */
function received(
  member: Member,
  topic: string,
  elements: readonly Element[] | null,
  askedMs: number,
  mayBeUntyped = false,
) {
  const code = elements?.[0]?.status?.code;
  if (elements === null || (code !== OK && code !== CODE.messageNotFound)) return null;
  // Until it knows whether the client is a lite consumer, a node answers that there is nothing, and records no subscription.
  if (!mayBeUntyped || elements.some(({ message }) => message !== null))
    notePoll(member, topic, askedMs);
  return elements.flatMap(({ message }) => {
    if (message === null) return [];
    const system = message.systemProperties!;
    const brokerGroup = groupOfStoreHost(system.storeHost);
    const place = { brokerGroup, queueId: system.queueId, queueOffset: system.queueOffset ?? 0 };
    const delivery = receive(member, stampOf(message), place, askedMs);
    if (delivery === null) return [];
    const { liteTopic } = system;
    if (member.reader.isLite && !liteTopicsOf(member).includes(liteTopic ?? '')) {
      const what = `${member.program.host} got ${delivery.send.name} of ${liteTopic}`;
      member.program.world.ledger.violate('unwanted', what, delivery.send, member.reader);
    }
    return { delivery, system };
  });
}

/** Until the calm, the members of a group subscribe to different ones. */
function liteTopicsOf({ program }: Member): readonly string[] {
  const at = Number(program.host.split('.').at(-1)) % LITE_TOPICS.length;
  return program.world.isCalm ? LITE_TOPICS : [LITE_TOPICS[at]!];
}

export function startReceiving(member: Member, style: Style): void {
  const { program, reader } = member;
  const wire = openWire(member, style);
  /** The nodes that have once answered the settings. Official clients wait for that, but not again after a node's restart. */
  const settled = new Set<NodeId>();
  wire.onCommand = ({ status }, from) => {
    if (status.code === OK) settled.add(from);
  };
  for (const topic of reader.topics) {
    const group = resource(reader.group);
    if (style === 'lite') {
      const names = { group, topic: resource(topic) };
      const request = () => ({
        ...names,
        action: LITE_ACTION.completeAdd,
        liteTopicSet: liteTopicsOf(member),
      });
      program.every(SYNC_MS, () =>
        wire.call('syncLiteSubscription', request(), wire.next(topic, 'read')),
      );
    }
    const attemptCounts = new Map<string, number>();
    const poll = async (lane: string, nodeId: NodeId) => {
      const count = attemptCounts.get(lane) ?? 0;
      const attemptId = `${program.clientId} ${topic}${lane} ${count}`;
      if (style === 'lite' && !settled.has(nodeId)) {
        await wire.call('heartbeat', {}, nodeId);
        return program.sleep(program.world.grpc.pauseMs);
      }
      // After any error a push consumer asks again under the same id.
      const isAnswered = await receiveOnce(member, wire, { topic, style, attemptId, nodeId });
      if (isAnswered || program.abandoned.has(attemptId)) attemptCounts.set(lane, count + 1);
      if (!isAnswered) await program.sleep(program.world.grpc.pauseMs);
    };
    if (style === 'simple') {
      program.every(1, () => poll('', wire.next(topic, 'read')));
      continue;
    }
    // A push consumer polls each node of its assignments. One poll in each broker group gives the same with fewer events.
    let assigned: readonly MessageQueue[] = [];
    const brokerGroups = async () => {
      type Answer = { assignments: { messageQueue: MessageQueue }[] };
      const answer = await wire.ask<Answer>('queryAssignment', topic, { group });
      assigned = answer?.assignments.map(({ messageQueue }) => messageQueue) ?? assigned;
      return [...new Set(nodesOf(assigned).map(groupOfNode))];
    };
    program.forEach(brokerGroups, (name) => poll(` ${name}`, wire.among(nodesIn(name, assigned))));
  }
}

/** @returns false: the poll failed */
async function receiveOnce(
  member: Member,
  wire: GrpcWire,
  { attemptId, nodeId, style, topic }: Poll,
): Promise<boolean> {
  const { program, reader } = member;
  const invisibleDuration = { seconds: program.world.grpc.invisibleSeconds };
  const own = style === 'simple' ? { invisibleDuration } : { autoRenew: true, attemptId };
  const [request, askedMs] = [{ ...pollOf(member, topic), ...own }, program.nowMs];
  const elements = await wire.stream<Element>('receiveMessage', request, pollMsOf(member), nodeId);
  const mayBeUntyped = wire.hasRefusedSettings(nodeId, askedMs);
  const messages = received(member, topic, elements, askedMs, mayBeUntyped);
  for (const { delivery, system } of messages ?? []) {
    const { deliveryAttempt, messageId, receiptHandle } = system;
    const isLast = (deliveryAttempt ?? 1) >= member.maxAttempts;
    const named = {
      group: resource(reader.group),
      topic: resource(topic),
      messageId,
      receiptHandle,
    };
    program.world.spawn(() =>
      settle(member, wire, delivery, { named, nodeId }, style === 'simple' ? null : isLast),
    );
  }
  return messages !== null;
}

/** @param isLast null: a simple consumer, which says nothing of a failure and repeats no request */
async function settle(
  member: Member,
  wire: GrpcWire,
  delivery: Delivery,
  {
    named,
    nodeId,
  }: { readonly named: { readonly receiptHandle: string | null }; readonly nodeId: NodeId },
  isLast: boolean | null,
) {
  const { ledger } = member.program.world;
  // Official clients answer at the node that delivered. Behind a load balancer that is any node, if the handle names its group.
  const next = () =>
    named.receiptHandle?.includes('.') ? wire.next(delivery.send.topic, 'read') : nodeId;
  const isConsumed = await consume(member, delivery);
  if (!isConsumed && isLast === null) return;
  const failure = isLast ? 'forwardMessageToDeadLetterQueue' : 'changeInvisibleDuration';
  const method = isConsumed ? 'ackMessage' : failure;
  const request = { ...named, entries: [named], invisibleDuration: { seconds: 1 } };
  const goOn = patience(member.program.world.timeline);
  if (!isConsumed && isLast) member.program.givingUp.add(delivery);
  for (;;) {
    const askedMs = ledger.nowMs();
    const code = (await wire.call(method, request, next()))?.status.code;
    if (code !== OK) ledger.tell(delivery.send, `${member.reader.name} asks ${method}: ${code}`);
    if (code === OK && isConsumed) ledger.acknowledged(delivery, askedMs);
    if (code === OK || code === CODE.invalidReceiptHandle || isLast === null) break;
    goOn(`${method} of ${member.reader.name} still gets ${code ?? 'no answer'}`);
    await member.program.sleep(member.program.world.grpc.pauseMs);
  }
  member.program.givingUp.delete(delivery);
}

/** It reads all queues, and saves its offset after each batch. */
export function startGrpcPulling(member: Member): void {
  const { program, reader } = member;
  const wire = openWire(member, 'pull');
  const known = new Set<string>();
  program.every(program.periodMs(program.world.grpc.callMs), async () => {
    for (const topic of reader.topics) {
      for (const queue of queuesOf(wire, topic)) {
        const key = `${topic} ${keyOf(queue)}`;
        if (known.has(key)) continue;
        known.add(key);
        program.world.spawn(async () => {
          await pullQueue(member, wire, topic, queue);
          known.delete(key);
        });
      }
    }
  });
}

/** No route says that a topic is fixed. Once the operator has said so, the application reads each queue id once. */
function queuesOf(wire: GrpcWire, topic: string): readonly GroupQueue[] {
  const { nowMs, world } = wire.program;
  const isFixed = world.ledger.fixingOf(topic, nowMs, nowMs) !== undefined;
  return wire.route(topic, 'read').map((each) => ({
    brokerGroup: isFixed ? null : groupOfNode(nodesOf([each])[0]!),
    id: each.id,
    ...(world.has(EACH_ENTRY) && { entry: each.broker?.name ?? '' }),
  }));
}

function keyOf({ brokerGroup, entry = '', id }: GroupQueue): string {
  return `${brokerGroup} ${id} ${entry}`;
}

function nodesIn(brokerGroup: string, queues: readonly MessageQueue[]): readonly NodeId[] {
  return nodesOf(queues).filter((nodeId) => groupOfNode(nodeId) === brokerGroup);
}

/** @returns when the topic has no such queue any more */
async function pullQueue(
  member: Member,
  wire: GrpcWire,
  topic: string,
  queue: GroupQueue,
): Promise<void> {
  const { brokerGroup, entry, id } = queue;
  const { program } = member;
  let nodeIds: readonly NodeId[] = [];
  const next = () => {
    const route = wire.route(topic, 'read');
    const listed = brokerGroup === null ? nodesOf(route) : nodesIn(brokerGroup, route);
    if (listed.length > 0) nodeIds = listed;
    return wire.among(nodeIds);
  };
  const isWanted = () => queuesOf(wire, topic).some((each) => keyOf(each) === keyOf(queue));
  const poll = pollOf(member, topic, id, entry);
  let offset: number | null = null;
  const advance = (fromMs: number, fromOffset: number, toOffset: number) => {
    const where = { reader: member.reader, topic, queueId: id };
    program.world.ledger.advanced({ ...where, fromMs, fromOffset, toOffset });
  };
  const pull = async () => {
    if (offset === null) {
      const fromMs = program.nowMs;
      const saved = await wire.call<{ offset: number }>('getOffset', poll, next());
      if (saved?.status.code === OK) offset = saved.offset;
      else if (saved?.status.code === CODE.offsetNotFound) offset = 0;
      else return program.sleep(program.periodMs(program.world.grpc.callMs));
      advance(fromMs, 0, offset);
    }
    const askedMs = program.nowMs;
    const elements = await wire.stream<Element>(
      'pullMessage',
      { ...poll, offset },
      pollMsOf(member),
      next(),
    );
    const messages = received(member, topic, elements, askedMs);
    if (messages === null && elements?.[0]?.status?.code !== CODE.illegalOffset)
      return program.sleep(program.periodMs(program.world.grpc.callMs));
    const nextOffset = elements?.at(-1)?.nextOffset ?? offset;
    advance(askedMs, offset, nextOffset);
    for (const { delivery } of messages ?? []) await consume(member, delivery, false);
    offset = nextOffset;
    if (isWanted()) await wire.call('updateOffset', { ...poll, offset }, next());
    if (messages === null && !program.world.isSmall)
      await program.sleep(program.world.grpc.pauseMs);
  };
  for (; isWanted(); await program.sleep(1)) await pull();
}
