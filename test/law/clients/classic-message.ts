/** The `Message` object of the Java client. It keeps its id and all properties when it is sent again, also if it was received. */
import {
  decodeMessageRecord,
  PHYSICAL_OFFSET_AT,
  type StoredMessage,
} from '../../../src/protocol/message/message-record.ts';
import type { Contents, Send } from '../model/facts.ts';
import { bodyOf, type CodecName, codecOfFlags, tokenOf } from './bodies.ts';

export interface ClassicMessage {
  topic: string;
  readonly contents: Contents;
  readonly codec: CodecName;
  readonly properties: Map<string, string>;
  /** A send of it that had no OK. Sending the object again continues that one. */
  unanswered: Send | null;
}

export function newMessage(topic: string, contents: Contents, codec: CodecName): ClassicMessage {
  const { amount, tag, token } = contents;
  const properties = { UNIQ_KEY: `ID${token}`, TAGS: tag, amount: String(amount), WAIT: 'true' };
  return {
    topic,
    contents,
    codec,
    properties: new Map(Object.entries(properties)),
    unanswered: null,
  };
}

export interface ShownRecord extends StoredMessage {
  /** All 64 bits of the physical offset, as the client keeps them. */
  readonly shownOffset: bigint;
}

export function recordsIn(body: Uint8Array): readonly ShownRecord[] {
  const bytes = Buffer.from(body);
  const records: ShownRecord[] = [];
  for (let at = 0; at < bytes.length; at += bytes.readUInt32BE(at)) {
    const shownOffset = bytes.readBigInt64BE(at + PHYSICAL_OFFSET_AT);
    bytes.writeBigUInt64BE(BigInt.asUintN(53, shownOffset), at + PHYSICAL_OFFSET_AT);
    records.push({ ...decodeMessageRecord(bytes, at), shownOffset });
  }
  return records;
}

/** As the listener gets it: expanded, and under the topic that its producer chose. */
export function receivedMessage(record: StoredMessage): ClassicMessage {
  const properties = new Map(record.properties);
  const codec = codecOfFlags(record.sysFlag);
  const [tag = '', amount] = [properties.get('TAGS'), Number(properties.get('amount'))];
  const topic = (isRetry(record) ? properties.get('RETRY_TOPIC') : null) ?? record.topic;
  const contents = { token: tokenOf(record.body, codec), tag, amount };
  return {
    topic,
    contents,
    codec: codec === 'none' ? codec : 'zlib',
    properties,
    unanswered: null,
  };
}

export function isRetry({ topic }: { readonly topic: string }): boolean {
  return topic.startsWith('%RETRY%');
}

export function propertiesText(properties: ReadonlyMap<string, string>): string {
  return [...properties].map(([name, value]) => `${name}\x01${value}\x02`).join('');
}

export function batchBody(messages: readonly ClassicMessage[]): Buffer {
  const parts = messages.map(({ contents, properties }) => {
    const [body, text] = [bodyOf(contents.token, 'none'), Buffer.from(propertiesText(properties))];
    const part = Buffer.concat([Buffer.alloc(20), body, Buffer.alloc(2), text]);
    part.writeUInt32BE(part.length, 0);
    part.writeUInt32BE(body.length, 16);
    part.writeUInt16BE(text.length, 20 + body.length);
    return part;
  });
  return Buffer.concat(parts);
}
