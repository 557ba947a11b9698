/** Bodies on their way to or from the thread of expander.ts. */
import { totalSizeBytes } from '../../base/bytes.ts';

/**
 * Copies the bodies into one buffer, which can be transferred. Posting a view would copy all the memory that it is a view of,
 * and a buffer for each body costs more than its bytes.
 */
export function packed(parts: readonly Uint8Array[]) {
  const { buffer } = Buffer.allocUnsafeSlow(totalSizeBytes(parts));
  let at = 0;
  const bodies = parts.map((part) => {
    const body = new Uint8Array(buffer, at, part.length);
    body.set(part);
    at += part.length;
    return body;
  });
  return { buffer, bodies };
}
