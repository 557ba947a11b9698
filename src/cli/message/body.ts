/** Bodies as their producers wrote them, before a client library compressed them. */
import type { MessageContents } from '../../protocol/broker-api.ts';
import { expandBody } from '../../protocol/compression/compressed-body.ts';

/** A compressed body that grows beyond this is not expanded. */
const BODY_SIZE_BYTES_MAX = 32 * 1024 * 1024;

/** One that is not what its producer said it is, or too large, is shown as the bytes it has. */
export function expandedBody({
  body,
  bodyEncoding,
}: Pick<MessageContents, 'body' | 'bodyEncoding'>): Uint8Array {
  return bodyEncoding === 'identity' ? body : (expandBody(body, BODY_SIZE_BYTES_MAX) ?? body);
}
