/**
 * Calls of the suite's client as a client of RocketMQ 4 makes them: sends, POP and acknowledgements over the classic
 * protocol. So the same workloads and checkers judge that port.
 */

import { viewOf } from '../../../src/base/bytes.ts';
import { PhysicalOffset } from '../../../src/base/units.ts';
import {
  type BrokerCallClient,
  BrokerCallFailure,
} from '../../../src/client/broker-call-client.ts';
import type {
  AckRequest,
  BrokerErrorCode,
  BrokerReply,
  BrokerRequest,
  BrokerResponse,
  DeliveredMessage,
  ReceiveRequest,
  SendRequest,
} from '../../../src/protocol/broker-api.ts';
import {
  formatProperties,
  MESSAGE_PROPERTY,
} from '../../../src/protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  messageIdOf,
  type StoredMessage,
} from '../../../src/protocol/message/message-record.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../../src/protocol/remoting/frame.ts';
import { ClassicClient, numberIn } from '../../broker/classic-client.ts';

const NEVER_CONNECTED = 'No connection established';
const OFFSET_DIGITS = 16;

/** After all others nothing was done. */
const FAILURES: ReadonlyMap<number, BrokerErrorCode> = new Map([
  [CODE.serviceNotAvailable, 'timeout'],
  [CODE.systemBusy, 'busy'],
  [CODE.systemError, 'internal'],
]);

class Refused extends Error {
  readonly code: BrokerErrorCode;
  constructor({ code, remark }: Frame) {
    super(remark ?? `Code ${code}`);
    this.code = FAILURES.get(code) ?? 'badRequest';
  }
}

export function classicCalls(address: string): BrokerCallClient {
  let client: Promise<ClassicClient> | null = null;
  const connected = async (): Promise<ClassicClient> => {
    client ??= ClassicClient.connect(Number(address.split(':')[1]), address.split(':')[0]);
    try {
      const found = await client;
      if (!found.isClosed) return found;
    } catch (error) {
      client = null;
      throw new BrokerCallFailure('unreachable', NEVER_CONNECTED, { cause: error });
    }
    client = null;
    return connected();
  };
  return {
    call: async ({ remainingMs, request }) => {
      let used: ClassicClient | null = null;
      const answer = connected().then((found) => {
        used = found;
        return replyOf(found, request);
      });
      return inTime(answer, remainingMs, () => {
        // As the Java client does after a send that timed out.
        if (request.kind === 'send') used?.close();
        return new BrokerCallFailure('timedOut', used === null ? NEVER_CONNECTED : 'No answer');
      });
    },
    close: () => void client?.then((found) => found.close()).catch(() => undefined),
  };
}

function inTime<T>(answer: Promise<T>, ms: number, late: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(late()), ms);
    answer.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

async function replyOf(client: ClassicClient, request: BrokerRequest): Promise<BrokerReply> {
  try {
    return { kind: 'answer', response: await responseOf(client, request) };
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    return { kind: 'failure', code: error.code, message: error.message };
  }
}

async function responseOf(client: ClassicClient, request: BrokerRequest): Promise<BrokerResponse> {
  if (request.kind === 'send') return sent(client, request);
  if (request.kind === 'receive') return received(client, request);
  if (request.kind === 'ack') return acked(client, request);
  throw new Error(`${request.kind} is not asked for at the classic port`);
}

async function ask(client: ClassicClient, ...asked: Parameters<ClassicClient['request']>) {
  const frame = await client.request(...asked);
  if (frame === null) throw new BrokerCallFailure('unreachable', 'The connection was cut');
  return frame;
}

async function sent(client: ClassicClient, { messages }: SendRequest): Promise<BrokerResponse> {
  const [message] = messages;
  if (message === undefined || messages.length > 1) throw new Error('One message at a time');
  const { messageId, topic: b } = message;
  const i = formatProperties(new Map([[MESSAGE_PROPERTY.uniqueKey, messageId]]));
  // Each attempt has a born time of its own.
  const fields = { a: 'producers', b, c: 'TBW102', d: 4, e: -1, f: 0, g: Date.now(), h: 0, i };
  const frame = await ask(client, REQUEST.sendMessageV2, fields, message.body);
  if (frame.code !== CODE.success) throw new Refused(frame);
  const placeId = frame.fields.get('msgId') ?? '';
  const receipt = {
    messageId,
    queueId: numberIn(frame, 'queueId'),
    duplicate: false,
    queueOffset: numberIn(frame, 'queueOffset') as DeliveredMessage['queueOffset'],
    physicalOffset: PhysicalOffset(Number.parseInt(placeId.slice(-OFFSET_DIGITS), 16)),
  };
  return { kind: 'sent', receipts: [receipt] };
}

async function received(
  client: ClassicClient,
  { batchSize, group, invisibleMs, topic, waitMs }: ReceiveRequest,
): Promise<BrokerResponse> {
  const limits = { queueId: -1, maxMsgNums: batchSize, invisibleTime: invisibleMs };
  const waiting = { pollTime: waitMs, bornTime: Date.now(), initMode: 0, order: false };
  const fields = { consumerGroup: group, topic, ...limits, ...waiting, exp: '*', expType: 'TAG' };
  const frame = await ask(client, REQUEST.popMessage, fields);
  if (frame.code === CODE.popNotFound) return { kind: 'received', messages: [] };
  if (frame.code !== CODE.success) throw new Refused(frame);
  const messages: DeliveredMessage[] = [];
  for (let at = 0; at < frame.body.length; at += viewOf(frame.body).getUint32(at)) {
    messages.push(deliveredOf(decodeMessageRecord(frame.body, at), invisibleMs));
  }
  return { kind: 'received', messages };
}

function deliveredOf(message: StoredMessage, invisibleMs: number): DeliveredMessage {
  const { body, bornHost, bornTimestampMs, queueId, queueOffset, topic } = message;
  const { storeHost, storeTimestampMs } = message;
  return {
    topic,
    messageId: messageIdOf(message) ?? '',
    body,
    bodyEncoding: 'identity',
    tag: null,
    keys: [],
    userProperties: {},
    traceContext: null,
    deadLetterOf: null,
    bornHost,
    bornTimestampMs,
    storeHost,
    storeTimestampMs,
    queueId,
    queueOffset,
    attempt: message.reconsumeTimes + 1,
    invisibleMs,
    handle: message.properties.get('POP_CK') ?? '',
  };
}

async function acked(
  client: ClassicClient,
  { group: consumerGroup, handles, topic }: AckRequest,
): Promise<BrokerResponse> {
  const asked = handles.map(async (extraInfo) => {
    const [queueId = '', offset = ''] = extraInfo.split(' ').slice(-2);
    const fields = { consumerGroup, topic, queueId, offset, extraInfo };
    const frame = await ask(client, REQUEST.ackMessage, fields);
    if (frame.code === CODE.success) return 'ok' as const;
    if (frame.code === CODE.noMessage) return 'staleHandle' as const;
    throw new Refused(frame);
  });
  return { kind: 'acked', outcomes: await Promise.all(asked) };
}
