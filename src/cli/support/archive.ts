/** A tar.gz that is compressed as it arrives, so that only compressed bytes are in memory. It is a sequence of gzip members, which RFC 1952 allows. */
import { gzipSync } from 'node:zlib';
import { createTar } from 'nanotar';

const BLOCK_SIZE_BYTES = 512;
/** Fields of a ustar header, in octal digits. */
const SIZE = { at: 124, length: 11 } as const;
const CHECKSUM = { at: 148, length: 6, sizeBytes: 8 } as const;

export class CompressedText {
  readonly members: Uint8Array[] = [];
  /** The size before compression. */
  sizeBytes = 0;

  add(text: string): this {
    const bytes = Buffer.from(text);
    this.sizeBytes += bytes.length;
    this.members.push(gzipSync(bytes));
    return this;
  }
}

export interface ArchivedFile {
  readonly name: string;
  readonly contents: CompressedText;
}

export function archiveOf(files: readonly ArchivedFile[], atMs: number, mode: number): Uint8Array {
  const members: Uint8Array[] = [];
  let paddingBytes = 0;
  for (const { name, contents } of files) {
    const header = headerOf(name, contents.sizeBytes, atMs, mode);
    members.push(
      gzipSync(Buffer.concat([Buffer.alloc(paddingBytes), header])),
      ...contents.members,
    );
    paddingBytes = -contents.sizeBytes & (BLOCK_SIZE_BYTES - 1);
  }
  return Buffer.concat([...members, gzipSync(Buffer.alloc(paddingBytes + 2 * BLOCK_SIZE_BYTES))]);
}

/** The library needs a file's whole content, so this builds the header of an empty file and patches in the size. */
function headerOf(name: string, sizeBytes: number, atMs: number, mode: number): Buffer {
  const tar = createTar([{ name, data: '' }], { attrs: { mtime: atMs, mode: mode.toString(8) } });
  const header = Buffer.from(tar.subarray(0, BLOCK_SIZE_BYTES));
  header.write(sizeBytes.toString(8).padStart(SIZE.length, '0'), SIZE.at);
  header.fill(' ', CHECKSUM.at, CHECKSUM.at + CHECKSUM.sizeBytes);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  header.write(`${checksum.toString(8).padStart(CHECKSUM.length, '0')}\0`, CHECKSUM.at);
  return header;
}
