/** The core keeps descriptors of recent entries only, and asks the driver for those that a slow peer needs. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ENTRY_SIZE_BYTES, effectsOf, N2, N3, sent } from '../../test/raft-bench/builders.ts';
import { aSettledLeader } from '../../test/raft-bench/harness.ts';
import { LogIndex } from '../base/units.ts';
import type { EntryDesc } from './entry.ts';

const RECENT_COUNT = 3;

/** N2 has everything. N3 has the first entry, and what was sent to it since is lost. */
function leaderFarAhead(count = 20) {
  const harness = aSettledLeader({ config: { recentSizeBytes: RECENT_COUNT * ENTRY_SIZE_BYTES } });
  const entries: EntryDesc[] = [];
  for (let i = 0; i < count; i++) {
    entries.push(...effectsOf(harness.propose(), 'persist').flatMap((write) => write.entries));
    harness.persist();
    harness.accept(N2);
  }
  harness.step({ kind: 'peerUnreachable', peer: N3 });
  const answer = () => harness.answer(N3, { last: 1, durable: 1 });
  const read = (some: readonly EntryDesc[]) =>
    harness.step({ kind: 'entriesRead', peer: N3, entries: some });
  return { harness, entries, answer, read };
}

test('however long the log, only the recent entries have descriptors, and all have terms', () => {
  for (const count of [20, 100]) {
    const { core, status } = leaderFarAhead(count).harness;
    const indexes = Array.from({ length: status.lastIndex }, (_, at) => LogIndex(at + 1));
    equal(indexes.filter((index) => core.entryAt(index) !== null).length, RECENT_COUNT);
    ok(indexes.every((index) => core.termAt(index) === status.term));
  }
});

test('old entries are asked for once, and sent when they arrive', () => {
  const { harness, entries, answer, read } = leaderFarAhead();
  const [asked] = effectsOf(answer(), 'readEntries');
  deepEqual([asked?.from, asked?.to], [2, harness.status.lastIndex - RECENT_COUNT]);
  deepEqual(effectsOf(answer(), 'readEntries'), []);
  const [append] = sent(read(entries.slice(0, 2)), 'appendRequest');
  deepEqual(append?.message.entries, entries.slice(0, 2));
  equal(effectsOf(harness.accept(N3, 3), 'readEntries')[0]?.from, 4);
});

test('entries that the peer has accepted meanwhile are not sent', () => {
  const { harness, entries, answer, read } = leaderFarAhead();
  answer();
  harness.accept(N3, 6);
  const effects = read(entries.slice(0, 2));
  deepEqual(sent(effects, 'appendRequest'), []);
  equal(effectsOf(effects, 'readEntries')[0]?.from, 7);
});

test('a failed read is repeated when the peer answers next, and not at once', () => {
  const { answer, read } = leaderFarAhead();
  answer();
  deepEqual(read([]), []);
  equal(effectsOf(answer(), 'readEntries').length, 1);
});

test('the lag of a peer among old entries is estimated closely', () => {
  const { harness } = leaderFarAhead(100);
  harness.accept(N3, 95);
  const exactBytes = (harness.status.lastIndex - 95) * ENTRY_SIZE_BYTES;
  const { lagBytes } = harness.peer(N3);
  ok(lagBytes >= exactBytes && lagBytes < 2 * exactBytes, `${lagBytes} for ${exactBytes}`);
});
