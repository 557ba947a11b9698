import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { waitFor } from '../../../test/replica/wait-for.ts';
import {
  baseAt,
  chainOfSegments,
  EntryChain,
  openTestLog,
  payloadOf,
  persisted,
  TEST_IDENTITY,
  term,
} from '../../../test/store/log-fixture.ts';
import { MIB } from '../../base/sizes.ts';
import { LogIndex, PhysicalOffset, Term } from '../../base/units.ts';
import { BlockReserver } from '../../io/node/disk/block-reserver.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { FREE_STEP_SIZE_BYTES } from '../../io/node/disk/remove-in-steps.ts';
import { EntriesGone } from './commit-log.ts';
import { segmentFileName } from './segments/segment.ts';

const root = mkdtempSync(join(tmpdir(), 'mq-raft-log-'));
after(() => rmSync(root, { recursive: true }));

/** A process that appends for ever and says each index once it is durable. */
function appendForEver(directory: string): string {
  const moduleOf = (path: string): string => JSON.stringify(new URL(path, import.meta.url).href);
  return `
    import { NodeDisk } from ${moduleOf('../../io/node/disk/node-disk.js')};
    import { Term } from ${moduleOf('../../base/units.js')};
    import * as fixture from ${moduleOf('../../../test/store/log-fixture.js')};
    const { EntryChain, openTestLog, payloadOf, persisted, term, TEST_IDENTITY } = fixture;
    const log = await openTestLog(new NodeDisk(), { directory: ${JSON.stringify(directory)} });
    const chain = new EntryChain(TEST_IDENTITY.segmentSizeBytes);
    await persisted(log, { hardState: term(1) });
    for (let i = 0; ; i++) {
      const entries = chain.append({ payload: payloadOf(3000, i), term: Term(1) });
      await persisted(log, { entries });
      console.log(entries.at(-1).desc.index);
    }`;
}

test('a killed process loses nothing it has called durable', async () => {
  const directory = join(root, 'killed');
  const child = spawn(process.execPath, ['--input-type=module', '-e', appendForEver(directory)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let said = 0;
  for await (const line of createInterface({ input: child.stdout })) {
    said = Number(line);
    if (said >= 60 && !child.killed) child.kill('SIGKILL');
  }
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  assert.equal(child.signalCode, 'SIGKILL');

  const disk = new NodeDisk({ keepsFilesOpen: true });
  const log = await openTestLog(disk, { directory });
  const { entries, bootCount, hardState } = log.recovered;
  assert.ok(entries.length >= said, `${entries.length} entries, ${said} were called durable`);
  assert.equal(bootCount, 2);
  assert.equal(hardState.term, 1);
  const last = entries.at(-1)!.index;
  const read = await log.readEntries(entries[0]!.index, last, 1e9);
  assert.deepEqual(
    read.map(({ desc }) => desc),
    entries,
  );
  await log.close();
  await disk.close();
});

test('a log is compacted, and another one takes its place, in real files', async () => {
  const directory = join(root, 'base');
  const disk = new NodeDisk({ keepsFilesOpen: true });
  const segmentSizeBytes = 8192;
  const identity = { ...TEST_IDENTITY, segmentSizeBytes };
  const log = await openTestLog(disk, { directory, identity, tailCacheSizeBytes: 1024 });
  const chain = chainOfSegments(segmentSizeBytes, 6);
  await persisted(log, { hardState: term(1), entries: chain.entries.slice() });
  log.noteCommitIndex(LogIndex(chain.entries.length));
  const wanted = LogIndex(2);
  // Beside the compaction: read, or gone, and never an error of the disk.
  const reads = Promise.all(
    Array.from({ length: 50 }, () =>
      log.readEntries(wanted, wanted, 1).then(
        ([entry]) => entry?.desc.index,
        (error: unknown) => error instanceof EntriesGone && 'gone',
      ),
    ),
  );
  const base = baseAt(chain, 4 * segmentSizeBytes);
  await log.compact(base.desc!);
  for (const outcome of await reads) assert.ok(outcome === 2 || outcome === 'gone', `${outcome}`);
  assert.ok(!readdirSync(join(directory, 'data')).includes('00000000000000024576.seg'));
  const more = chain.append({ payload: payloadOf(900, 1), term: Term(1) });
  await persisted(log, { entries: more });

  const next = chainOfSegments(segmentSizeBytes, 12, 2);
  const installed = baseAt(next, 9 * segmentSizeBytes);
  const entries = next.entries.slice(installed.desc!.last.index);
  await persisted(log, { hardState: term(2), base: installed, entries });
  const first = entries[0]!.desc.index;
  assert.equal((await log.readEntries(first, first, 1))[0]?.desc.index, first);
  await log.close();
  const names = readdirSync(directory).filter((name) => name.startsWith('data'));
  assert.deepEqual(names, ['data-1']);

  const again = await openTestLog(disk, { directory, identity });
  assert.deepEqual(again.recovered.base, installed);
  assert.deepEqual(
    again.recovered.entries,
    entries.map(({ desc }) => desc),
  );
  await again.close();
  await disk.close();
});

test('compaction frees a segment in steps, and a read beside it is whole or gone', async () => {
  const directory = join(root, 'steps');
  const disk = new NodeDisk({ keepsFilesOpen: true });
  const segmentSizeBytes = 2 * FREE_STEP_SIZE_BYTES;
  const identity = { ...TEST_IDENTITY, segmentSizeBytes };
  const log = await openTestLog(disk, { directory, identity, tailCacheSizeBytes: 1024 });
  const chain = chainOfSegments(segmentSizeBytes, 2);
  await persisted(log, { hardState: term(1), entries: chain.entries.slice() });
  log.noteCommitIndex(LogIndex(chain.entries.length));
  const { desc } = baseAt(chain, segmentSizeBytes);
  await using segment = await open(join(directory, 'data', '00000000000000000000.seg'), 'r');
  const readUntilGone = async () => {
    for (const { index } = desc!.last; ;) await log.readEntries(LogIndex(index - 1), index, 1);
  };
  await Promise.all([assert.rejects(readUntilGone, EntriesGone), log.compact(desc!)]);
  assert.equal((await segment.stat()).size, FREE_STEP_SIZE_BYTES);
  await log.close();
  await disk.close();
});

test('the next segment grows with the log: it is ready in time, and closing does not wait for it', async () => {
  const directory = join(root, 'paced');
  const disk = new NodeDisk({ keepsFilesOpen: true });
  const segmentSizeBytes = 8 * MIB;
  // This clock stands still, so only the growth of the log ends a pause.
  const clock = new ManualClock();
  const identity = { ...TEST_IDENTITY, segmentSizeBytes };
  const log = await openTestLog(disk, { directory, identity, clock });
  const chain = new EntryChain(segmentSizeBytes);
  await persisted(log, { hardState: term(1) });
  for (let i = 0; i < 34; i++) {
    await persisted(log, {
      entries: chain.append({ payload: payloadOf(MIB / 2, i), term: Term(1) }),
    });
  }
  const fourth = segmentFileName(PhysicalOffset(3 * segmentSizeBytes));
  const names = () =>
    readdirSync(join(directory, 'data')).filter((name) => name.startsWith(fourth));
  await waitFor('a pause', () => clock.timerCount > 0 && names().length > 0);
  assert.deepEqual(names(), [`${fourth}.new`]);
  await log.close();
  assert.deepEqual(names(), []);
  await disk.close();
});

test('an idle log fills its next segment, and one that is written to reserves it', {
  skip: process.platform !== 'linux' && 'it needs Linux',
}, async () => {
  const directory = join(root, 'reserved');
  let reservedCount = 0;
  const reserver = new (class extends BlockReserver {
    override reserve(fd: number, sizeBytes: number) {
      reservedCount++;
      return super.reserve(fd, sizeBytes);
    }
  })(assert.fail);
  const disk = new NodeDisk({ keepsFilesOpen: true, reserver });
  const { segmentSizeBytes } = TEST_IDENTITY;
  const log = await openTestLog(disk, { directory });
  const second = segmentFileName(PhysicalOffset(segmentSizeBytes));
  await waitFor('two segments', () => readdirSync(join(directory, 'data')).includes(second));
  assert.equal(reservedCount, 0);
  const { entries } = chainOfSegments(segmentSizeBytes, 6);
  await persisted(log, { hardState: term(1), entries });
  assert.ok(reservedCount >= 4, `${reservedCount}`);
  await log.close();

  const again = await openTestLog(disk, { directory });
  assert.deepEqual(
    again.recovered.entries,
    entries.map(({ desc }) => desc),
  );
  await again.close();
  await disk.close();
});
