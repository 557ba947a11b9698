/** Strings with one character for each byte, as Node's `latin1` makes them. */

/** UTF-8 bytes as a binary string. ASCII text is returned unchanged. */
export function binaryOf(text: string): string {
  for (let i = 0; i < text.length; i++) {
    if (text.charCodeAt(i) > 0x7f) return Buffer.from(text).toString('latin1');
  }
  return text;
}

export function textOf(binary: string): string {
  for (let i = 0; i < binary.length; i++) {
    if (binary.charCodeAt(i) > 0x7f) return Buffer.from(binary, 'latin1').toString();
  }
  return binary;
}

/** Copies a binary string. For keys, a loop is faster than a native call. @returns the end position */
export function writeBinary(target: Uint8Array, at: number, binary: string): number {
  for (let i = 0; i < binary.length; i++) target[at + i] = binary.charCodeAt(i);
  return at + binary.length;
}

export function isBinaryAt(bytes: Uint8Array, from: number, to: number, binary: string): boolean {
  if (to - from !== binary.length) return false;
  for (let i = 0; i < binary.length; i++) {
    if (bytes[from + i] !== binary.charCodeAt(i)) return false;
  }
  return true;
}

/** From this length on, a native call is faster than a loop. */
const SHORT_TEXT_LENGTH_MAX = 48;

/** Writes UTF-8; the target must have room for it. @returns its size in bytes */
export function writeText(target: Buffer, at: number, text: string): number {
  if (text.length > SHORT_TEXT_LENGTH_MAX) return target.write(text, at);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return target.write(text, at);
    target[at + i] = code;
  }
  return text.length;
}
