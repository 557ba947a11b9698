/** The body of a bundle, as an application writes it. */
import { deflateSync, gzipSync } from 'node:zlib';
import type { Send } from '../model/facts.ts';
import { bodyOf, type CodecName } from './bodies.ts';

/** The members that make each part ordered or delayed. */
export const PART_MEMBERS = new WeakMap<Send, object>();

export function bodyOfSend(send: Send, codec: CodecName): Buffer {
  if (send.parts === undefined) return bodyOf(send.token, codec);
  const lines = send.parts.map((part) => {
    const { amount, tag, token, topic } = part;
    const [body, properties] = [bodyOf(token, 'none').toString(), { amount: String(amount) }];
    return JSON.stringify({ topic, body, tag, properties, ...PART_MEMBERS.get(part) });
  });
  const plain = Buffer.from(lines.join('\n'));
  if (codec === 'none') return plain;
  return codec === 'gzip' ? gzipSync(plain) : deflateSync(plain);
}

/** The log has only a digest of a bundle's body, so a bundle is known by its id: `ID` and its token or name. */
export function tokenOfBundle(messageId: string): string {
  return messageId.slice(2).split('#')[0]!;
}
