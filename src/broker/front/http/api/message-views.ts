/** Messages as the page shows them, and the queues in which it looks for them. */
import type { BodyView, MessageView } from '../../../../page/api.ts';
import type { MessageQuery, WholeMessage } from '../../../../page/api-files.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { SYS_FLAG } from '../../../../protocol/message/message-record.ts';
import type { DeliveredMessage, MessageContents } from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { checkTopicName } from '../../../common/names.ts';
import { API_LIMITS } from '../limits.ts';
import { askEach } from './lists.ts';
import type { PageSources } from './page-sources.ts';

/** The queues of a topic that have messages, by broker group and id. A fixed queue appears once for each holder. */
export async function filledQueues({ cluster }: PageSources, topic: string) {
  const request = { kind: 'queueProgress', topic, group: null } as const;
  const { parts, silent } = await askEach(cluster, async (brokerGroup) => {
    const { queues } = await cluster.ask(brokerGroup, request, API_LIMITS.callMs);
    return queues.map((queue) => ({ ...queue, brokerGroup }));
  });
  const queues = parts.flat().filter(({ minOffset, nextOffset }) => nextOffset > minOffset);
  return { queues, silent };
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
    const { body: _body, bodyEncoding: _encoding, handle: _handle, ...shown } = message;
    views.push({ ...row, message: { ...shown, body: await bodyView(sources, message) } });
  }
  return views;
}

/** A message with its whole body, for a download. It is found by id and store time, since held messages have no place. */
export async function wholeMessage(
  sources: PageSources,
  asks: MessageQuery,
): Promise<WholeMessage> {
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
  const plain = await plainBody(sources, message);
  const text = textOf(plain, false);
  return {
    topic,
    messageId: message.messageId,
    brokerGroup,
    queueId: message.queueId,
    queueOffset: String(queueOffset),
    tag: message.tag,
    keys: message.keys,
    messageGroup: message.messageGroup ?? null,
    properties: message.userProperties,
    bornHost: message.bornHost,
    storedAt: new Date(message.storeTimestampMs).toISOString(),
    ...(text === null ? { bodyBase64: Buffer.from(plain).toString('base64') } : { body: text }),
  };
}

export function plainBody(
  { bodies }: PageSources,
  { body, bodyEncoding }: MessageContents,
): Promise<Uint8Array> {
  return bodies.plain({ body, sysFlag: bodyEncoding === 'gzip' ? SYS_FLAG.bodyCompressed : 0 });
}

export async function bodyView(sources: PageSources, message: MessageContents): Promise<BodyView> {
  const plain = await plainBody(sources, message);
  const { shownBodyBytesMax, shownHexBytesMax } = API_LIMITS;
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
