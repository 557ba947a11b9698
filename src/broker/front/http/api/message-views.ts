/** Messages as the page shows them. */
import type { MessageView } from '../../../../page/api.ts';
import type {
  BodyView,
  FoundQuery,
  MessageQuery,
  RowQuery,
  WholeMessage,
} from '../../../../page/api-messages.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { SYS_FLAG } from '../../../../protocol/message/message-record.ts';
import type { DeliveredMessage, MessageContents } from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { checkTopicName } from '../../../common/names.ts';
import { API_LIMITS } from '../limits.ts';
import type { PageSources } from './page-sources.ts';

/** Reads `broker-a:4096`. @throws BrokerError */
export function positionOf(text: string): readonly [brokerGroup: string, position: number] {
  const at = text.lastIndexOf(':');
  return [text.slice(0, at), numberOf(text.slice(at + 1)) ?? 0];
}

/** null: not given. @throws BrokerError */
export function numberOf(text: string | undefined): number | null {
  if (text === undefined) return null;
  const value = Number(text);
  if (text !== '' && Number.isSafeInteger(value) && value >= 0) return value;
  throw brokerError('notWholeNumber', { text: text.slice(0, 40) });
}

/** Works sequentially, so that only one decompressed body is in memory. */
export async function withViews<Row extends { readonly message: DeliveredMessage }>(
  sources: PageSources,
  rows: readonly Row[],
): Promise<(Omit<Row, 'message'> & { readonly message: MessageView })[]> {
  const views = [];
  for (const { message, ...row } of rows) {
    views.push({ ...row, message: await messageView(sources, message) });
  }
  return views;
}

export async function messageView(
  sources: PageSources,
  message: DeliveredMessage,
): Promise<MessageView> {
  const { body: _body, bodyEncoding: _encoding, handle: _handle, ...shown } = message;
  return { ...shown, body: await bodyView(sources, message) };
}

/** The message of a row of the table. @throws BrokerError */
export async function messageAt(
  { cluster }: PageSources,
  { at = '', topic = '' }: RowQuery,
  withGroups = false,
) {
  const [brokerGroup, position] = positionOf(at);
  const place = { topic, position, isForward: true, countMax: 1 };
  const request = { kind: 'messageSearch', ...place, tags: [], withGroups } as const;
  const [match] = (await cluster.ask(brokerGroup, request, API_LIMITS.callMs)).matches;
  if (match?.position !== position) throw brokerError('messageGone', { messageId: at });
  return { brokerGroup, message: match.message, groups: match.groups };
}

/** Finds a message by id and store time, since a held message has no place in a queue. */
async function foundMessage(sources: PageSources, asks: FoundQuery) {
  const { brokerGroup = sources.cluster.groups[0] ?? '', id = '', topic = '' } = asks;
  checkTopicName(topic);
  const request = { kind: 'messageFind', topic, id, countMax: FOUND.countMax } as const;
  const { messages } = await sources.cluster.ask(brokerGroup, request, API_LIMITS.callMs);
  const [storedMs, queueOffset] = [numberOf(asks.storedMs), numberOf(asks.queueOffset)];
  const { message } =
    messages.find(
      (each) =>
        each.message.storeTimestampMs === storedMs && each.message.queueOffset === queueOffset,
    ) ?? {};
  if (message === undefined) throw brokerError('messageGone', { messageId: id.slice(0, 80) });
  return { brokerGroup, message };
}

/** A message with its whole body, for a download. */
export async function wholeMessage(
  sources: PageSources,
  asks: MessageQuery,
): Promise<WholeMessage> {
  const { brokerGroup, message } = await ('at' in asks
    ? messageAt(sources, asks)
    : foundMessage(sources, asks));
  const plain = await plainBody(sources, message);
  const text = textOf(plain, false);
  return {
    topic: asks.topic,
    messageId: message.messageId,
    brokerGroup,
    queueId: message.queueId,
    queueOffset: String(message.queueOffset),
    tag: message.tag,
    keys: message.keys,
    messageGroup: message.messageGroup ?? null,
    properties: message.userProperties,
    bornHost: message.bornHost,
    storedAt: new Date(message.storeTimestampMs).toISOString(),
    ...(text === null ? { bodyBase64: Buffer.from(plain).toString('base64') } : { body: text }),
  };
}

function plainBody(
  { bodies }: PageSources,
  { body, bodyEncoding }: MessageContents,
): Promise<Uint8Array> {
  return bodies.plain({ body, sysFlag: bodyEncoding === 'gzip' ? SYS_FLAG.bodyCompressed : 0 });
}

export async function bodyView(
  sources: PageSources,
  message: MessageContents,
  shownBodyBytesMax: number = API_LIMITS.shownBodyBytesMax,
): Promise<BodyView> {
  const plain = await plainBody(sources, message);
  const { shownHexBytesMax } = API_LIMITS;
  const text = textOf(plain.subarray(0, shownBodyBytesMax), plain.length > shownBodyBytesMax);
  const hex =
    text === null ? Buffer.from(plain.subarray(0, shownHexBytesMax)).toString('hex') : null;
  const shownBytes = text === null ? shownHexBytesMax : shownBodyBytesMax;
  return { text, hex, sizeBytes: plain.length, isCut: plain.length > shownBytes };
}

/** @param isCut the bytes were truncated, possibly within a character */
function textOf(bytes: Uint8Array, isCut: boolean): string | null {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, {
      stream: isCut,
    });
    return text.includes('\u0000') ? null : text;
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return null;
  }
}
