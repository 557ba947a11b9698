/** Logs the events of the lower layers, one line each, named `area.noun_verb`. */

import { unreachable } from '../../../base/assert.ts';
import type { RegistrationEvent } from '../../../broker/cluster/registration.ts';
import type { PeerEvent } from '../../../replica/peers/peer-transport.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { ReplicaEvent } from '../../../replica/replica-options.ts';
import type { SnapshotEvent } from '../../../replica/snapshot/snapshot-event.ts';
import type { RoomEvent } from '../../../store/log/segments/disk-space.ts';
import type { DerivedEvent } from '../../../store/state/open-derived-state.ts';
import type { SnapshotFileEvent } from '../../../store/state/snapshot/snapshot-files.ts';
import type { Logger } from '../../process/logger.ts';
import { logBackupEvent } from './integrity-logging.ts';
import { logLiveRepairEvent } from './repair-logging.ts';

export function logRoles(logger: Logger, replica: Replica): void {
  replica.onRoleChange(({ role, term, leader }) => {
    logger.info({ event: 'raft.role_changed', role, term, leader }, 'The role changed');
  });
  replica.onLeadership((leadership) => {
    if (leadership === null) logger.warn({ event: 'raft.leadership_lost' }, 'No longer serving');
    else logger.info({ event: 'raft.leadership_gained', ...leadership }, 'Serving as leader');
  });
}

/** The ways in which a node loses its place in the group. */
const EXCLUSIONS = {
  refusedByGroup: [
    'raft.refused_by_group',
    'Most members refuse this node: it stops unless that changes soon',
  ],
  removedFromGroup: [
    'raft.removed_from_group',
    'This node was removed from its broker group and is stopping',
  ],
  superseded: [
    'raft.superseded',
    'The broker group has failed over without this node, which is no longer a member',
  ],
} as const;

export function logReplicaEvent(logger: Logger, event: ReplicaEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'alarm':
      logger.error({ event: 'raft.alarm', ...fields }, 'The core raised an alarm');
      return;
    case 'chainBroken':
      logger.error({ event: 'raft.chain_broken', ...fields }, 'A log copy is damaged or foreign');
      return;
    case 'membershipChanged':
      logger.info({ event: 'raft.membership_changed', ...fields }, 'The membership has changed');
      return;
    case 'snapshotIgnored':
      logger.warn({ event: 'snapshot.ignored', ...fields }, 'Waiting for a snapshot offer');
      return;
    case 'snapshotTaken':
    case 'snapshotNotTaken':
    case 'snapshotOffered':
    case 'snapshotGiven':
    case 'snapshotNotGiven':
    case 'snapshotPulling':
    case 'snapshotPulled':
    case 'snapshotInstalled':
    case 'stateRebuilt':
    case 'snapshotMissing':
    case 'logCompacted':
    case 'membersOverridden':
      logSnapshotEvent(logger, event);
      return;
    case 'backupBegun':
    case 'backupGiven':
    case 'backupPinEnded':
    case 'backupSourceRotten':
      logBackupEvent(logger, event);
      return;
    case 'readFoundDamage':
    case 'logRestored':
    case 'damageStays':
      logLiveRepairEvent(logger, event);
      return;
    case 'refusedByGroup':
    case 'removedFromGroup':
    case 'superseded': {
      const [name, message] = EXCLUSIONS[kind];
      logger.error({ event: name, ...fields }, message);
      return;
    }
    case 'storesNotPinned':
      logger.error(
        { event: 'raft.stores_not_pinned', ...fields },
        'Cannot record the store ids of the members in the membership',
      );
      return;
    case 'diskStalled':
      logger.error({ event: 'store.disk_stalled', ...fields }, 'A disk write is stalled');
      return;
    case 'diskRecovered':
      logger.warn({ event: 'store.disk_recovered' }, 'Disk writes have resumed');
      return;
    default:
      unreachable(kind);
  }
}

export function logSnapshotFileEvent(logger: Logger, { path, problem }: SnapshotFileEvent): void {
  const fields = { event: 'snapshot.damaged', path, problem };
  logger.error(fields, 'A snapshot is damaged and was set aside');
}

/** Events of snapshots and log compaction. */
function logSnapshotEvent(logger: Logger, event: SnapshotEvent): void {
  const { kind, ...fields } = event;
  const [level, name, message] = SNAPSHOT_LINES[kind];
  logger[level]({ event: name, ...fields }, message);
}

const SNAPSHOT_LINES: Readonly<
  Record<SnapshotEvent['kind'], readonly ['info' | 'warn' | 'error', string, string]>
> = {
  snapshotTaken: ['info', 'snapshot.taken', 'Took a snapshot of derived state'],
  snapshotNotTaken: ['error', 'snapshot.not_taken', 'Cannot take a snapshot: trying again later'],
  snapshotOffered: ['info', 'snapshot.offered', 'A node is too far behind: offered it a snapshot'],
  snapshotGiven: ['info', 'snapshot.given', 'The node has the snapshot, and is told to install it'],
  snapshotNotGiven: ['warn', 'snapshot.not_given', 'The node did not get the snapshot'],
  snapshotPulling: [
    'info',
    'snapshot.pulling',
    'Downloading a snapshot, resuming any earlier attempt',
  ],
  snapshotPulled: ['info', 'snapshot.pulled', 'The snapshot is downloaded, verified and durable'],
  snapshotInstalled: [
    'warn',
    'snapshot.installed',
    'The log restarts at a snapshot, which is usable once its entries have arrived',
  ],
  stateRebuilt: ['info', 'snapshot.state_rebuilt', 'Derived state was restored from a snapshot'],
  snapshotMissing: [
    'error',
    'snapshot.missing',
    'The log needs a snapshot, and no member offers one: retrying',
  ],
  logCompacted: ['info', 'log.compacted', 'Removed the beginning of the log'],
  membersOverridden: [
    'error',
    'retention.members_overridden',
    'The disk is nearly full: retention no longer waits for members that are behind',
  ],
};

export function logPeerEvent(logger: Logger, event: PeerEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'peerUp':
      logger.info({ event: 'peer.up', ...fields }, 'A stream to or from a peer is up');
      return;
    case 'peerDown':
      logger.warn({ event: 'peer.down', ...fields }, 'A stream to or from a peer ended');
      return;
    case 'refusedPeer':
      logger.error({ event: 'peer.refused', ...fields }, 'Refused a peer');
      return;
    case 'refusedByPeer':
      logger.error({ event: 'peer.refused_by', ...fields }, 'A peer refused us');
      return;
    case 'strangerAdmitted':
      logger.warn(
        { event: 'peer.stranger_admitted', ...fields },
        'A node outside the known membership has connected: that membership may be outdated',
      );
      return;
    case 'unprovenStart':
      logger.warn(
        { event: 'peer.unproven_start', ...fields },
        'A peer has restarted too often since the last contact to check whether its directory is an old copy',
      );
      return;
    case 'unusableAddress':
      logger.error({ event: 'peer.unusable_address', ...fields }, 'A peer has no usable address');
      return;
    case 'corruptFrame':
      logger.error({ event: 'peer.corrupt_frame', ...fields }, 'A frame of a peer was damaged');
      return;
    default:
      unreachable(kind);
  }
}

export function logDerivedEvent(logger: Logger, event: DerivedEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'databaseSetAside':
      logger.warn(
        { event: 'derived.set_aside', ...fields },
        'Derived state is rebuilt from the log',
      );
      return;
    case 'commitWaitsForRoom':
      logger.error(
        { event: 'derived.commit_waits' },
        'The disk has no room for derived state: the commit waits for free space',
      );
      return;
    case 'databaseDamaged':
      logger.error(
        { event: 'derived.damaged', details: event.error.message },
        'The database is damaged; the next start rebuilds it',
      );
      return;
    case 'commitFailed':
      logger.error(
        { event: 'derived.commit_failed', ...fields },
        'Derived state cannot be committed',
      );
      return;
    default:
      unreachable(kind);
  }
}

export function logRoomEvent(logger: Logger, event: RoomEvent, directory: string): void {
  if (event.kind === 'roomUnknown') {
    const fields = { event: 'store.room_unknown', error: event.error.message };
    logger.error(fields, 'Cannot read the free disk space');
    return;
  }
  const { from, room } = event;
  const fields = { event: 'store.room_changed', directory, from, ...room };
  switch (room.level) {
    case 'full':
      logger.error(
        fields,
        'The disk is full: as leader, this node refuses messages until there is room',
      );
      return;
    case 'low':
      logger.warn(fields, 'The disk is nearly full');
      return;
    case 'ok':
      logger.info(fields, 'The disk has room again');
      return;
    default:
      unreachable(room.level);
  }
}

export function logRegistrationEvent(logger: Logger, event: RegistrationEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'nameServerReached':
      logger.info({ event: 'namesrv.reached', ...fields }, 'Registered with a name server');
      return;
    case 'nameServerLost':
      logger.warn({ event: 'namesrv.lost', ...fields }, 'Cannot register with a name server');
      return;
    case 'historyRefused':
      logger.error(
        { event: 'namesrv.history_refused', ...fields },
        'A name server sends no clients to this broker group',
      );
      return;
    case 'rivalRefused':
      logger.warn(
        { event: 'namesrv.rival_refused', ...fields },
        'A broker group with another history tries to register under the same name',
      );
      return;
    case 'claimRefused':
      logger.warn(
        { event: 'namesrv.claim_refused', ...fields },
        'A name server knows a newer leader',
      );
      return;
    default:
      unreachable(kind);
  }
}
