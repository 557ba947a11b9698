/** A process of a node, from its start to its end, and how it boots: as bin/ does it. */

import { advance, LogIndex } from '../../src/base/units.ts';
import type { Admin } from '../../src/broker/group/admin/admin.ts';
import { type BootstrapResult, bootstrap } from '../../src/node/broker/bootstrap.ts';
import type { Message } from '../../src/raft/messages.ts';
import { committedEntryOf } from '../../src/replica/committed-entry.ts';
import type {
  PeerEvent,
  PeerReceiver,
  PeerTransport,
} from '../../src/replica/peers/peer-transport.ts';
import type { GroupMember } from '../../src/replica/replica.ts';
import type { SnapshotParts } from '../../src/replica/snapshot/snapshot-coordinator.ts';
import {
  type ReplicaEvent,
  type RunningReplica,
  startReplica,
} from '../../src/replica/start-replica.ts';
import { type CommitLog, EntriesGone } from '../../src/store/log/commit-log.ts';
import { openCommitLog } from '../../src/store/log/open-commit-log.ts';
import type { Scrubber } from '../../src/store/log/scrub/scrubber.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import {
  type OpenDerivedStateOptions,
  openDerivedState,
} from '../../src/store/state/open-derived-state.ts';
import { SnapshotFiles } from '../../src/store/state/snapshot/snapshot-files.ts';
import type { Server } from '../law/world/cluster.ts';
import { JOINER_SECURITY, SILENT, type SimulatedNode } from '../law/world/simulated-node.ts';
import { memoryHome } from '../memory/memory-home.ts';
import { LATER_PROGRAM, laterRecord } from '../replica/later-program.ts';
import { MemoryPeers } from '../replica/memory-peer-transport.ts';
import { AdminLink } from './admin-link.ts';
import type { Moment } from './fault-script.ts';
import { CallersNetwork } from './faulty-network.ts';
import type { MemoryForwarder } from './memory-forwarder.ts';
import type { NodeClock } from './node-clock.ts';
import { withOverrides } from './planted/with-overrides.ts';
import { RetentionWatch } from './retention-watch.ts';
import { repairClientOf, repairFirst, scrub } from './rot-watch.ts';
import { serve } from './serve.ts';
import { buildingSlowly } from './slow-builder.ts';
import { addressOf, type StackNode } from './stack-node.ts';
import { snapshotLimitsOf, timingOf } from './timing.ts';

export const STORE_DIRECTORY = '/store';
/** Small, so that applying and peers read from the disk as well. */
const TAIL_CACHE_SIZE_BYTES = 24 * 1024;
const REPLAYED_SIZE_BYTES_MAX = 64 * 1024;

export interface Incarnation {
  readonly clock: NodeClock;
  readonly died: Promise<'died'>;
  readonly die: () => void;
  isAlive: boolean;
  isStopping: boolean;
  log: CommitLog | null;
  state: DerivedState | null;
  files: SnapshotFiles | null;
  peers: MemoryPeers | null;
  replica: RunningReplica | null;
  /** null also where a host has put its own node on the replica. */
  server: (Server & SimulatedNode) | null;
  forwarder: MemoryForwarder | null;
  admin: Pick<Admin, 'answer' | 'close'> | null;
  /** Only a node with rot has one. */
  scrubber?: Scrubber;
}

export async function bootNode(node: StackNode, running: Incarnation): Promise<void> {
  const { observer, segmentSizeBytes, bugs } = node.world;
  const { nodeId } = node;
  const { clock } = running;
  const founded = await foundingOf(node, running);
  if (!running.isAlive) return;
  const { clusterId, groupId } = founded;
  const identity = { clusterId, groupId, nodeId, segmentSizeBytes };
  const opened = await openCommitLog(node.disk, {
    directory: STORE_DIRECTORY,
    identity,
    clock,
    mintUuid: () => founded.storeUuid ?? node.mintUuid(),
    mintBootId: () => node.mintBootId(),
    tailCacheSizeBytes: TAIL_CACHE_SIZE_BYTES,
    rules: bugs.storeRules,
    indexSizes: node.world.indexSizes,
    onIndexDamage: (path) => observer.violation('F3', `${nodeId} found ${path} damaged`),
    mayAskPeers: node.hasRot && node.standing.kind === 'member',
    onFatal: (error: unknown) => node.onFatal(running, error),
  }).catch((error: unknown) => repairFirst(node, running, founded.members, error));
  if (!running.isAlive) return;
  const paced = node.world.buildsSlowly ? buildingSlowly(opened, clock) : opened;
  const log = bugs.wrapLog(watched(node, paced));
  running.log = log;
  observer.onBoot(node.storeName, log.recovered);
  node.onLogOpened(log);
  const kv = await node.openKv();
  if (!running.isAlive) return;
  const { base, entries } = log.recovered;
  const stateOptions: OpenDerivedStateOptions = {
    kv,
    durableIndexMax: LogIndex(entries.at(-1)?.index ?? base.desc?.last.index ?? 0),
    onEvent: (event) => observer.violation('F3', `${nodeId}: ${JSON.stringify(event)}`),
    rules: node.program,
  };
  const state = bugs.wrapState(await openDerivedState(stateOptions));
  if (!running.isAlive) return;
  const files = await SnapshotFiles.open({
    disk: node.disk,
    replicaDirectory: STORE_DIRECTORY,
    onEvent: (event) => observer.violation('F3', `${nodeId}: ${JSON.stringify(event)}`),
  });
  if (!running.isAlive) return;
  running.files = files;
  const { snapshots } = node.world;
  const parts = {
    files,
    home: memoryHome(stateOptions),
    port: snapshots.portOf(nodeId),
    limits: snapshotLimitsOf(node.world),
  };
  await join(node, running, { log, state, snapshots: parts, members: founded.members });
}

/** Where nobody joins, nobody asks: those who founded the group know with whom. */
async function foundingOf(node: StackNode, running: Incarnation): Promise<BootstrapResult> {
  const { world, nodeId, clusterId, joinPlan } = node;
  const { segmentSizeBytes } = world;
  const isFounder = joinPlan === null;
  const founders = world.founderIds.map((id) => ({ nodeId: id, raftAddress: addressOf(id) }));
  const group = { clusterId, groupId: world.host?.groupId ?? 'g', segmentSizeBytes };
  if (world.group === null) return { ...group, members: founders, storeUuid: null };
  const asked = {
    ...group,
    nodeId,
    directory: STORE_DIRECTORY,
    advertised: { raft: addressOf(nodeId) },
    members: isFounder ? founders : [],
    token: joinPlan?.token ?? null,
    join: joinPlan?.addresses ?? [],
  };
  const settled = await bootstrap(asked, {
    disk: node.disk,
    clock: running.clock,
    logger: SILENT,
    connect: (address) => new AdminLink(world, nodeId, running.clock).to(address),
    mintUuid: () => node.mintUuid(),
    security: JOINER_SECURITY,
    signal: new AbortController().signal,
  });
  if (!isFounder && running.isAlive) node.onMoment?.('joins');
  return settled;
}

interface Stored {
  readonly log: CommitLog;
  readonly state: DerivedState;
  readonly snapshots: SnapshotParts;
  /** The founders. */
  readonly members: readonly GroupMember[];
}

async function join(
  node: StackNode,
  running: Incarnation,
  { log, state, snapshots, members }: Stored,
): Promise<void> {
  const { nodeId, world } = node;
  const { observer, bugs } = world;
  const { clock } = running;
  const onFatal = (error: unknown) => node.onFatal(running, error);
  const addresses = { raft: addressOf(nodeId), grpc: `${nodeId}:8081`, http: '' };
  const network = node.isClone ? new CallersNetwork(world.network) : world.network;
  const peers = new MemoryPeers({
    network,
    members,
    addresses,
    clock,
    onFatal,
    log: bugs.wrapPins(log),
    onEvent: (event) => onPeerEvent(node, event),
  });
  running.peers = peers;
  const watch = new RetentionWatch(world, nodeId);
  const replica = await startReplica({
    identity: log.identity,
    members,
    addresses,
    log,
    state,
    snapshots,
    clock,
    onFatal,
    repairClient: repairClientOf(node, running),
    transport: spied(node, peers, watch),
    random: node.raftRandom(),
    ...timingOf(world),
    recentSizeBytes: world.indexSizes.recentSizeBytes,
    onEvent: (event) => {
      onSnapshotEvent(node, event);
      // A membership that was not committed may be lost with its leader, like every entry.
      if (event.kind === 'alarm' && event.id === 'membershipRolledBack') return;
      if (event.kind === 'alarm' && world.isExpectedAlarm(event.id)) return;
      if (event.kind === 'alarm' && world.group?.mayAlarm(event.id) === true) return;
      if (event.kind === 'chainBroken' || event.kind === 'alarm') {
        observer.violation('F3', `${nodeId}: ${JSON.stringify(event)}`);
      }
    },
  });
  if (!running.isAlive) return;
  running.replica = replica;
  running.state = replica.state;
  if (node.hasRot) scrub(node, running);
  if (!node.isClone && replica.snapshotAnswers !== null) {
    world.snapshots.join(nodeId, replica.snapshotAnswers);
  }
  if (node.standing.kind === 'refusesToStart') {
    observer.violation('F2', `${nodeId} starts, although its directory is bad`);
  }
  replica.onApplied((entry) => {
    observer.onApplied(nodeId, entry);
    world.group?.onApplied(node, entry);
    world.host?.onApplied(entry);
    observer.onDigest(nodeId, entry, replica.state.digest());
    watch.onApplied(entry);
  });
  replica.onLeadership((leadership) => {
    // A feature of the later program, as soon as it can be asked for: refused until all nodes have it.
    if (leadership === null || node.program !== LATER_PROGRAM) return;
    void replica.propose({ records: laterRecord(), messageRecordAt: [] });
  });
  replica.onRoleChange(({ role, term }) => {
    if (role !== 'leader') return;
    observer.onLeader(nodeId, term);
    world.group?.onLeader(node, replica.status());
    node.onMoment?.('wins');
  });
  await observeReplayed(node, replica);
  if (!running.isAlive) return;
  if (world.host === null) serve(node, running, watch.around(replica), members);
  else world.host.serve(node, running, watch.around(replica));
}

/** What was committed when everybody died may be applied by a start, to which nobody listens yet. */
async function observeReplayed(node: StackNode, replica: RunningReplica) {
  const { nodeId, world } = node;
  const { log, state } = replica;
  const last = state.appliedIndex;
  for (let next = LogIndex(world.observer.appliedMax + 1); next <= last;) {
    try {
      for (const entry of await log.readEntries(next, last, REPLAYED_SIZE_BYTES_MAX)) {
        const replayed = committedEntryOf(entry);
        world.observer.onApplied(nodeId, replayed);
        world.group?.onApplied(node, replayed);
        world.host?.onApplied(replayed);
        next = advance(entry.desc.index, 1);
      }
    } catch (error) {
      // Compacted meanwhile.
      if (!(error instanceof EntriesGone)) throw error;
      next = error.firstIndex;
    }
  }
}

const MOMENTS: Partial<Record<ReplicaEvent['kind'], Moment>> = {
  snapshotTaken: 'snapshots',
  logCompacted: 'compacts',
  snapshotPulling: 'pulls',
  snapshotInstalled: 'installs',
  stateRebuilt: 'rebuilds',
  readFoundDamage: 'repairs',
};

function onSnapshotEvent(node: StackNode, event: ReplicaEvent): void {
  const { observer } = node.world;
  const moment = MOMENTS[event.kind];
  if (event.kind === 'logCompacted') observer.compactionCount++;
  if (event.kind === 'snapshotInstalled') observer.installCount++;
  if (event.kind === 'logRestored') observer.restoreCount++;
  if (moment === undefined) return;
  observer.note(moment, node.nodeId);
  node.onMoment?.(moment);
}

function spied(node: StackNode, peers: MemoryPeers, watch: RetentionWatch): PeerTransport {
  const { observer, network } = node.world;
  const spiedReceiver = (receiver: PeerReceiver): PeerReceiver => ({
    onMessage: (from, message, entries) => {
      if (network.isDamaged) {
        observer.violation('H28', `a damaged ${message.kind} reached ${node.nodeId}`);
      }
      if (node.world.isImpostor(from)) {
        observer.violation('H21', `${node.nodeId} listens to the wrong ${from}: ${message.kind}`);
      }
      watch.onHeard(from);
      receiver.onMessage(from, message, entries);
    },
    onUnreachable: (peer) => receiver.onUnreachable(peer),
  });
  return {
    start: (receiver) => peers.start(spiedReceiver(receiver)),
    send: (to, message: Message, entryBytes) => {
      observer.onSend(node.storeName, to, message);
      node.world.group?.onSend(node, to, message);
      if (message.kind === 'voteReply' && message.granted) node.onMoment?.('votes');
      if (message.kind === 'appendAccepted') node.onMoment?.('acknowledges');
      peers.send(to, message, entryBytes);
    },
    setMembership: (current) => peers.setMembership(node.world.bugs.wrapRoster(current)),
    dismiss: (removed) => peers.dismiss(removed),
    linkOf: (peer) => peers.linkOf(peer),
    get counters() {
      return peers.counters;
    },
    close: () => peers.close(),
  };
}

function watched(node: StackNode, log: CommitLog): CommitLog {
  return withOverrides(log, {
    persist: (write) => {
      if (write.truncateFrom !== null) {
        node.world.observer.note('cuts', node.nodeId, write.truncateFrom);
        node.onMoment?.('cuts');
      }
      node.world.group?.onPersist(node, write.entries);
      if (write.entries.some(({ desc }) => desc.type === 'config')) node.onMoment?.('decides');
      log.persist(write);
    },
  });
}

function onPeerEvent(node: StackNode, event: PeerEvent): void {
  const { world, nodeId } = node;
  if (event.kind === 'refusedPeer') world.onRefusal(nodeId, event.code, event.sentence);
  if (event.kind === 'corruptFrame' && world.network.flippedCount === 0) {
    world.observer.violation('H28', `${nodeId} found a damaged frame: ${event.problem}`);
  }
}
