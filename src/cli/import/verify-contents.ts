/**
 * Compares a message and its copy as consumers get them. The exceptions are listed here and not taken from the importer,
 * so that whatever else the importer drops or adds is a difference.
 */
import { splitKeys } from '../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';

/** Properties that brokers set, whose meaning differs between the two sides, and expired delays. */
const NOT_COMPARED = new Set([
  ...['MQ2_FLAG', 'DUP_INFO', 'EXTEND_UNIQ_INFO', 'TRANSFER_FLAG', 'REAL_TOPIC', 'REAL_QID'],
  ...['DELAY', 'TIMER_DELAY_MS', 'TIMER_DELIVER_MS'],
]);
/** The bit for a compressed body, and the three for its algorithm. */
const COMPRESSION = 0x701;

/** @returns the first thing that differs, in words; null if nothing does */
export function differenceOf(original: StoredMessage, copy: StoredMessage): string | null {
  if (Buffer.compare(original.body, copy.body) !== 0) return 'body';
  if (original.flag !== copy.flag) return 'flag';
  if (((original.sysFlag ^ copy.sysFlag) & COMPRESSION) !== 0) return 'compression';
  if (original.bornTimestampMs !== copy.bornTimestampMs) return 'born time';
  if (original.bornHost !== copy.bornHost) return 'born host';
  if (original.reconsumeTimes !== copy.reconsumeTimes) return 'retry count';
  for (const { properties } of [original, copy]) {
    for (const name of properties.keys()) {
      const [there, here] = [original.properties.get(name), copy.properties.get(name)];
      if (there === here || NOT_COMPARED.has(name)) continue;
      if (here === undefined || !isRestated(name, here, original, copy)) return `property ${name}`;
    }
  }
  return null;
}

/** Whether the copy's property says only what RocketMQ has in another form. */
function isRestated(
  name: string,
  value: string,
  { topic, properties }: StoredMessage,
  copy: StoredMessage,
): boolean {
  if (name === 'KEYS') return value === splitKeys(properties.get(name) ?? '').join(' ');
  if (name === 'MSG_TYPE') return value === 'FIFO' && properties.has('__SHARDINGKEY');
  if (name === 'DLQ_ORIGIN_MESSAGE_ID')
    return value === (properties.get('ORIGIN_MESSAGE_ID') ?? '');
  if (properties.has(name)) return false;
  if (name === 'DLQ_ORIGIN_TOPIC') return value === properties.get('RETRY_TOPIC');
  if (name !== 'RETRY_TOPIC') return false;
  return ['_', '+'].some((mark) => topic === copy.topic + mark + value) || value === '';
}
