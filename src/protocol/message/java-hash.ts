/**
 * Java's String.hashCode: RocketMQ's tags code in the consume queue. Computed over UTF-16 units, which
 * JavaScript strings have too; the result is a signed 32-bit number.
 */
const MULTIPLIER = 31;

export function javaHashCode(text: string): number {
  let hash = 0;
  for (let i = 0; i < text.length; i++) {
    hash = (Math.imul(hash, MULTIPLIER) + text.charCodeAt(i)) | 0;
  }
  return hash;
}

/** The hash of UTF-8 bytes. Only four-byte characters and invalid sequences need a string. */
export function javaHashCodeAt(bytes: Buffer, from: number, to: number): number {
  let hash = 0;
  for (let at = from; at < to;) {
    let unit = bytes[at++]!; // the range lies within the bytes
    if (unit >= 0x80) {
      const tailCount = unit >= 0xe0 ? 2 : 1;
      unit = wideUnitAt(bytes, at - 1, tailCount, to);
      if (unit < 0) return javaHashCode(bytes.toString('utf8', from, to));
      at += tailCount;
    }
    hash = (Math.imul(hash, MULTIPLIER) + unit) | 0;
  }
  return hash;
}

/** Decodes a character of two or three bytes. @returns -1 for any other sequence */
function wideUnitAt(bytes: Buffer, at: number, tailCount: number, to: number): number {
  const lead = bytes[at]!; // below `to`, as are the others
  if (lead < 0xc2 || lead > 0xef || at + tailCount >= to) return -1;
  let unit = lead & (0x3f >> tailCount);
  for (let i = 1; i <= tailCount; i++) {
    const tail = bytes[at + i]!;
    if ((tail & 0xc0) !== 0x80) return -1;
    unit = (unit << 6) | (tail & 0x3f);
  }
  const isOverlong = tailCount === 2 && unit < 0x800;
  const isSurrogate = (unit & 0xf800) === 0xd800;
  return isOverlong || isSurrogate ? -1 : unit;
}

/** Returns 0 without a tag, as RocketMQ's tagsString2tagsCode does. */
export function tagsCodeOf(tag: string | null): number {
  return tag === null ? 0 : javaHashCode(tag);
}
