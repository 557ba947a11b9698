/** Which entries of old directories count as lost, for logs of several segments in every form that a disaster leaves. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/memory/memory-disk.ts';
import { MemoryKvStore } from '../../../../test/memory/memory-kv-store.ts';
import { appendRecords, messageRecord } from '../../../../test/store/inspect-fixture.ts';
import {
  baseAt,
  EntryChain,
  openTestLog,
  persisted,
  TINY_INDEX_SIZES,
} from '../../../../test/store/log-fixture.ts';
import {
  aGroupLog,
  RECOVERED_GROUP,
  RECOVERED_IDENTITY,
} from '../../../../test/store/recovery-fixture.ts';
import { LogIndex, NodeId, QueueOffset, Term } from '../../../base/units.ts';
import { decodeEntryHeader } from '../../../protocol/log/entry-codec.ts';
import type { TermRun } from '../../../protocol/requests/reconcile.ts';
import { firstTermOf } from '../../../raft/incarnation.ts';
import { encodeCommandRecord } from '../../state/features/commands.ts';
import { listLoss } from './list-loss.ts';
import { lostBranchesOf, missingVotersOf } from './lost-branches.ts';
import type { LostItem } from './lost-items.ts';
import { readOldLog } from './old-log.ts';
import { SurvivingHistory } from './surviving-history.ts';

const { clusterId, groupId, segmentSizeBytes } = RECOVERED_IDENTITY;
const { signal } = new AbortController();

/** A copy of the log that goes on. Two messages fill a segment. Each entry proves the one before it, or `provenIndex`. */
function after(log: EntryChain, term: number, names: string, provenIndex?: number): EntryChain {
  const chain = new EntryChain(segmentSizeBytes);
  chain.entries.push(...log.entries);
  for (const name of names) {
    const queueOffset = name.charCodeAt(0);
    const plan = { topic: 'orders', queueId: 0, queueOffset, body: name.repeat(1_500) };
    const entry = { term: Term(term), leaderCommit: LogIndex(provenIndex ?? chain.lastIndex) };
    appendRecords(chain, [{ bytes: messageRecord(plan), kind: 'message' }], entry);
  }
  return chain;
}

function failedOver(log: EntryChain, incarnation = 1): EntryChain {
  const chain = after(log, 0, '');
  chain.append({ payload: new Uint8Array(0), term: firstTermOf(incarnation), type: 'noop' });
  return chain;
}

function historyOf(log: EntryChain, fromIndex = 1): SurvivingHistory {
  const runs = new Map<Term, TermRun>();
  for (const { desc, bytes } of log.entries.slice(fromIndex - 1)) {
    const decoded = decodeEntryHeader(bytes);
    ok(decoded.kind === 'header');
    const { headerCrc, leaderCommit: committedIndex } = decoded.header;
    const { term, index } = desc;
    const first = runs.get(term) ?? { term, firstIndex: index, firstCrc: headerCrc };
    runs.set(term, { ...first, lastIndex: index, lastCrc: headerCrc, committedIndex });
  }
  return new SurvivingHistory({ clusterId, groupId, runs: [...runs.values()] });
}

interface Directory {
  readonly log: EntryChain;
  /** Retention has removed the segments before this message. */
  readonly from?: string;
  readonly damaged?: string;
}

function entryOf({ entries }: EntryChain, name: string) {
  return entries.find(({ bytes }) => Buffer.from(bytes).includes(name.repeat(100)))!.desc;
}

async function diskWith(directories: readonly Directory[]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  for (const [at, { log, from, damaged }] of directories.entries()) {
    const identity = { ...RECOVERED_IDENTITY, nodeId: NodeId(`n${at + 1}`) };
    const directory = `/n${at + 1}`;
    const store = await openTestLog(disk, { directory, identity, indexSizes: TINY_INDEX_SIZES });
    const hardState = { term: log.at(log.lastIndex).desc.term, votedFor: null };
    await persisted(store, { hardState, entries: log.entries });
    const startOf = (name: string) =>
      Math.floor(entryOf(log, name).physicalOffset / segmentSizeBytes) * segmentSizeBytes;
    if (from !== undefined) {
      const { desc } = baseAt(log, startOf(from));
      store.noteCommitIndex(desc!.last.index);
      const membership = { index: LogIndex(2), membership: RECOVERED_GROUP };
      await store.compact({ ...desc!, membership });
    }
    await store.close();
    if (damaged === undefined) continue;
    const path = `${directory}/data/${String(startOf(damaged)).padStart(20, '0')}.seg`;
    disk.rot(
      path,
      (entryOf(log, damaged).physicalOffset % segmentSizeBytes) + 500,
      Uint8Array.of(0),
    );
  }
  return disk;
}

/** @returns each message by its letter, followed by `?` unless it is committed, and `_` for unreadable entries */
async function lossOf(history: SurvivingHistory, ...directories: readonly Directory[]) {
  const disk = await diskWith(directories);
  const logs = await Promise.all(
    directories.map((_, at) => readOldLog({ disk, directory: `/n${at + 1}`, signal }, history)),
  );
  const items: LostItem[] = [];
  const onItem = async (item: LostItem) => void items.push(item);
  for (const branch of lostBranchesOf(logs, history)) {
    await listLoss(branch, { disk, signal, onItem, scratch: new MemoryKvStore() });
  }
  const letters = items.map((item) => {
    if (item.kind !== 'message') return item.kind === 'unreadable' ? '_' : '';
    return String.fromCharCode(item.found.message.queueOffset) + (item.isCommitted ? '' : '?');
  });
  return { text: letters.join(''), items, missing: missingVotersOf(logs, history) };
}

const KEPT = after(aGroupLog(0), 1, 'abcde');
const SURVIVORS = historyOf(failedOver(KEPT));

test('the entries after the fork are lost, and the last one is not proven committed', async () => {
  const { text, missing } = await lossOf(SURVIVORS, { log: after(after(KEPT, 1, 'fg'), 2, 'hi') });
  deepEqual([text, missing], ['fghi?', ['n2', 'n3']]);
});

test('a directory that was behind has lost nothing, and says that others may have', async () => {
  const { text, missing } = await lossOf(SURVIVORS, { log: after(aGroupLog(0), 1, 'abc') });
  deepEqual([text, missing], ['', ['n2', 'n3']]);
});

test('directories fill in each other, and two of three voters make the list complete', async () => {
  const [short, long] = [after(KEPT, 1, 'fghij'), after(KEPT, 1, 'fghijkl')];
  equal((await lossOf(SURVIVORS, { log: long, damaged: 'g' })).text, '_fhijkl?');
  equal((await lossOf(SURVIVORS, { log: long, from: 'i' })).text, '_ijkl?');
  for (const best of [{ damaged: 'g' }, { from: 'i' }]) {
    const { text, missing } = await lossOf(SURVIVORS, { log: short }, { log: long, ...best });
    deepEqual([text, missing], ['fghijkl?', []]);
  }
});

test('the tail of a deposed leader is unknown, until a commit proves that it lost', async () => {
  const deposed = { log: after(KEPT, 1, 'xy', KEPT.lastIndex) };
  equal((await lossOf(SURVIVORS, deposed)).text, 'x?y?');
  const unproven = after(KEPT, 2, 'fg', KEPT.lastIndex);
  equal((await lossOf(SURVIVORS, deposed, { log: unproven })).text, 'f?g?x?y?');
  const proven = after(KEPT, 2, 'fgh');
  equal((await lossOf(SURVIVORS, deposed, { log: proven })).text, 'fgh?');
  equal((await lossOf(historyOf(failedOver(proven)), deposed)).text, '');
});

test('committed entries are lost where the standby kept the tail of a deposed leader', async () => {
  const standby = failedOver(after(KEPT, 3, 'xyzw', KEPT.lastIndex));
  const main = after(after(KEPT, 2, 'f', KEPT.lastIndex), 4, 'gh');
  equal((await lossOf(historyOf(standby), { log: main })).text, 'fgh?');
});

test('each directory is compared with the failover that ended its incarnation', async () => {
  const second = after(failedOver(KEPT), firstTermOf(1) + 1, 'mno');
  const third = historyOf(after(failedOver(second, 2), firstTermOf(2) + 1, 'st'));
  const lostTwice = [after(KEPT, 1, 'fghijkl'), after(second, firstTermOf(1) + 1, 'pq')];
  equal((await lossOf(third, ...lostTwice.map((log) => ({ log })))).text, 'pq?fghijkl?');
  const member = after(failedOver(second, 2), firstTermOf(2) + 1, 'stu');
  equal((await lossOf(third, { log: member })).text, '');
  await rejects(lossOf(SURVIVORS, { log: member }), /records a later site failover/);
  const rival = after(failedOver(after(aGroupLog(0), 1, 'abc')), firstTermOf(1) + 1, 'vw');
  await rejects(lossOf(historyOf(second), { log: rival }), /a different history/);
});

test('terms that had expired at the failover count as kept; an unrecorded fork is refused', async () => {
  const kept = after(KEPT, 2, 'fg');
  const history = historyOf(failedOver(kept), kept.lastIndex);
  equal((await lossOf(history, { log: KEPT })).text, '');
  equal((await lossOf(history, { log: after(kept, 2, 'hi') })).text, 'hi?');
  const blind = historyOf(failedOver(kept), kept.lastIndex + 1);
  await rejects(lossOf(blind, { log: after(kept, 2, 'hi') }), /was not recorded/);
});

test('an acknowledgement names a message from far before the fork, if a directory has it', async () => {
  const log = after(KEPT, 1, '');
  const deliveries = [{ queueId: 0, queueOffset: QueueOffset('a'.charCodeAt(0)), deliveryId: 'd' }];
  const bytes = encodeCommandRecord({
    kind: 'acknowledge',
    group: 'g',
    topic: 'orders',
    deliveries,
  });
  appendRecords(log, [{ bytes, kind: 'command' }]);
  const isNamed = async (...directories: readonly Directory[]) => {
    const [item, ...others] = (await lossOf(SURVIVORS, ...directories)).items;
    ok(item?.kind === 'acknowledgement' && others.length === 0);
    return item.about !== null;
  };
  equal(await isNamed({ log }), true);
  equal(await isNamed({ log, from: 'e' }), false);
  equal(await isNamed({ log, from: 'e' }, { log: KEPT }), true);
});
