/**
 * What the program of c32f520 wrote, opened by this one: commands, rows, snapshots, a data directory whose
 * log has lost its beginning, a backup. make-fixtures.mjs made the bytes; they never change.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { LogIndex } from '../../src/base/units.ts';
import { NodeClock } from '../../src/io/node/node-clock.ts';
import { NodeDisk } from '../../src/io/node/node-disk.ts';
import { readManifest, verifyBackup } from '../../src/store/backup/verify-backup.ts';
import type { DerivedState } from '../../src/store/derived/derived-state.ts';
import { MemoryKvStore } from '../../src/store/derived/memory-kv-store.ts';
import { openDerivedState } from '../../src/store/derived/open-derived-state.ts';
import { rederive } from '../../src/store/derived/rederive.ts';
import type { CommitLog } from '../../src/store/log/commit-log.ts';
import { openCommitLog } from '../../src/store/log/open-commit-log.ts';
import { installSnapshot } from '../../src/store/snapshot/install-snapshot.ts';
import { SnapshotFiles } from '../../src/store/snapshot/snapshot-files.ts';
import { decodeCommandRecord, encodeCommandRecord } from '../../src/store/tables/commands.ts';
import { TestLog } from '../store/command-log.ts';
import { bytesOf, sourceOf } from '../store/rows.ts';
import { COMMANDS, ENTRIES } from './sample-commands.ts';

interface StateFixture {
  readonly entries: readonly {
    readonly payloadOffset: number;
    readonly payload: string;
    readonly results: readonly object[];
    readonly digest: string;
  }[];
  readonly rows: readonly (readonly [string, string])[];
  readonly snapshot: readonly string[];
}

function fixture<T>(name: string): T {
  const bytes = readFileSync(`test/compat/c32f520/${name}.json.gz`);
  return JSON.parse(gunzipSync(bytes).toString()) as T;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function rowsOf(store: MemoryKvStore): StateFixture['rows'] {
  const rows = [...store.range('\x01', '\xff')];
  return rows.map(({ key, value }) => [hex(Buffer.from(key, 'latin1')), hex(value)]);
}

async function opened(kv: MemoryKvStore, durableIndexMax = 0): Promise<DerivedState> {
  const onEvent = (event: object) => assert.fail(JSON.stringify(event));
  return openDerivedState({ kv, durableIndexMax: LogIndex(durableIndexMax), onEvent });
}

test('every kind of command has the bytes that it had', () => {
  const records = fixture<readonly string[]>('commands');
  assert.equal(records.length, COMMANDS.length);
  for (const [i, command] of COMMANDS.entries()) {
    assert.equal(hex(encodeCommandRecord(command)), records[i], command.kind);
    assert.deepEqual(decodeCommandRecord(Buffer.from(records[i]!, 'hex')), command);
  }
});

/** Results exist in memory only. That of a message had its id in c32f520 and has its size now; the rows hold both. */
function comparable(results: unknown): unknown {
  return JSON.parse(
    JSON.stringify(results, (_, value) =>
      value?.kind === 'messageStored'
        ? { ...value, messageId: undefined, sizeBytes: undefined }
        : value,
    ),
  );
}

test('the same log comes to the same results, digests, rows and snapshot', async () => {
  const wanted = fixture<StateFixture>('state');
  const log = new TestLog();
  const kv = new MemoryKvStore();
  const state = await opened(kv);
  for (const [i, recordsOf] of ENTRIES.entries()) {
    const entry = log.append(...recordsOf(log));
    const { payload, payloadOffset, results, digest } = wanted.entries[i]!;
    assert.equal(hex(entry.payload), payload, `entry ${entry.index}`);
    assert.equal(entry.payloadOffset, payloadOffset);
    assert.deepEqual(comparable(state.apply(entry)), comparable(results));
    assert.equal(state.digest(), digest, `digest after entry ${entry.index}`);
  }
  const snapshot = await bytesOf(await state.takeSnapshot());
  await state.close();
  assert.deepEqual(snapshot.map(hex), wanted.snapshot);
  assert.deepEqual(rowsOf(kv), wanted.rows);
});

test('a snapshot and a database of then go on as if they were of today', async () => {
  const { entries, rows, snapshot } = fixture<StateFixture>('state');
  const log = new TestLog();
  for (const recordsOf of ENTRIES) log.append(...recordsOf(log));
  const installed = new MemoryKvStore();
  const chunks = snapshot.map((chunk) => Buffer.from(chunk, 'hex'));
  await installSnapshot(installed, sourceOf(chunks, log.entries));
  const copied = new MemoryKvStore();
  const bytes = ([key, value]: readonly [string, string]) =>
    [Buffer.from(key, 'hex').toString('latin1'), Buffer.from(value, 'hex')] as const;
  await copied.commit(new Map(rows.map(bytes)));
  const next = log.append({ kind: 'topicDelete', topic: 'a' });
  const states = await Promise.all([installed, copied].map((kv) => opened(kv, entries.length)));
  for (const state of states) {
    assert.equal(state.appliedIndex, entries.length);
    assert.equal(state.digest(), entries.at(-1)?.digest);
    assert.deepEqual(state.apply(next), [{ kind: 'topicDeleted', existed: true }]);
  }
  assert.equal(states[0]!.digest(), states[1]!.digest());
  await Promise.all(states.map((state) => state.close()));
});

function unpacked(t: TestContext, name: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-compat-'));
  t.after(() => rmSync(directory, { recursive: true }));
  for (const [path, content] of Object.entries(fixture<Record<string, string>>(name))) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), Buffer.from(content, 'base64'));
  }
  return directory;
}

async function openedLog(disk: NodeDisk, directory: string): Promise<CommitLog> {
  const identity = { clusterId: 'golden', groupId: 'g1', nodeId: 'n1', segmentSizeBytes: 65_536 };
  return openCommitLog(disk, {
    directory,
    identity: identity as CommitLog['identity'],
    clock: new NodeClock(),
    mintUuid: () => assert.fail('the directory has an identity'),
    mintBootId: () => '0123456789abcdef',
    onFatal: (error) => assert.fail(error),
  });
}

test('a directory whose log has lost its beginning opens whole, and its rows are those of its log', async (t) => {
  const directory = unpacked(t, 'directory');
  const disk = new NodeDisk();
  t.after(() => disk.close());
  const log = await openedLog(disk, directory);
  const { base, entries } = log.recovered;
  const durableIndexMax = LogIndex(entries.at(-1)!.index);
  const onEvent = (event: object) => assert.fail(JSON.stringify(event));
  assert.ok((base.desc?.last.index ?? 0) > 0, 'the beginning is gone');
  const state = await openDerivedState({ directory, disk, durableIndexMax, onEvent });
  const files = await SnapshotFiles.open({ disk, replicaDirectory: directory, onEvent });
  const snapshot = files.newest;
  assert.ok(snapshot !== null && state.appliedIndex >= snapshot.appliedIndex);
  assert.deepEqual(
    state.topics().map(({ topic }) => topic),
    ['gone', 'orders'],
  );
  assert.equal(state.progress('g', 'orders', 0).inFlight.length, 0);
  assert.equal(state.findByKey('orders', 'K', 9).length, 6);
  const { appliedIndex } = snapshot;
  const comparison = await rederive({
    ...{ log, live: state, scratch: new MemoryKvStore() },
    from: { appliedIndex, chunks: () => files.chunks(appliedIndex) },
    onProgress: () => {},
    breathe: async () => {},
  });
  assert.deepEqual(comparison.differences, []);
  assert.ok(comparison.rowCount > 100);
  await state.close();
  await log.close();
});

test('a backup of then is verified byte by byte', async (t) => {
  const directory = unpacked(t, 'backup');
  const disk = new NodeDisk();
  const found = await readManifest(disk, directory);
  assert.ok('manifest' in found, JSON.stringify(found));
  const { signal } = new AbortController();
  const { manifest } = found;
  const verified = await verifyBackup({ disk, directory, manifest, signal, onBytes: () => {} });
  assert.equal(verified.state.stateDigest, manifest.stateDigest);
  await disk.close();
});
