/** Starts a replica from an open log and open derived state. */
import { FatalError } from '../base/errors.ts';
import { LogIndex } from '../base/units.ts';
import { describeMembership } from '../protocol/log/membership-codec.ts';
import type { SnapshotDesc } from '../raft/entry.ts';
import {
  APPEND_SIZE_BYTES_MAX,
  ELECTION_TIMEOUT_TICKS_MAX,
  ELECTION_TIMEOUT_TICKS_MIN,
  EXTENT_POLL_TICKS,
  HANDOVER_LAG_BYTES_MAX,
  HEARTBEAT_TICKS,
  IDLE_HEARTBEAT_TICKS,
  INFLIGHT_COUNT_MAX,
  INFLIGHT_SIZE_BYTES_MAX,
  PREFERENCE_TICKS,
  PROGRESS_TIMEOUT_TICKS,
  RECENT_SIZE_BYTES,
  UNCOMMITTED_SIZE_BYTES_MAX,
} from '../raft/limits.ts';
import { RaftCore } from '../raft/raft-core.ts';
import { SwitchableState } from '../store/state/switchable-state.ts';
import { ApplyLoop } from './apply-loop.ts';
import { foundationOf, recoveredMembership } from './membership-in-force.ts';
import { damageIn, exitForDamage } from './repair/damage-exit.ts';
import { LiveRepair } from './repair/live-repair.ts';
import { ReplicaDriver } from './replica-driver.ts';
import type {
  RaftTiming,
  ReplicaOptions,
  ReplicaParts,
  RunningReplica,
} from './replica-options.ts';
import { baseIndexOf, isBehindLog, StateRebuilder } from './snapshot/state-rebuilder.ts';

export type {
  ReplicaEvent,
  RunningReplica,
} from './replica-options.ts';

const DEFAULT_TIMING: RaftTiming = {
  heartbeatTicks: HEARTBEAT_TICKS,
  idleHeartbeatTicks: IDLE_HEARTBEAT_TICKS,
  electionTimeoutTicksMin: ELECTION_TIMEOUT_TICKS_MIN,
  electionTimeoutTicksMax: ELECTION_TIMEOUT_TICKS_MAX,
  progressTimeoutTicks: PROGRESS_TIMEOUT_TICKS,
  extentPollTicks: EXTENT_POLL_TICKS,
  preferenceTicks: PREFERENCE_TICKS,
};

/**
 * Applies what is proven committed, then joins the group. If derived state needs a snapshot that is not here, or
 * whose entries are not all here, the replica joins as a follower and fetches them. If there is much to apply and the
 * group has other voters, it joins first, because they need its copy of the log (building.ts).
 */
export async function startReplica(given: ReplicaOptions): Promise<RunningReplica> {
  const { log, members, repairClient: client } = given;
  const onFatal = (error: Error): void => {
    const damage = damageIn(error);
    if (damage === null) given.onFatal(error);
    else exitForDamage(log, damage).then(given.onFatal, given.onFatal);
  };
  const known = recoveredMembership(log.recovered, members).membership.members;
  const repair = new LiveRepair({ ...given, members: known, client, onFatal });
  try {
    const state = new SwitchableState(given.state);
    const replica = await joinGroup({ ...given, state, repair, onFatal });
    repair.follow(() => replica.status().membership.membership.members);
    return replica;
  } catch (error) {
    repair.stop();
    const damage = damageIn(error);
    throw damage === null ? error : await exitForDamage(log, damage);
  }
}

async function joinGroup(options: ReplicaParts): Promise<RunningReplica> {
  const { log, state, identity, members } = options;
  const base = foundationOf(log.recovered, members);
  const commitIndex = provenCommitIndex(options, base);
  log.noteCommitIndex(commitIndex);
  if (!joinsFirst(options, base)) {
    await rebuild(options, commitIndex);
    if (!isBehindLog(options)) await replay(options, commitIndex);
  }
  const { hardState, outline, entries, memberships, hasTornTail } = log.recovered;
  // The core treats entries before the log start as applied; applying waits for the snapshot that covers them.
  const appliedIndex = LogIndex(Math.max(state.appliedIndex, base.last.index));
  const timing = { ...DEFAULT_TIMING, ...options.timing };
  const core = new RaftCore(
    {
      self: identity.nodeId,
      segmentSizeBytes: log.identity.segmentSizeBytes,
      ...timing,
      appendSizeBytesMax: APPEND_SIZE_BYTES_MAX,
      inflightSizeBytesMax: INFLIGHT_SIZE_BYTES_MAX,
      inflightCountMax: INFLIGHT_COUNT_MAX,
      uncommittedSizeBytesMax: UNCOMMITTED_SIZE_BYTES_MAX,
      recentSizeBytes: options.recentSizeBytes ?? RECENT_SIZE_BYTES,
      handoverLagBytesMax: HANDOVER_LAG_BYTES_MAX,
      describeMembership,
    },
    { hardState, base, outline, entries, memberships, commitIndex, appliedIndex, hasTornTail },
    options.random,
  );
  // Core and table have their own records of the entries by now.
  log.releaseRecovered();
  const driver = new ReplicaDriver(options, core, timing.electionTimeoutTicksMin);
  driver.start();
  return driver;
}

function joinsFirst(options: ReplicaParts, base: SnapshotDesc): boolean {
  const { log, state, identity, members, snapshots } = options;
  const { voters } = recoveredMembership(log.recovered, members).membership;
  const lastOldIndex = log.recovered.outline.landmarks.at(-1)?.index ?? 0;
  return (
    Math.max(state.appliedIndex, base.last.index) < lastOldIndex &&
    voters.some((voter) => voter !== identity.nodeId) &&
    (snapshots !== undefined || !isBehindLog(options))
  );
}

/** Rebuilds derived state that is lost or behind the log start, if a local snapshot allows it. */
async function rebuild(options: ReplicaParts, commitIndex: LogIndex): Promise<void> {
  const { log, state, snapshots, onEvent } = options;
  if (!isBehindLog(options)) return;
  if (snapshots === undefined) {
    throw new FatalError(
      'logDamaged',
      `Cannot start: the log begins after entry ${baseIndexOf(log)}, and there are no snapshots`,
    );
  }
  const failures: unknown[] = [];
  const { files, home } = snapshots;
  const rebuilder = new StateRebuilder({
    log,
    state,
    home,
    files,
    beforeSwitch: async () => {},
    onRebuilt: ({ appliedIndex }) => onEvent({ kind: 'stateRebuilt', index: appliedIndex }),
    onProgress: options.onStartProgress,
    onFatal: (error) => failures.push(error),
  });
  rebuilder.commitTo(commitIndex);
  await rebuilder.idle();
  if (failures.length > 0) throw failures[0];
}

/** Resolves when everything up to `target` is applied and in the database. */
function replay(options: ReplicaParts, target: LogIndex): Promise<void> {
  const { log, state, clock, onStartProgress } = options;
  const from = state.appliedIndex;
  return new Promise((resolve, reject) => {
    const onReady = () => {
      try {
        applyLoop.runSlice();
        const done = state.appliedIndex - from;
        onStartProgress?.({ kind: 'replay', unit: 'entries', done, total: target - from });
        if (state.appliedIndex === target) resolve(applyLoop.close());
      } catch (error) {
        // Every error goes to the caller of `startReplica`.
        reject(error);
      }
    };
    const onEntry = () => {};
    const applyLoop = new ApplyLoop({ log, state, clock, onEntry, onReady, onFatal: reject });
    applyLoop.extendTo(target);
    onReady();
  });
}

/**
 * Applied entries were committed, whatever the headers prove. So were those of a snapshot; and if its last entry is
 * in the log, so are all before it (Raft 5.3, Log Matching).
 */
function provenCommitIndex({ log, state, snapshots }: ReplicaParts, base: SnapshotDesc): LogIndex {
  const { provenCommitIndex, outline, entries } = log.recovered;
  const lastOldIndex = outline.landmarks.at(-1)?.index ?? base.last.index;
  const ends = (snapshots?.files.all ?? []).filter(({ appliedIndex, appliedTerm }) => {
    return entries[appliedIndex - lastOldIndex - 1]?.term === appliedTerm;
  });
  const endIndexes = ends.map(({ appliedIndex }) => appliedIndex);
  const proven = LogIndex(
    Math.max(provenCommitIndex, state.appliedIndex, lastOldIndex, ...endIndexes),
  );
  const { lastIndex } = log;
  if (proven > lastIndex) {
    throw new FatalError(
      'logDamaged',
      `Cannot start: the log ends at entry ${lastIndex}, but entry ${proven} was committed and is gone`,
    );
  }
  return proven;
}
