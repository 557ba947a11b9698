/**
 * Send-back of a message that a consumer failed to consume. If that request gets no answer, the client sends a copy to its
 * consumer group's retry topic instead.
 */
import { PhysicalOffset } from '../../../base/units.ts';
import { MESSAGE_PROPERTY, parseProperties } from '../../../protocol/message/message-properties.ts';
import { RESPONSE_CODE as CODE } from '../../../protocol/remoting/codes.ts';
import { readExt } from '../../../protocol/remoting/ext-fields.ts';
import { SEND_BACK, type SendHeader } from '../../../protocol/remoting/requests.ts';
import { type MessagePlace, placeOfShown } from '../../../protocol/remoting/shown-offset.ts';
import { ask, type OutgoingMessage, type SendBackRequest } from '../../common/broker-api.ts';
import { SEND_BACK as RETRIES } from '../../common/limits/pull.ts';
import { type Answer, OK, Refusal } from './answer.ts';
import { type Environment, type Handler, type Peer, within } from './environment.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';

const RETRY_PREFIX = '%RETRY%';

export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_PREFIX);
}

export const sendMessageBack: Handler = async ({ fields }, peer, environment) => {
  const { group, place, messageId, delayLevel, retriesMax } = readExt(SEND_BACK, fields);
  const request: SendBackRequest = {
    kind: 'sendBack',
    group,
    copy: null,
    reconsumeTimes: 0,
    ...place,
    ...(messageId !== '' && !isOffsetId(messageId, place) && { messageId }),
    ...policyOf(delayLevel, retriesMax),
  };
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

/** Old clients name a message by its store host and offset, which says no more than the offset. */
function isOffsetId(messageId: string, { physicalOffset }: MessagePlace): boolean {
  const offset = /^(?:[\dA-F]{16}|[\dA-F]{40})([\dA-F]{16})$/i.exec(messageId)?.[1];
  return (
    offset !== undefined && placeOfShown(BigInt(`0x${offset}`))?.physicalOffset === physicalOffset
  );
}

/** Clients expect the answer to a send here, and ignore its offsets. */
export async function sendCopyBack(
  header: SendHeader,
  messages: readonly OutgoingMessage[],
  peer: Peer,
  environment: Environment,
): Promise<Answer> {
  const [copy] = messages;
  if (copy === undefined || messages.length > 1) {
    throw new Refusal(CODE.messageIllegal, 'A batch cannot be sent to a retry topic.');
  }
  const properties = parseProperties(header.properties);
  const origin = properties?.get(MESSAGE_PROPERTY.retryTopic);
  const { delayLevel = 0, delayMs: _, deliverAtMs: __, ...contents } = copy;
  const request: SendBackRequest = {
    kind: 'sendBack',
    group: header.topic.slice(RETRY_PREFIX.length),
    physicalOffset: PhysicalOffset(0),
    copy: { ...contents, topic: origin ?? copy.topic },
    reconsumeTimes: failuresBefore(header, Number(properties?.get(MESSAGE_PROPERTY.delayLevel))),
    ...policyOf(delayLevel, header.retriesMax),
  };
  await ask(environment.gateway, request, within(environment, peer, LIMITS.sendMs));
  const place = { msgId: '0', queueId: 0, queueOffset: 0, transactionId: copy.messageId };
  return { ...OK, fields: place };
}

/**
 * Clients count the attempt that has just failed, except the orderly consumer of 4.9 (ConsumeMessageOrderlyService). The delay
 * level tells them apart: in all clients it is the first level plus the earlier failures.
 */
function failuresBefore({ reconsumeTimes }: SendHeader, delayLevel: number): number {
  const isCounted = delayLevel !== RETRIES.firstDelayLevel + reconsumeTimes;
  return Math.max(0, isCounted ? reconsumeTimes - 1 : reconsumeTimes);
}

function policyOf(
  delayLevel: number,
  retriesMax: number,
): Pick<SendBackRequest, 'delayLevel' | 'isGivenUp' | 'retriesMax'> {
  const isGivenUp = delayLevel < 0;
  return {
    delayLevel: Math.max(0, delayLevel),
    isGivenUp,
    ...(retriesMax >= 0 && { retriesMax }),
  };
}
