/**
 * POP consumption, served by the same receive requests as RocketMQ 5 clients use.
 *
 * A client identifies a delivery by a text of eight fields, and rebuilds that text itself after changing the invisible time.
 * RocketMQ's "revive queue" field holds the leader's mark of the delivery here (receipt-handle.ts). Together with the
 * message's position it identifies the delivery on any node and under any leader. With several broker groups the field also
 * holds the number of the one that delivered, and the text has that group's local offset.
 */

import { QueueOffset } from '../../../../base/units.ts';
import { compressionOf } from '../../../../protocol/compression/compressed-body.ts';
import { encodeMessageRecord } from '../../../../protocol/message/message-record.ts';
import { numberedHandle, readNumberedHandle } from '../../../../protocol/message/named-handle.ts';
import { storedMessageOf } from '../../../../protocol/message-contents.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { type ExtValues, readExt } from '../../../../protocol/remoting/ext-fields.ts';
import {
  ACK,
  CHANGE_INVISIBLE,
  NOTIFICATION,
  POP,
} from '../../../../protocol/remoting/requests.ts';
import { U32_MAX } from '../../../../protocol/wire/protobuf-bytes.ts';
import {
  ask,
  BrokerError,
  type DeliveredMessage,
  type ReceiveRequest,
} from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { attemptOf, decodeReceiptHandle, handleOfAttempt } from '../../../common/receipt-handle.ts';
import { checkNameSizes } from '../../../common/request-bounds.ts';
import { reportOnClose } from '../../poller-connections.ts';
import { type Answer, OK, Refusal } from '../answer.ts';
import { filterOf } from '../clients/heartbeat-body.ts';
import { asDelivered } from '../delivered-properties.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { numberIn, objects, parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { becomesDeadLetter } from '../readable-records.ts';

/** The message is in the topic itself, not in a retry topic. */
const IS_NO_RETRY = 0;
const PROPERTY = 'POP_CK';
const BYTE_BITS = 8;
/** The "revive queue" field holds the broker group's number as a multiple of this unit. */
const GROUP_UNIT = 2 ** 20;

interface Popped {
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
  readonly queueOffset: number;
  /** The mark of the delivery, combined with the broker group's number. */
  readonly attempt: number;
}

export const popMessages: Handler = async ({ fields }, peer, environment) => {
  const header = readExt(POP, fields);
  const { attemptId, countMax: batchSize, group, invisibleMs, topic } = header;
  if (batchSize > CONSUME_LIMITS.usualBatchSize) {
    throw new Refusal(
      CODE.invalidParameter,
      `The request is for ${batchSize} messages; the limit is ${CONSUME_LIMITS.usualBatchSize}.`,
    );
  }
  const waitMs = Math.max(0, Math.min(header.waitMs, LIMITS.pullWaitMsMax));
  const request: ReceiveRequest = {
    kind: 'receive',
    group,
    topic,
    batchSize,
    invisibleMs,
    autoRenew: false,
    waitMs,
    filter: filterOf(header.expression, header.expressionType),
    attemptId,
    isClassic: true,
    clientId: peer.heartbeat?.clientId ?? peer.address,
    ...(header.isInOrder && { isInQueueOrder: true }),
  };
  watchConnection(peer, environment, request.clientId, '');
  const context = within(environment, peer, waitMs + LIMITS.pullSlackMs);
  const polling = { ...context, signal: peer.polling };
  const { messages } = await ask(environment.gateway, request, polling);
  const [first] = messages;
  if (first === undefined) return { code: CODE.popNotFound };
  watchConnection(peer, environment, request.clientId, first.handle);
  // The leader has expanded all other formats, unless the body is too large. Then it comes alone.
  if (first.bodyEncoding !== 'gzip' || compressionOf(first.body) === 'zlib')
    return answerOf(messages, invisibleMs, environment);
  if (!becomesDeadLetter(group, topic, environment))
    return answerOf([{ ...first, bodyEncoding: 'identity' }], invisibleMs, environment);
  const { handle, messageId } = first;
  const letter = { kind: 'deadLetter', group, topic, handle, messageId, isTooLarge: true } as const;
  await ask(environment.gateway, letter, context);
  return { code: CODE.popNotFound };
};

/**
 * Reports the close of the connection to the leader. If the report is lost, the leader learns of the death from the
 * client's silence.
 */
function watchConnection(
  { principal, signal }: Peer,
  { clock, nodeGateway }: Environment,
  clientId: string,
  handle: string,
): void {
  const userName = principal?.kind === 'user' ? principal.name : undefined;
  const lost = { kind: 'connectionLost', clientId, handle, isGone: true, userName } as const;
  reportOnClose(signal, lost, (request) => {
    const deadlineAtMonotonicMs = clock.monotonicMs() + LIMITS.callMs;
    const context = { deadlineAtMonotonicMs, signal: new AbortController().signal };
    // Any other error is a bug, and ends the process.
    void ask(nodeGateway, request, context).catch((error) => {
      if (!(error instanceof BrokerError)) throw error;
    });
  });
}

function answerOf(
  messages: readonly DeliveredMessage[],
  invisibleTime: number,
  { brokerName, clock, clusterName }: Environment,
): Answer {
  const popTime = clock.wallMs();
  const named = messages.map((message) => {
    const { attempt, queueId, queueOffset, storeHost, storeTimestampMs } = message;
    const place = { queueId, queueOffset, storeTimestampMs };
    const stored = storedMessageOf({ ...message, isTraced: true }, null, place, storeHost);
    const { handle, groupNumber } = readNumberedHandle(message.handle);
    const { deliveryId = '', queueOffset: local = queueOffset } = decodeReceiptHandle(handle) ?? {};
    const delivery = (attemptOf(deliveryId) ?? attempt) + groupNumber * GROUP_UNIT;
    const name = [local, popTime, invisibleTime, delivery, IS_NO_RETRY, brokerName, queueId, local];
    const properties = new Map(stored.properties).set(PROPERTY, name.join(' '));
    return { ...stored, properties, reconsumeTimes: attempt - 1 };
  });
  const infos = queueInfosOf(messages);
  return {
    ...OK,
    fields: { popTime, invisibleTime, reviveQid: 0, restNum: 0, ...infos },
    body: asDelivered(Buffer.concat(named.map(encodeMessageRecord)), clusterName),
  };
}

/** The start offset and message offsets of each queue in the answer. Without them, clients build handles of their own. */
function queueInfosOf(messages: readonly DeliveredMessage[]) {
  const offsets = new Map<number, number[]>();
  for (const { queueId, queueOffset } of messages) {
    offsets.set(
      queueId,
      [...(offsets.get(queueId) ?? []), queueOffset].sort((a, b) => a - b),
    );
  }
  const info = (of: (sorted: readonly number[]) => string | number | undefined): string =>
    [...offsets].map(([queueId, sorted]) => `${IS_NO_RETRY} ${queueId} ${of(sorted)}`).join(';');
  return { startOffsetInfo: info(([first]) => first), msgOffsetInfo: info((all) => all.join(',')) };
}

export const acknowledge: Handler = async ({ fields }, peer, environment) => {
  const header = readExt(ACK, fields);
  return acknowledgeAll([poppedOf(header)], peer, environment);
};

/** Each row is a set of offsets in one queue. */
export const acknowledgeBatch: Handler = async ({ body }, peer, environment) => {
  const rows = objects(parsed(body)['acks'], CONSUME_LIMITS.handlesPerAckMax);
  const length = rows.reduce((sum, row) => sum + text(row, 'b').length, 0);
  if (length > LIMITS.ackBitmapsLengthMax) {
    throw new Refusal(
      CODE.invalidParameter,
      `The bitmaps have ${length} characters; the limit is ${LIMITS.ackBitmapsLengthMax}. Acknowledge fewer messages at a time.`,
    );
  }
  const popped = rows.flatMap((row) => {
    const [first, attempt] = [numberIn(row, 'so'), numberIn(row, 'rq')];
    const named = { group: text(row, 'c'), topic: text(row, 't'), queueId: numberIn(row, 'q') };
    checkNameSizes(named);
    const offsets = [...Buffer.from(text(row, 'b'), 'base64')].flatMap((byte, at) =>
      Array.from({ length: BYTE_BITS }, (_, bit) => bit)
        .filter((bit) => (byte & (1 << bit)) !== 0)
        .map((bit) => first + BYTE_BITS * at + bit),
    );
    return offsets.map((queueOffset) => ({ ...named, queueOffset, attempt }));
  });
  return acknowledgeAll(popped, peer, environment);
};

async function acknowledgeAll(
  popped: readonly Popped[],
  peer: Peer,
  environment: Environment,
): Promise<Answer> {
  const context = within(environment, peer, LIMITS.callMs);
  const byOwner = new Map<string, Popped[]>();
  for (const each of popped) {
    const owner = `${each.group} ${each.topic}`;
    const ofOwner = byOwner.get(owner) ?? [];
    byOwner.set(owner, ofOwner);
    ofOwner.push(each);
  }
  const answers = [...byOwner.values()].map(async (ofOwner) => {
    const [{ group, topic } = { group: '', topic: '' }] = ofOwner;
    const request = { kind: 'ack', group, topic, handles: ofOwner.map(handleOf) } as const;
    return (await ask(environment.gateway, request, context)).outcomes;
  });
  const outcomes = (await Promise.all(answers)).flat();
  if (outcomes.every((outcome) => outcome === 'ok')) return OK;
  throw new Refusal(
    CODE.noMessage,
    'The delivery has expired or was undone, so the message is delivered again.',
  );
}

export const changeInvisibleTime: Handler = async ({ fields }, peer, environment) => {
  const header = readExt(CHANGE_INVISIBLE, fields);
  const { invisibleMs: invisibleTime } = header;
  const popped = poppedOf(header);
  const { group, topic } = popped;
  const named = { kind: 'changeInvisible', group, topic, handle: handleOf(popped) } as const;
  const request = { ...named, invisibleMs: invisibleTime };
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  const popTime = environment.clock.wallMs();
  return { ...OK, fields: { popTime, invisibleTime, reviveQid: popped.attempt } };
};

/** Long poll that reports whether messages are available, without delivering them. */
export const awaitMessages: Handler = async ({ fields }, peer, environment) => {
  const { group, queueId, topic, waitMs } = readExt(NOTIFICATION, fields);
  const { clock, gateway } = environment;
  const untilMs = clock.monotonicMs() + Math.min(waitMs, LIMITS.pullWaitMsMax);
  for (;;) {
    const request = { kind: 'queueProgress', topic, group } as const;
    const { queues } = await ask(gateway, request, within(environment, peer, LIMITS.callMs));
    const asked = queues.filter((queue) => queueId < 0 || queue.queueId === queueId);
    const hasMsg = asked.some(({ hasMessage }) => hasMessage);
    const isOver = clock.monotonicMs() >= untilMs || peer.polling.aborted;
    if (hasMsg || isOver) return { ...OK, fields: { hasMsg, pollingFull: false } };
    await new Promise<void>((resolve) => clock.setTimer(LIMITS.notificationPauseMs, resolve));
  }
};

function poppedOf(header: ExtValues<typeof ACK>): Popped {
  const { group, name, queueId, queueOffset, topic } = header;
  const attempt = Number(name.split(' ')[3]);
  if (Number.isSafeInteger(attempt)) return { group, topic, queueId, queueOffset, attempt };
  throw new Refusal(
    CODE.invalidParameter,
    'The field "extraInfo" does not belong to a delivered message.',
  );
}

function handleOf({ attempt, queueOffset, ...queue }: Popped): string {
  checkNameSizes(queue);
  const { queueId } = queue;
  if (queueId < 0 || queueId > U32_MAX || queueOffset < 0 || !Number.isSafeInteger(queueOffset)) {
    throw new Refusal(
      CODE.invalidParameter,
      `No message can be in queue ${queueId} at offset ${queueOffset}.`,
    );
  }
  const place = { ...queue, queueOffset: QueueOffset(queueOffset) };
  const groupNumber = Math.max(0, Math.floor(attempt / GROUP_UNIT));
  return numberedHandle(handleOfAttempt(place, attempt % GROUP_UNIT), groupNumber);
}
