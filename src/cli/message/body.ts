/** Decompresses message bodies for display. */
import type { MessageContents } from '../../protocol/broker-api.ts';
import { expandBody } from '../../protocol/compression/compressed-body.ts';

/** A compressed body that grows beyond this is not expanded. */
const BODY_SIZE_BYTES_MAX = 32 * 1024 * 1024;

/** A body that cannot be decompressed, or is too large, is returned unchanged. */
export function expandedBody({
  body,
  bodyEncoding,
}: Pick<MessageContents, 'body' | 'bodyEncoding'>): Uint8Array {
  return bodyEncoding === 'identity' ? body : (expandBody(body, BODY_SIZE_BYTES_MAX) ?? body);
}
