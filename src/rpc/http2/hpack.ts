/** HPACK (RFC 7541): a complete decoder, and the one representation that our answers need. */
import { ConnectionError, ERROR, excess, NO_BYTES } from './frames.ts';
import { decodeHuffman } from './huffman.ts';
import { HEADERS_SIZE_BYTES_MAX } from './limits.ts';

const TABLE_BYTES_MAX = 4_096;
const FIELD_OVERHEAD_BYTES = 32;
/** A power of two, and more than a full table and one further field. */
const FIELD_COUNT = (2 * TABLE_BYTES_MAX) / FIELD_OVERHEAD_BYTES;
/** Four bytes after the prefix hold more than any valid length or index. */
const INTEGER_SHIFT_MAX = 21;
/** The leading bit of a representation's first byte (section 6). The bits below it begin an integer. */
const KIND = { indexed: 0x80, added: 0x40, tableSize: 0x20, neverAdded: 0x10 } as const;
/** In the first byte of a string, above the beginning of its length. */
const HUFFMAN = 0x80;
/** In the later bytes of an integer, above its next digit. */
const CONTINUES = 0x80;
const DIGIT_BITS = 7;

/** A field that the client sends by index is the same object each time, so a reader can remember its check of it. */
export type Field = { readonly name: string; readonly value: string; isChecked: boolean };

const sizeBytesOf = ({ name, value }: Field) => name.length + value.length + FIELD_OVERHEAD_BYTES;
const isTableSize = (first: number) => first >= KIND.tableSize && first < KIND.added;

/** Appendix A. */
const STATIC_TABLE = `:authority :method=GET :method=POST :path=/ :path=/index.html :scheme=http
  :scheme=https :status=200 :status=204 :status=206 :status=304 :status=400 :status=404 :status=500
  accept-charset accept-encoding=gzip,_deflate accept-language accept-ranges accept
  access-control-allow-origin age allow authorization cache-control content-disposition
  content-encoding content-language content-length content-location content-range content-type
  cookie date etag expect expires from host if-match if-modified-since if-none-match if-range
  if-unmodified-since last-modified link location max-forwards proxy-authenticate
  proxy-authorization range referer refresh retry-after server set-cookie
  strict-transport-security transfer-encoding user-agent vary via www-authenticate`
  .split(/\s+/)
  .map((entry) => entry.replace('_', ' ').split('='))
  .map(([name = '', value = '']): Field => ({ name, value, isChecked: false }));

/** The decoding state of one connection. After an error it is unusable. */
export class HpackDecoder {
  tableBytes = 0;
  /** A ring. Java clients add a field with each call, and so evict one. */
  readonly #table = new Array<Field | undefined>(FIELD_COUNT).fill(undefined);
  #oldestAt = 0;
  #count = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  #bytes = NO_BYTES;
  #at = 0;
  #end = 0;

  /** Decodes one whole block. @throws ConnectionError */
  decode(bytes: Buffer, from: number, to: number): readonly Field[] {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = to;
    // A block may begin with the lowest size since the last block, and then the final one (section 4.2).
    for (let count = 0; count < 2 && this.#at < to && isTableSize(bytes[this.#at]!); count++) {
      this.#tableBytesMax = this.#integer(KIND.tableSize);
      if (this.#tableBytesMax > TABLE_BYTES_MAX) throw malformed('The header table is too large');
      this.#evict();
    }
    const fields: Field[] = [];
    let sizeBytes = 0;
    while (this.#at < to) {
      const field = this.#field();
      sizeBytes += sizeBytesOf(field);
      if (sizeBytes > HEADERS_SIZE_BYTES_MAX)
        throw excess(`Headers expand to more than ${HEADERS_SIZE_BYTES_MAX} bytes`);
      fields.push(field);
    }
    this.#bytes = NO_BYTES;
    return fields;
  }

  #field(): Field {
    const first = this.#bytes[this.#at]!;
    if (first >= KIND.indexed) return this.#entry(this.#integer(KIND.indexed));
    if (isTableSize(first)) throw malformed('A table size update is out of place');
    const index = this.#integer(first >= KIND.added ? KIND.added : KIND.neverAdded);
    const name = index === 0 ? this.#string() : this.#entry(index).name;
    const field = { name, value: this.#string(), isChecked: false };
    if (first >= KIND.added) {
      this.#table[(this.#oldestAt + this.#count++) % FIELD_COUNT] = field;
      this.tableBytes += sizeBytesOf(field);
      this.#evict();
    }
    return field;
  }

  #entry(index: number): Field {
    const newerCount = index - STATIC_TABLE.length;
    let field = newerCount <= 0 ? STATIC_TABLE[index - 1] : undefined;
    if (newerCount > 0 && newerCount <= this.#count)
      field = this.#table[(this.#oldestAt + this.#count - newerCount) % FIELD_COUNT];
    if (field === undefined) throw malformed(`The header table has no entry ${index}`);
    return field;
  }

  #evict(): void {
    while (this.tableBytes > this.#tableBytesMax) {
      this.tableBytes -= sizeBytesOf(this.#table[this.#oldestAt]!); // the table is not empty
      this.#table[this.#oldestAt] = undefined;
      this.#oldestAt = (this.#oldestAt + 1) % FIELD_COUNT;
      this.#count--;
    }
  }

  #byte(): number {
    if (this.#at >= this.#end) throw malformed('A header block ends within a field');
    return this.#bytes[this.#at++]!;
  }

  #integer(leadingBit: number): number {
    const prefixMax = leadingBit - 1;
    let value = this.#byte() & prefixMax;
    if (value < prefixMax) return value;
    for (let shift = 0; shift <= INTEGER_SHIFT_MAX; shift += DIGIT_BITS) {
      const next = this.#byte();
      value += (next & ~CONTINUES) << shift;
      if (next < CONTINUES) return value;
    }
    throw malformed('An integer in a header block is too long');
  }

  #string(): string {
    const firstAt = this.#at;
    const sizeBytes = this.#integer(HUFFMAN);
    const from = this.#at;
    if (sizeBytes > this.#end - from) throw malformed('A header block ends within a string');
    this.#at += sizeBytes;
    return this.#bytes[firstAt]! >= HUFFMAN
      ? decodeHuffman(this.#bytes, from, this.#at)
      : this.#bytes.toString('latin1', from, this.#at);
  }
}

const malformed = (why: string) => new ConnectionError(ERROR.compression, why);

/** Sets the size of the peer's table to 0. Sent once, it satisfies every later SETTINGS_HEADER_TABLE_SIZE. */
export const NO_TABLE = KIND.tableSize;

/** Uses only the static table, so the block is valid on every connection at any time. */
export function encodeFields(fields: readonly (readonly [name: string, value: string])[]): Buffer {
  return Buffer.from(
    fields.flatMap(([name, value]) => {
      const exact = STATIC_TABLE.findIndex((each) => each.name === name && each.value === value);
      if (exact >= 0) return [KIND.indexed | (exact + 1)];
      const index = STATIC_TABLE.findIndex((each) => each.name === name) + 1;
      const literals = index === 0 ? [name, value] : [value];
      return [...integerBytes(index, KIND.neverAdded), ...literals.flatMap(stringBytes)];
    }),
  );
}

function stringBytes(text: string): readonly number[] {
  return [...integerBytes(text.length, HUFFMAN), ...Buffer.from(text, 'latin1')];
}

/** Leaves the leading bit clear. */
function integerBytes(value: number, leadingBit: number): readonly number[] {
  const prefixMax = leadingBit - 1;
  return value < prefixMax ? [value] : [prefixMax, ...digitsOf(value - prefixMax)];
}

function digitsOf(rest: number): readonly number[] {
  if (rest < CONTINUES) return [rest];
  return [CONTINUES | (rest % CONTINUES), ...digitsOf(rest >> DIGIT_BITS)];
}
