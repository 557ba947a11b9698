import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { extent } from '../../../test/extent.ts';
import { settled } from '../../../test/memory/manual-clock.ts';
import { staleTwinOf } from '../../../test/replica/memory-repair-client.ts';
import { type RepairingLog, RepairingLogs } from '../../../test/replica/repairing-logs.ts';
import { baseAt, baseBehind, oneSegment, persisted } from '../../../test/store/log-fixture.ts';
import { MIB } from '../../base/sizes.ts';
import { advance, LogIndex, Term } from '../../base/units.ts';
import { headerCrcOf } from '../../protocol/log/entry-codec.ts';
import { EntriesGone, type StoredEntry } from '../../store/log/commit-log.ts';
import { DamagedEntries } from '../../store/log/log-repairs.ts';
import { standardStoreRules } from '../../store/log/store-rules.ts';
import {
  FIRST_ASK_MS_MAX,
  LASTING_GAP_MS,
  LIVE_REPAIR_PAUSE_MS_MAX,
  READ_WAITS_FOR_REPAIR_MS,
} from './limits.ts';

const VICTIM = LogIndex(5);

function spoil(logs: RepairingLogs, own: RepairingLog, index = VICTIM): void {
  logs.flip(own, logs.chain.at(index).desc.physicalOffset + 70);
}

function readVictim(logs: RepairingLogs, { log }: RepairingLog): Promise<Uint8Array> {
  const { physicalOffset, sizeBytes } = logs.chain.at(VICTIM).desc;
  return log.readRecord(physicalOffset, sizeBytes);
}

function assertWhole(logs: RepairingLogs, own: RepairingLog, right: Buffer): void {
  assert.ok(logs.bytesOf(own).equals(right), 'the bytes are those that were written');
  assert.deepEqual([own.repair.status.damage, own.repair.status.blockCount], [null, 0]);
  assert.deepEqual(own.repair.tasks, []);
  assert.deepEqual(own.failures, []);
}

function joined(entries: readonly StoredEntry[]): Buffer {
  return Buffer.concat(entries.map(({ bytes }) => bytes));
}

const aHarm = fc.record({
  kind: fc.constantFrom('bit', 'zeros', 'stale', 'lostPage', 'short', 'missing', 'unseen'),
  share: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
});
type Harm = typeof aHarm extends fc.Arbitrary<infer Value> ? Value : never;

/** Within the three full segments. */
async function harm(logs: RepairingLogs, own: RepairingLog, { kind, share }: Harm): Promise<void> {
  const { disk } = own;
  const offset = Math.floor(share * 3 * logs.segmentSizeBytes);
  const [path, position] = [logs.pathAt(offset), offset % logs.segmentSizeBytes];
  if (!disk.paths.includes(path) || disk.fileAt(path).sizeBytes < logs.segmentSizeBytes) return;
  const zeros = new Uint8Array(Math.min(3_000, logs.segmentSizeBytes - position));
  const { entries } = logs.chain;
  const at = entries.findLastIndex(({ desc }) => desc.physicalOffset <= offset);
  const [before, entry] = [entries[at - 1], entries[at]];
  if (kind === 'bit') logs.flip(own, offset);
  else if (kind === 'zeros') disk.rot(path, position, zeros);
  else if (kind === 'unseen')
    disk.rotUnseen(path, position, zerosKeepingRot(logs, offset, zeros.length));
  else if (kind === 'lostPage') own.lostPages.add(`${path}@${position - (position % 4096)}`);
  else if (kind === 'short') await disk.writeFile(path, disk.contentOf(path).slice(0, position));
  else if (kind === 'missing') disk.vanish(path);
  else if (before !== undefined && entry?.desc.type === 'data') {
    const twin = staleTwinOf(entry, headerCrcOf(before.bytes));
    disk.rot(path, entry.desc.physicalOffset % logs.segmentSizeBytes, twin.bytes);
  }
}

/**
 * Zeros, but for the bytes that are already wrong. Plain zeros would mend a filler on the device and leave
 * its wrong bit in the page cache alone, which is a fault of memory and not of a disk.
 */
function zerosKeepingRot(logs: RepairingLogs, offset: number, sizeBytes: number): Uint8Array {
  const read = ({ disk }: RepairingLog) =>
    disk.fileAt(logs.pathAt(offset)).read(offset % logs.segmentSizeBytes, sizeBytes);
  const right = read(logs.at(1));
  return read(logs.at(0)).map((byte, at) => (byte === right[at] ? 0 : byte));
}

const IN_A_FILLER = 0.9935;
const TWO_HARMS_IN_A_FILLER: Harm[] = [
  { kind: 'bit', share: IN_A_FILLER },
  { kind: 'unseen', share: IN_A_FILLER },
];

test('whatever is damaged, reads give the right bytes, and one pass restores every byte', async () => {
  const harms = fc.array(aHarm, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.asyncProperty(harms, fc.boolean(), fc.boolean(), async (all, readsFirst, hasOldEntries) => {
      const logs = await RepairingLogs.opened({ hasOldEntries });
      const own = logs.at(0);
      const right = logs.bytesOf(own);
      for (const each of all) await harm(logs, own, each);
      if (readsFirst) assert.ok(joined(await logs.readAll(own)).equals(joined(logs.chain.entries)));
      await logs.scrub(own);
      assertWhole(logs, own, right);
      assert.equal(await logs.scrub(own), 0, 'the device has them');
    }),
    { numRuns: extent(50, 1_000), examples: [[TWO_HARMS_IN_A_FILLER, false, false]] },
  );
});

test('replicas with damage in different entries repair each other', async () => {
  const places = fc.uniqueArray(fc.integer({ min: 1, max: 30 }), { minLength: 2, maxLength: 8 });
  await fc.assert(
    fc.asyncProperty(places, async (indexes) => {
      const logs = await RepairingLogs.opened({ memberCount: 2 });
      const right = logs.bytesOf(logs.at(0));
      for (const [i, index] of indexes.entries()) {
        logs.flip(logs.at(i % 2), logs.chain.at(index).desc.physicalOffset + 20);
      }
      await Promise.all(logs.all.map((own) => logs.readAll(own)));
      await Promise.all(logs.all.map((own) => logs.scrub(own)));
      for (const own of logs.all) assertWhole(logs, own, right);
    }),
    { numRuns: extent(20, 300) },
  );
});

test('a read gets good bytes, only the damaged entry is fetched, and the repair is reported', async () => {
  const logs = await RepairingLogs.opened();
  const own = logs.at(0);
  spoil(logs, own);
  assert.deepEqual(await readVictim(logs, own), logs.chain.at(VICTIM).bytes);
  const place = { path: logs.pathAt(0), position: 4096, sizeBytes: 4096 };
  assert.deepEqual(own.events.slice(1), [
    { kind: 'logRestored', ...place, entryCount: 1, from: ['n2'] },
  ]);
  assert.equal(own.events[0]?.kind, 'readFoundDamage');
  assert.match(own.repair.status.lastRestored ?? '', /^4096 bytes from byte 4096 of .*, with n2$/);
  assert.ok(own.disk.paths.includes('/store/quarantine/repair-at-4096'));
});

test('one read in a missing segment of several blocks has all of it restored', async () => {
  const logs = await RepairingLogs.opened({ segmentSizeBytes: 3 * MIB, segmentCount: 2 });
  const own = logs.at(0);
  const right = logs.bytesOf(own);
  own.disk.vanish(logs.pathAt(0));
  const middle = LogIndex(Math.floor(logs.chain.lastIndex / 3));
  await own.log.readEntries(middle, middle, 1);
  await settled();
  assertWhole(logs, own, right);
});

test('damage is found behind thousands of small entries in one block', async () => {
  const logs = await RepairingLogs.opened({
    segmentSizeBytes: MIB,
    segmentCount: 0,
    smallCount: 3_000,
    hasOldEntries: false,
  });
  const own = logs.at(0);
  const right = logs.bytesOf(own);
  logs.flip(own, logs.chain.end - 1);
  await logs.scrub(own);
  assertWhole(logs, own, right);
});

test('damage is repaired although the index of its segment is damaged too', async () => {
  const logs = await RepairingLogs.opened();
  const own = logs.at(0);
  const right = logs.bytesOf(own);
  await settled();
  const index = `${logs.pathAt(0)}.index`;
  own.disk.rot(index, 0, new Uint8Array(own.disk.contentOf(index).length));
  spoil(logs, own);
  assert.deepEqual(await readVictim(logs, own), logs.chain.at(VICTIM).bytes);
  assertWhole(logs, own, right);
});

async function afterALie(rules = standardStoreRules) {
  const logs = await RepairingLogs.opened({ rules });
  const [own, liar] = [logs.at(0), logs.at(1)];
  const right = logs.bytesOf(own);
  const twin = staleTwinOf(logs.chain.at(VICTIM), headerCrcOf(logs.chain.at(VICTIM - 1).bytes));
  liar.answer = async () => ({ entries: [twin], committed: twin.desc, firstIndex: LogIndex(1) });
  spoil(logs, own);
  await logs.scrub(own);
  return logs.bytesOf(own).equals(right);
}

test('an entry with valid checksums that does not link to the chain is not written (H5)', async () => {
  assert.equal(await afterALie(), true);
  assert.equal(await afterALie({ ...standardStoreRules, mayRestore: () => true }), false);
});

test('damage that no member can supply is never served, is reported once, and is repaired later', async () => {
  const logs = await RepairingLogs.opened();
  const [own, same, lacking] = [logs.at(0), logs.at(1), logs.at(2)];
  const right = logs.bytesOf(own);
  const { answer } = lacking;
  lacking.answer = async (range) => ({ ...(await answer(range))!, entries: [] });
  for (const each of [own, same]) spoil(logs, each);
  same.repair.stop();
  const damaged = logs.bytesOf(own);
  const failing = assert.rejects(readVictim(logs, own), DamagedEntries);
  await settled();
  await logs.clock.advanceSettling(READ_WAITS_FOR_REPAIR_MS);
  await failing;
  await assert.rejects(readVictim(logs, own), DamagedEntries, 'a later read does not wait');
  assert.ok(logs.bytesOf(own).equals(damaged), 'nothing is written');
  assert.deepEqual(
    own.events.flatMap((event) => (event.kind === 'damageStays' ? [event.why] : [])),
    [['n2: its own copy is damaged', 'n3: it lacks entry 5']],
  );
  assert.match(own.repair.status.damage ?? '', /^entry 5 in .* Not repaired: n2: /);
  lacking.answer = answer;
  await logs.clock.advanceSettling(LIVE_REPAIR_PAUSE_MS_MAX);
  assertWhole(logs, own, right);
});

test('many blocks with lasting damage are tried round-robin, and are all repaired soon after the first', async () => {
  const segmentCount = 30;
  const logs = await RepairingLogs.opened({ segmentCount: segmentCount + 1, memberCount: 2 });
  const [own, other] = [logs.at(0), logs.at(1)];
  const right = logs.bytesOf(own);
  const { answer } = other;
  let askedCount = 0;
  other.answer = async (range) => {
    askedCount++;
    return { ...(await answer(range))!, entries: [] };
  };
  for (let at = 0; at < segmentCount; at++) logs.flip(own, at * logs.segmentSizeBytes + 5_000);
  await logs.scrub(own);
  assert.equal(own.repair.status.blockCount, segmentCount);
  const attemptCount = 2 * segmentCount;
  await logs.clock.advanceSettling(2 * LIVE_REPAIR_PAUSE_MS_MAX);
  askedCount = 0;
  await logs.clock.advanceSettling(attemptCount * LASTING_GAP_MS);
  assert.ok(askedCount >= segmentCount && askedCount <= attemptCount, `${askedCount} attempts`);
  other.answer = answer;
  await logs.clock.advanceSettling(LASTING_GAP_MS);
  assertWhole(logs, own, right);
});

test('the only member fails the read at once, and keeps its log', async () => {
  const logs = await RepairingLogs.opened({ memberCount: 1 });
  const own = logs.at(0);
  spoil(logs, own);
  await assert.rejects(readVictim(logs, own), DamagedEntries);
  await settled();
  assert.match(own.repair.status.damage ?? '', /only member of its broker group$/);
  assert.deepEqual(own.repair.tasks, [{ kind: 'repair', unit: 'blocks', done: 0, total: 1 }]);
  assert.equal(own.log.durable.last.index, logs.chain.lastIndex);
  assert.deepEqual(own.failures, []);
});

test('a member that hangs does not use up the time of a read', async () => {
  const logs = await RepairingLogs.opened();
  logs.at(1).answer = () => new Promise(() => {});
  spoil(logs, logs.at(0));
  const reading = readVictim(logs, logs.at(0));
  await settled();
  await logs.clock.advanceSettling(FIRST_ASK_MS_MAX);
  assert.deepEqual(await reading, logs.chain.at(VICTIM).bytes);
});

test('a missing file that the log still writes to is left to a start', async () => {
  const logs = await RepairingLogs.opened();
  const own = logs.at(0);
  const offsets: number[] = [];
  own.repair.onRestartNeeded(({ physicalOffset }) => offsets.push(physicalOffset));
  own.disk.vanish(logs.pathAt(logs.chain.end));
  await logs.scrub(own);
  assert.deepEqual(offsets, [3 * logs.segmentSizeBytes]);
  assert.ok(!own.disk.paths.includes(logs.pathAt(logs.chain.end)));
});

test('a full disk, or one that loses the write, leaves the damage listed', async () => {
  let fate: 'durable' | 'lost' = 'durable';
  const nature = { failureOf: () => null, syncFate: () => fate, syncsDirectories: true };
  const logs = await RepairingLogs.opened({ disk: { nature } });
  const own = logs.at(0);
  const right = logs.bytesOf(own);
  own.disk.vanish(logs.pathAt(0));
  own.disk.limitTo(0);
  await logs.scrub(own);
  assert.match(own.repair.status.damage ?? '', /the disk is full$/);
  own.disk.limitTo(2 ** 40);
  fate = 'lost';
  await logs.clock.advanceSettling(LIVE_REPAIR_PAUSE_MS_MAX);
  assert.match(own.repair.status.damage ?? '', /replace the disk$/);
  fate = 'durable';
  await logs.clock.advanceSettling(LIVE_REPAIR_PAUSE_MS_MAX);
  assertWhole(logs, own, right);
});

/** Runs `work` once for each step of the disk during a repair, with the repair paused before that step. */
async function atEveryStep(
  index: (logs: RepairingLogs) => LogIndex,
  work: (logs: RepairingLogs, reading: Promise<unknown>) => Promise<void>,
): Promise<void> {
  for (let stepCount = 0, isOver = false; !isOver; stepCount++) {
    let leftCount = Infinity;
    const held: (() => void)[] = [];
    const later = (step: () => void) => (leftCount-- > 0 ? queueMicrotask(step) : held.push(step));
    const logs = await RepairingLogs.opened({ disk: { later }, commitIndex: 50 });
    await settled();
    const victim = index(logs);
    spoil(logs, logs.at(0), victim);
    leftCount = stepCount;
    const { log } = logs.at(0);
    const reading = log.readEntries(victim, victim, 1).catch((error: unknown) => error);
    await settled();
    isOver = held.length === 0;
    leftCount = Infinity;
    for (const step of held) queueMicrotask(step);
    await work(logs, reading);
    await settled();
    assert.deepEqual(logs.at(0).failures, [], `after ${stepCount} steps`);
  }
}

async function assertRightOrGone(logs: RepairingLogs, reading: Promise<unknown>): Promise<void> {
  const read = await reading;
  if (!(read instanceof EntriesGone)) assert.deepEqual(read, [logs.chain.at(VICTIM)]);
  await settled();
  assert.equal(logs.at(0).repair.status.blockCount, 0);
  assert.ok(!logs.at(0).disk.paths.includes(logs.pathAt(0)), 'the file stays removed');
}

test('a compaction at any step of a repair removes the damage', () =>
  atEveryStep(
    () => VICTIM,
    async (logs, reading) => {
      await logs.at(0).log.compact(baseAt(logs.chain, logs.segmentSizeBytes).desc!);
      await assertRightOrGone(logs, reading);
    },
  ));

test('so does the installation of a snapshot', () =>
  atEveryStep(
    () => VICTIM,
    async (logs, reading) => {
      const { desc, headerCrc } = baseBehind(oneSegment(logs.segmentSizeBytes).entries.at(-1)!);
      const last = { index: LogIndex(500), term: Term(1) };
      const endOffset = advance(desc!.endOffset, 20 * logs.segmentSizeBytes);
      await persisted(logs.at(0).log, { base: { desc: { ...desc!, last, endOffset }, headerCrc } });
      await assertRightOrGone(logs, reading);
    },
  ));

test('entries that are cut at any step of their repair are not written again', () =>
  atEveryStep(
    (logs) => logs.chain.lastIndex,
    async (logs, reading) => {
      const { log, disk } = logs.at(0);
      const { physicalOffset, index } = logs.chain.at(logs.chain.lastIndex).desc;
      await persisted(log, { truncateFrom: index });
      await reading;
      await settled();
      const position = physicalOffset % logs.segmentSizeBytes;
      assert.ok(disk.fileAt(logs.pathAt(physicalOffset)).isZeroAt(position, 4096));
    },
  ));

test('the log closes at any step of a repair, and the read ends', () =>
  atEveryStep(
    () => VICTIM,
    async (logs, reading) => {
      logs.at(0).repair.stop();
      await logs.at(0).log.close();
      await reading;
    },
  ));

test('a power cut at any step of a repair damages no other byte', () =>
  atEveryStep(
    () => VICTIM,
    async (logs) => {
      const disk = logs
        .at(0)
        .disk.powerCutKeeping({ sector: (_, at) => at % 2 === 0, name: () => true });
      const [found, right] = [logs.bytesOf({ disk }), logs.bytesOf(logs.at(1))];
      const flipped = logs.chain.at(VICTIM).desc.physicalOffset + 70;
      assert.ok(found.every((byte, at) => at === flipped || byte === right[at]));
    },
  ));
