import { deepEqual, equal, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import fc from 'fast-check';
import { LineOutput, WAITING_SIZE_BYTES_MAX } from './line-output.ts';

const READ_SIZE_BYTES = 64 * 1024;

/** Both ends of a pipe that waits, like the one that a shell makes. */
function pipe(folder: string) {
  const path = join(folder, `pipe-${Math.random()}`);
  execFileSync('mkfifo', [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = openSync(path, constants.O_WRONLY);
  const buffer = Buffer.alloc(READ_SIZE_BYTES);
  const read = (): string => {
    try {
      return buffer.toString('latin1', 0, readSync(reader, buffer));
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'EAGAIN') return '';
      throw error;
    }
  };
  return { reader, writer, read };
}

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-lines-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

test('a reader that comes late gets whole lines in order, and the number of those missing behind them', async (t) => {
  const folder = temporaryFolder(t);
  const aLineLength = fc.integer({ min: 1, max: 100_000 });
  await fc.assert(
    fc.asyncProperty(fc.array(aLineLength, { minLength: 1, maxLength: 60 }), async (lengths) => {
      const { reader, writer, read } = pipe(folder);
      const gaps: number[] = [];
      const output = new LineOutput(writer, { onGap: (lineCount) => gaps.push(lineCount) });
      const lines = lengths.map((length, i) => `${i} ${'x'.repeat(length)}\n`);

      for (const line of lines) output.write(line);

      const kept = lines.slice(0, lines.length - output.droppedCount);
      let text = '';
      while (text.length < kept.join('').length) {
        text += read();
        await setImmediate();
      }
      equal(text, kept.join(''));
      while (output.droppedCount > 0 && gaps.length === 0) await setImmediate();
      deepEqual(gaps, output.droppedCount > 0 ? [output.droppedCount] : []);
      output.write('the next\n');
      equal(read(), 'the next\n');
      for (const fd of [reader, writer]) closeSync(fd);
    }),
    { numRuns: 10, examples: [[Array.from({ length: 60 }, () => 50_000)]] },
  );
});

test('an end without a reader comes all the same, and one with a reader shows the last line', (t) => {
  const { writer, read } = pipe(temporaryFolder(t));
  const stuck = new LineOutput(writer);
  while (stuck.droppedCount === 0) stuck.write(`${'x'.repeat(1_000)}\n`);
  stuck.end('unheard\n');
  for (let text = 'x'; text !== '';) text = read();
  new LineOutput(writer).end('heard\n');
  equal(read(), 'heard\n');
});

test('a log file goes on where it is', (t) => {
  const path = join(temporaryFolder(t), 'log');
  writeFileSync(path, 'before\n');
  const fd = openSync(path, 'a');
  new LineOutput(fd).write('after\n');
  closeSync(fd);
  equal(readFileSync(path, 'utf8'), 'before\nafter\n');
});

test('a full disk costs lines, not the process', {
  skip: process.platform !== 'linux' && 'needs Linux',
}, () => {
  const fd = openSync('/dev/full', 'w');
  const output = new LineOutput(fd);
  const line = `${'x'.repeat(1_000)}\n`;
  for (let bytes = 0; bytes <= WAITING_SIZE_BYTES_MAX; bytes += line.length) output.write(line);
  ok(output.droppedCount > 0);
  closeSync(fd);
});
