/** Each way out of a disaster finds the messages that retention has carried forward (ADR-35). */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { SIGNING_KEY } from '../../../test/broker/archive-scene.ts';
import { MemoryDisk } from '../../../test/memory/memory-disk.ts';
import { MemoryKvStore } from '../../../test/memory/memory-kv-store.ts';
import { aBackupNode } from '../../../test/store/backup-fixture.ts';
import { aCarriedLog, CARRIED_MS } from '../../../test/store/carried-log.ts';
import { openTestLog } from '../../../test/store/log-fixture.ts';
import { planIn, stage, verdictOn } from '../../../test/store/loss-fixture.ts';
import { RECOVERED_GROUP, RECOVERED_IDENTITY } from '../../../test/store/recovery-fixture.ts';
import { LogIndex, NodeId, Term } from '../../base/units.ts';
import { directoryStore } from '../../io/object-store.ts';
import { messageIdOf } from '../../protocol/message/message-record.ts';
import type { ArchiveStanding } from '../../protocol/requests/archive.ts';
import { firstTermOf } from '../../raft/incarnation.ts';
import { Archive } from '../archive/archive.ts';
import { ARCHIVE_LIMITS } from '../archive/limits.ts';
import { messagesOf } from '../archive/read/messages.ts';
import { extentOf } from '../archive/read/moment.ts';
import { ArchiveWriter } from '../archive/write/archive-writer.ts';
import { beginningOf, StreamWriter } from '../archive/write/stream-writer.ts';
import { deriveAcceptedLoss } from './disaster-recovery/loss-derivation.ts';
import { LastState } from './reconcile/last-state.ts';
import { listLoss } from './reconcile/list-loss.ts';
import { lostBranchesOf } from './reconcile/lost-branches.ts';
import { readOldLog } from './reconcile/old-log.ts';
import { SurvivingHistory } from './reconcile/surviving-history.ts';

const { signal } = new AbortController();
const { clusterId, groupId, segmentSizeBytes } = RECOVERED_IDENTITY;
const LOG = aCarriedLog();
const { chain } = LOG;

/** @param lostIndex no directory can read this entry */
async function aDisk(lostIndex?: number) {
  const disk = new MemoryDisk();
  const nodes = ['n1', 'n2', 'n3'];
  const directories = await stage(disk, {
    log: { chain, messages: new Map() },
    lengths: Object.fromEntries(nodes.map((node) => [node, chain.lastIndex])),
    snapshot: { node: 'n1', index: chain.lastIndex },
    rot:
      lostIndex === undefined
        ? []
        : nodes.map((node) => ({ node, index: lostIndex, part: 'body' })),
  });
  return { disk, directories };
}

for (const { what, lostIndex, left, counts } of [
  { what: 'before their copies', lostIndex: LOG.firstIndex, left: [1, 3, 4, 5], counts: [] },
  { what: 'with two copies', lostIndex: LOG.carryIndex, left: [1, 5], counts: [[2, 0]] },
  { what: 'after two copies', lostIndex: LOG.secondIndex, left: [1], counts: [[0, 3]] },
]) {
  test(`the loss of an entry ${what} takes only the carried messages that have no later copy`, async () => {
    const { disk, directories } = await aDisk(lostIndex);
    const plan = planIn(await verdictOn(disk, directories, { from: lostIndex, to: lostIndex }));
    const store = new MemoryKvStore();
    const options = { plan, disk, store, atMs: CARRIED_MS, signal, onEntry: () => {} };
    const { account, state } = await deriveAcceptedLoss(options);
    const offsets = [0, 1, 2, 3, 4, 5].filter((at) => state.messageFrom('a', 0, at) === at);
    deepEqual(offsets, left);
    deepEqual(
      state.progress('g', 'a', 0).inFlight.map(({ queueOffset }) => queueOffset),
      [1],
    );
    deepEqual(
      account.groups.map((each) => [each.unconsumedLostCount, each.unconsumedGivenUpCount]),
      counts,
    );
    await state.close();
  });
}

async function listed(history: SurvivingHistory) {
  const { disk } = await aDisk();
  const directory = '/n1';
  const identity = { ...RECOVERED_IDENTITY, nodeId: NodeId('n1') };
  const log = await openTestLog(disk, { directory, identity });
  log.noteCommitIndex(chain.lastIndex);
  await log.compact({
    ...LOG.base.desc!,
    membership: { index: LogIndex(2), membership: RECOVERED_GROUP },
  });
  await log.close();
  const [branch] = lostBranchesOf(
    [await readOldLog({ disk, directory, signal }, history)],
    history,
  );
  ok(branch !== undefined);
  const last = history.isLost
    ? await LastState.of(branch, new MemoryKvStore(), { disk, signal })
    : undefined;
  let ids = '';
  await listLoss(branch, {
    disk,
    signal,
    last,
    scratch: new MemoryKvStore(),
    onItem: async (item) => {
      if (item.kind !== 'message' || item.found.message.topic !== 'a') return;
      ids += item.isConsumed === true ? '-' : messageIdOf(item.found.message);
    },
  });
  await last?.close();
  return ids;
}

test('the disk of a lost broker group gives its carried messages, once and in order', async () => {
  equal(await listed(new SurvivingHistory({ clusterId, groupId, runs: [], isLost: true })), 'bdef');
});

test('after a failover to a standby that is behind the start of the old log, so does that log', async () => {
  const run = (term: Term, first: number, last: number) => {
    const [firstIndex, lastIndex] = [LogIndex(first), LogIndex(last)];
    return { term, firstIndex, lastIndex, committedIndex: lastIndex, firstCrc: 0, lastCrc: 0 };
  };
  const next = LOG.setUpIndex + 1;
  const runs = [run(Term(1), 1, LOG.setUpIndex), run(firstTermOf(1), next, next)];
  equal(await listed(new SurvivingHistory({ clusterId, groupId, runs })), 'bdef');
});

for (const [when, base, ids] of [
  ['before', { desc: null, headerCrc: 0 }, 'abcdef'],
  ['after', LOG.base, 'bdef'],
] as const) {
  test(`an archive that began ${when} the originals has each carried message once`, async () => {
    const store = directoryStore(new MemoryDisk(), '/a');
    const keys = { signingKey: SIGNING_KEY, masterKey: null };
    const writer = await ArchiveWriter.open(store, clusterId, keys, '');
    const node = await aBackupNode(chain);
    const offer = { ...(await node.begin({} as never, signal)), base, segmentSizeBytes };
    const standing = { brokerGroups: [{ name: groupId, isRetired: false }] };
    const options = { writer, limits: ARCHIVE_LIMITS, signal, onWritten: async () => true };
    await new StreamWriter(options, null, []).copy(
      node,
      '',
      beginningOf(offer, standing as unknown as ArchiveStanding),
      { lastIndex: chain.lastIndex, atMs: CARRIED_MS + 9 },
    );
    const archive = (await Archive.open(store, { publicKey: SIGNING_KEY, masterKey: null }))!;
    const range = { fromMs: 0, toMs: CARRIED_MS + 9, onGap: () => {} };
    let found = '';
    for await (const { message } of messagesOf(archive, await extentOf(archive), 'a', range))
      found += messageIdOf(message);
    equal(found, ids);
  });
}
