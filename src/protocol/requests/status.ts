/** How a node sees itself and its group. */

import type { Role } from '../../raft/effects.ts';
import {
  field,
  flag,
  list,
  logIndex,
  message,
  nodeId,
  text,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { archiveLag } from './archive.ts';
import { decimal, failureReason, optional, orNull, term, word } from './call-fields.ts';
import { answerWith, defineRequest } from './define-request.ts';
import { certificateReport, securityReport } from './security.ts';
import { sitesReport } from './sites.ts';
import { standbyReport } from './standby.ts';
import { taskReports } from './task-report.ts';

const ROLES = ['follower', 'preCandidate', 'candidate', 'leader'] as const satisfies Role[];

/**
 * `receiving`: the snapshot is being transferred. `waiting`: its entries are not committed here yet. `building`:
 * derived state is being built. `missing`: no peer has offered one yet.
 */
export const INSTALL_PHASES = ['receiving', 'waiting', 'building', 'missing'] as const;

/** `low`: a warning. `full`: as leader, the node refuses requests that grow the log. */
export const ROOM_LEVELS = ['ok', 'low', 'full'] as const;

const peer = {
  nodeId: field(1, nodeId),
  connected: field(2, flag),
  /** Address for peers and administration; null before the first handshake. */
  raftAddress: field(3, orNull(text)),
  grpcAddress: field(4, orNull(text)),
  httpAddress: field(5, orNull(text)),
  /** Leader only. */
  matchIndex: field(6, orNull(logIndex)),
  lagBytes: field(7, orNull(u64)),
};

/** The file system that holds the log, as it was a moment ago. */
const room = {
  level: field(1, word(ROOM_LEVELS)),
  totalBytes: field(2, u64),
  freeBytes: field(3, u64),
  /** The level is `full` when fewer bytes than this are free. */
  reserveBytes: field(4, u64),
  /** Equal for the nodes of one machine that share the file system. */
  device: field(5, optional(text)),
};

/** The whole machine, whatever share of it this process may use. */
const machine = {
  coreCount: field(1, u64),
  memoryBytes: field(2, u64),
};

const disk = {
  syncCount: field(1, u64),
  writtenBytes: field(2, u64),
  oldestPendingMs: field(3, decimal),
  /** null before the first sync. */
  syncMsP50: field(4, orNull(decimal)),
  syncMsP99: field(5, orNull(decimal)),
  /** null when the node does not know. */
  room: field(6, orNull(message(room))),
};

/** The progress of installing a snapshot. */
const install = {
  phase: field(1, word(INSTALL_PHASES)),
  /** The snapshot's index; null while there is none. */
  index: field(2, orNull(logIndex)),
  /** The share of its chunks that has arrived. */
  percent: field(3, u64),
};

/** The part of the log that is on this node's disk. */
const log = {
  firstIndex: field(1, logIndex),
  keptBytes: field(2, u64),
  install: field(3, orNull(message(install))),
  /** Physical offsets of the group's log start, and of this node's end. */
  startOffset: field(10, optional(u64)),
  endOffset: field(11, optional(u64)),
  /** Store time of the first message in the log. Absent if there never was one. */
  oldestStoredMs: field(12, optional(u64)),
};

/** The scrubber's progress. */
const scrub = {
  /** This field and the next two count from the start of the process. */
  passCount: field(1, u64),
  findingCount: field(2, u64),
  readBytes: field(3, u64),
  /** Progress of the current pass, or else of the last one. */
  passDoneBytes: field(4, u64),
  passTotalBytes: field(5, u64),
  bytesPerSecond: field(6, decimal),
  /** The time by the node's wall clock; null if no pass has finished. */
  lastFinishedAtMs: field(7, orNull(u64)),
  /** The rate is too low for this log and the period that was asked for. */
  isLate: field(8, flag),
  /** Damage that is not repaired yet, in words. */
  damage: field(9, orNull(text)),
};

/** Repairs of the log while the node runs. */
const repair = {
  /** This field and the next count from the start of the process. */
  restoredCount: field(1, u64),
  restoredBytes: field(2, u64),
  /** The last repair, in words. */
  lastRestored: field(3, orNull(text)),
  /** Blocks of the log that wait for a repair. */
  blockCount: field(4, u64),
  /** The oldest damage that is not repaired, in words. */
  damage: field(5, orNull(text)),
};

/** The results of comparing this replica with the group's checkpoints. */
const checkpoints = {
  /** The group's last checkpoint; null if there was none. */
  lastIndex: field(1, orNull(logIndex)),
  /** The last checkpoint that this replica matched. */
  agreedIndex: field(2, orNull(logIndex)),
  /** A description of the mismatch. */
  divergence: field(3, orNull(text)),
};

/** Undecided transactions, as this replica knows them. */
const transactions = {
  openCount: field(1, u64),
  /** Transactions that wait for an operator. */
  parkedCount: field(2, u64),
};

/** Name servers know two histories under the name of this group. */
export const nameConflict = {
  sentence: field(1, text),
  /** Name servers that refuse this group. */
  refusedByCount: field(2, u64),
  /** Name servers that serve this group, and refuse another one. */
  rivalledAtCount: field(3, u64),
};

const NO_CHECKPOINTS = { lastIndex: null, agreedIndex: null, divergence: null };

/** A replica's report about itself. */
const node = {
  nodeId: field(1, nodeId),
  clusterId: field(2, text),
  groupId: field(3, text),
  storeUuid: field(4, text),
  role: field(5, word(ROLES)),
  term: field(6, term),
  leader: field(7, orNull(nodeId)),
  /** The node leads and has applied everything before its term, so it may answer. */
  serving: field(8, flag),
  lastIndex: field(9, logIndex),
  durableIndex: field(10, logIndex),
  commitIndex: field(11, logIndex),
  appliedIndex: field(12, logIndex),
  peers: field(13, list(peer)),
  disk: field(14, message(disk)),
  log: field(15, orNull(message(log))),
  /** null: scrubbing is switched off. */
  scrub: field(20, orNull(message(scrub))),
  checkpoints: field(21, { ...message(checkpoints), absent: NO_CHECKPOINTS }),
  /** null if TLS is off. */
  certificate: field(22, orNull(message(certificateReport))),
  transactions: field(24, optional(message(transactions))),
  /** What unauthenticated callers can do from other machines. Absent if nothing. */
  exposure: field(25, optional(text)),
  exposureReason: field(26, failureReason),
  /** The node's settings and its group's requirement. */
  security: field(30, optional(message(securityReport))),
  nameConflict: field(35, optional(message(nameConflict))),
  /** What waits for `mq-raft resume`, in words; absent: nothing. */
  paused: field(36, optional(text)),
  pausedReason: field(37, failureReason),
  /** Why the node takes no part in elections, and what to do; absent if it does. */
  abstention: field(38, optional(text)),
  tasks: field(40, taskReports),
  /** Absent if nothing about sites is set. */
  sites: field(50, optional(message(sitesReport))),
  /** Only the leader of a group that has standbys reports this. */
  standby: field(51, optional(message(standbyReport))),
  /** Absent until damage is found. */
  repair: field(81, optional(message(repair))),
  /** Only a leader whose cluster has an archive reports this. */
  archive: field(82, optional(message(archiveLag))),
  machine: field(90, optional(message(machine))),
};

/** Answered without a leader, never forwarded. */
export const status = defineRequest('status', 23, {
  needs: 'anyUser',
  fields: {},
  answer: answerWith('status', 22, 'status', node),
  answeredBy: 'askedNode',
  routeBy: 'askedGroup',
});

export type InstallPhase = (typeof INSTALL_PHASES)[number];
export type RoomLevel = (typeof ROOM_LEVELS)[number];
export type PeerReport = ValueOf<typeof peer>;
export type RoomReport = ValueOf<typeof room>;
export type DiskReport = ValueOf<typeof disk>;
export type InstallReport = ValueOf<typeof install>;
export type LogReport = ValueOf<typeof log>;
export type RepairReport = ValueOf<typeof repair>;
export type ScrubReport = ValueOf<typeof scrub>;
export type CheckpointReport = ValueOf<typeof checkpoints>;
export type CertificateReport = ValueOf<typeof certificateReport>;
export type NameConflict = ValueOf<typeof nameConflict>;
export type NodeReport = ValueOf<typeof node>;
