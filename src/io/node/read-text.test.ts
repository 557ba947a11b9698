import { equal, throws } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { readText } from './read-text.ts';

const SIZE_BYTES_MAX = 1_024;
const TEXT = 'name: 支付\r\n';
const directory = mkdtempSync(join(tmpdir(), 'mq-raft-text-'));
after(() => rmSync(directory, { recursive: true }));

function read(contents: string | Buffer): string {
  writeFileSync(join(directory, 'file'), contents);
  return readText(join(directory, 'file'), SIZE_BYTES_MAX);
}

test('a file means the same in UTF-8 and UTF-16, and loses its byte order mark', () => {
  const wide = () => Buffer.from(`\ufeff${TEXT}`, 'utf16le');
  for (const contents of [TEXT, `\ufeff${TEXT}`, wide(), wide().swap16()])
    equal(read(contents), TEXT);
  equal(read(''), '');
  equal(read(Buffer.from('# é\na', 'latin1')), '# \ufffd\na');
});

test('a file that is no text or too large is refused, also one without an end', () => {
  throws(() => read(Buffer.from(TEXT, 'utf16le')), /UTF-16 without a byte order mark/);
  throws(() => readText('/dev/zero', SIZE_BYTES_MAX), /binary/);
  equal(read('a'.repeat(SIZE_BYTES_MAX)).length, SIZE_BYTES_MAX);
  throws(() => read('a'.repeat(SIZE_BYTES_MAX + 1)), /is larger than 1 KiB$/);
  throws(() => readText(directory, SIZE_BYTES_MAX), { code: 'EISDIR' });
});
