/** Splits DER into elements without decoding them. The readers throw plain errors. */
import { x509Libraries } from '../../x509.ts';

export const [INTEGER, BIT_STRING, SEQUENCE] = [0x02, 0x03, 0x30];

export interface Element {
  readonly der: Buffer;
  readonly contents: Buffer;
}

export function childrenOf(element: Element | undefined): Generator<Element> {
  if (element?.der[0] !== SEQUENCE) throw new Error('A sequence is missing');
  return elementsOf(element.contents);
}

/** The library reads the head of each element, and leaves its contents alone. */
export function* elementsOf(bytes: Buffer): Generator<Element> {
  const { BaseBlock } = x509Libraries();
  for (let rest = bytes; rest.length > 0;) {
    const { idBlock, lenBlock } = new BaseBlock();
    // No tag of a list or a certificate has more than one byte.
    const isTagged = idBlock.fromBER(rest, 0, 1) === 1;
    const start = isTagged ? lenBlock.fromBER(rest, 1, rest.length - 1) : -1;
    const end = start + lenBlock.length;
    if (start < 0 || end > rest.length) throw new Error('An element is incomplete');
    yield { der: rest.subarray(0, end), contents: rest.subarray(start, end) };
    rest = rest.subarray(end);
  }
}

export function encoded(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const contents = Buffer.concat(parts);
  const { lenBlock } = new (x509Libraries().BaseBlock)();
  lenBlock.length = contents.length;
  return Buffer.concat([Buffer.of(tag), new Uint8Array(lenBlock.toBER()), contents]);
}
