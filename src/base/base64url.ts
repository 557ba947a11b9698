/** Decodes short texts of base64url (RFC 4648, 5). Node's decoder skips invalid characters, and a call costs more than this loop. */

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const DIGIT_BITS = 6;
const VALUES = Int8Array.from({ length: 128 }, (_, code) =>
  DIGITS.indexOf(String.fromCharCode(code)),
);

/**
 * @param target must have room for the bytes
 * @returns their count; null unless encoding them gives this very text, without padding
 */
export function decodeBase64url(text: string, target: Uint8Array): number | null {
  let sizeBytes = 0;
  let bits = 0;
  let bitCount = 0;
  for (let at = 0; at < text.length; at++) {
    const value = VALUES[text.charCodeAt(at)] ?? -1;
    if (value < 0) return null;
    bits = (bits << DIGIT_BITS) | value;
    bitCount += DIGIT_BITS;
    if (bitCount < 8) continue;
    bitCount -= 8;
    target[sizeBytes++] = bits >> bitCount;
  }
  return bitCount < DIGIT_BITS && (bits & ((1 << bitCount) - 1)) === 0 ? sizeBytes : null;
}
