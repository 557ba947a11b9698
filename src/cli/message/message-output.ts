/** Messages sent and received, as text and as JSON. */
import type { Receipt } from '../../client/messaging/messages.ts';
import type { DeliveredMessage } from '../../protocol/broker-api.ts';
import { jsonLine } from '../output/json.ts';
import { durationText, type Paint, plural, printable } from '../output/text.ts';
import { displayWidth, prefixWithin } from '../output/width.ts';

const ACKED = '(32 acked)';
/** A body is never truncated below this length, even if the line wraps. */
const BODY_LENGTH_MIN = 32;

export type ShownMessage = Pick<
  DeliveredMessage,
  | 'topic'
  | 'messageId'
  | 'keys'
  | 'tag'
  | 'userProperties'
  | 'attempt'
  | 'queueId'
  | 'bornTimestampMs'
  | 'storeTimestampMs'
> & { readonly queueOffset: number };

export function receiptText(receipt: Receipt, tookMs: number, paint: Paint): string {
  const { brokerGroup, recallHandle, topic } = receipt;
  const parts = [
    paint('SEND_OK', 'good'),
    // A delayed message has no queue position until it is due.
    paint(recallHandle === null ? placeText(topic, receipt) : `${topic} later`, 'accent'),
    ...(brokerGroup === null ? [] : [`in ${brokerGroup}`]),
    `msgId=${receipt.messageId}`,
    durationText(tookMs),
  ];
  if (receipt.isDuplicate) parts.push('(duplicate: this is the original receipt)');
  const recall = recallHandle === null ? '' : `recall handle  ${recallHandle}\n`;
  return `${parts.join('  ')}\n${recall}`;
}

/** A node of 0.6.0 tells neither the queue nor the physical offset. */
export function receiptJson(receipt: Receipt, tookMs: number): string {
  return jsonLine({
    kind: 'sent',
    topic: receipt.topic,
    brokerGroup: receipt.brokerGroup ?? undefined,
    messageId: receipt.messageId,
    queueId: receipt.queueId,
    queueOffset: String(receipt.queueOffset),
    physicalOffset: receipt.physicalOffset?.toString() ?? null,
    duplicate: receipt.isDuplicate,
    recallHandle: receipt.recallHandle ?? undefined,
    tookMs: rounded(tookMs),
  });
}

export interface SendSummary {
  readonly topic: string;
  readonly sentCount: number;
  readonly duplicateCount: number;
  /** Messages that were definitely not stored. */
  readonly refusedCount: number;
  /** Messages that timed out, and may or may not be stored. */
  readonly unknownCount: number;
  readonly tookMs: number;
  /** null if nothing was sent. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly bodySizeBytes: number;
}

export function sendSummaryText(summary: SendSummary, paint: Paint): string {
  const { sentCount, refusedCount, unknownCount, duplicateCount } = summary;
  const perSecond = Math.round((sentCount * 1000) / Math.max(1, summary.tookMs));
  const latency = (ms: number | null): string => (ms === null ? '-' : durationText(ms));
  const failed = (count: number, what: string): string =>
    count === 0 ? `${what} 0` : paint(`${what} ${count}`, 'bad');
  const verdict = sentCount > 0 ? paint('SEND_OK', 'good') : paint('SEND_FAILED', 'bad');
  const lines = [
    `${verdict}  topic=${summary.topic}  ${plural(sentCount, 'message')} of ${plural(summary.bodySizeBytes, 'byte')}`,
    `  ${[
      `${durationText(summary.tookMs)}, ${perSecond}/s`,
      `p50 ${latency(summary.p50Ms)}`,
      `p99 ${latency(summary.p99Ms)}`,
    ].join('  ')}`,
    `  ${failed(refusedCount, 'refused')}  ${failed(unknownCount, 'outcome unknown')}  duplicates ${duplicateCount}`,
  ];
  return `${lines.join('\n')}\n`;
}

export function sendSummaryJson(summary: SendSummary): string {
  return jsonLine({
    kind: 'sendSummary',
    ...summary,
    tookMs: rounded(summary.tookMs),
    p50Ms: summary.p50Ms === null ? null : rounded(summary.p50Ms),
    p99Ms: summary.p99Ms === null ? null : rounded(summary.p99Ms),
  });
}

/**
 * Has no line break, because the acknowledgement status follows.
 *
 * @param columns width of the line; null: bodies are not truncated
 */
export function messageText(
  message: ShownMessage,
  body: Uint8Array,
  paint: Paint,
  columns: number | null,
): string {
  const labels = [
    ...message.keys.map((key) => `key=${printable(key)}`),
    ...(message.tag === null ? [] : [`tag=${printable(message.tag)}`]),
    ...(message.attempt > 1 ? [`attempt=${message.attempt}`] : []),
  ];
  const place = placeText(message.topic, message);
  const rest = [
    new Date(message.bornTimestampMs).toISOString(),
    ...(labels.length > 0 ? [labels.join(' ')] : []),
  ].join('  ');
  const usedLength = displayWidth([place, rest, '', ACKED].join('  '));
  const shown = columns === null ? bodyText(body) : cut(bodyText(body), columns - usedLength, body);
  return [paint(place, 'accent'), rest, shown].join('  ');
}

/** A message's position: `topic/queue@offset`. */
function placeText(
  topic: string,
  { queueId, queueOffset }: { readonly queueId: number | null; readonly queueOffset: number },
): string {
  return `${topic}/${queueId ?? '?'}@${queueOffset}`;
}

/** The start of a body, followed by its length. */
export function cut(text: string, room: number, { length }: Uint8Array): string {
  const width = Math.max(room, BODY_LENGTH_MIN);
  if (prefixWithin(text, width) === text) return text;
  const size = `… (${plural(length, 'byte')})`;
  return `${prefixWithin(text, width - size.length)}${size}`;
}

export function messageJson(message: ShownMessage, body: Uint8Array): string {
  return jsonLine({
    kind: 'message',
    topic: message.topic,
    queueId: message.queueId,
    queueOffset: String(message.queueOffset),
    messageId: message.messageId,
    keys: message.keys,
    tag: message.tag,
    properties: message.userProperties,
    attempt: message.attempt,
    bornAt: new Date(message.bornTimestampMs).toISOString(),
    storedAt: new Date(message.storeTimestampMs).toISOString(),
    ...bodyFields(body),
  });
}

/** Lossless: text if the body is UTF-8, otherwise base64. */
export function bodyFields(body: Uint8Array): { body: string } | { bodyBase64: string } {
  const text = decodedUtf8(body);
  return text === null ? { bodyBase64: Buffer.from(body).toString('base64') } : { body: text };
}

export function bodyText(body: Uint8Array): string {
  const text = decodedUtf8(body);
  return text === null ? `<${body.length} bytes, not text>` : printable(text);
}

/** @returns null when the bytes are not UTF-8. */
export function decodedUtf8(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return null;
  }
}

function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}
