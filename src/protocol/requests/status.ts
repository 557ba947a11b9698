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
import { decimal, optional, orNull, term, word } from './call-fields.ts';
import { answerWith, defineRequest } from './define-request.ts';
import { securityReport } from './security.ts';

const ROLES = ['follower', 'preCandidate', 'candidate', 'leader'] as const satisfies Role[];

/**
 * `receiving`: a snapshot is on its way. `waiting`: it is here, and the entries that belong to it have
 * to be committed here. `building`: derived state is being made. `missing`: nobody has given one yet.
 */
export const INSTALL_PHASES = ['receiving', 'waiting', 'building', 'missing'] as const;

/** `low`: an operator should look. `full`: as a leader it refuses what makes the log grow. */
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
  /** With less than this free the level is `full`. */
  reserveBytes: field(4, u64),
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

/** A snapshot on its way into a replica, which is not of use until it is done. */
const install = {
  phase: field(1, word(INSTALL_PHASES)),
  /** Of the snapshot; null while there is none. */
  index: field(2, orNull(logIndex)),
  /** Of its chunks that are here. */
  percent: field(3, u64),
};

/** What of the log is on this node's disk. */
const log = {
  firstIndex: field(1, logIndex),
  keptBytes: field(2, u64),
  install: field(3, orNull(message(install))),
};

/** How far the node is in reading its whole log again. */
const scrub = {
  /** Since the start of the process, as are the next two. */
  passCount: field(1, u64),
  findingCount: field(2, u64),
  readBytes: field(3, u64),
  /** Of the pass under way, or of the last one. */
  passDoneBytes: field(4, u64),
  passTotalBytes: field(5, u64),
  bytesPerSecond: field(6, decimal),
  /** Wall clock of the node; null: no pass is finished. */
  lastFinishedAtMs: field(7, orNull(u64)),
  /** The rate is too low for this log and the period that was asked for. */
  isLate: field(8, flag),
  /** Damage that is not repaired yet, in words. */
  damage: field(9, orNull(text)),
};

/** Whether this replica is what the group says that it should be. */
const checkpoints = {
  /** The last one of the group; null: there was none yet. */
  lastIndex: field(1, orNull(logIndex)),
  /** The last one that this replica found to be true of itself. */
  agreedIndex: field(2, orNull(logIndex)),
  /** What is not, in words. */
  divergence: field(3, orNull(text)),
};

/** Of the certificate with which a node serves TLS. */
const certificate = {
  expiresAtMs: field(1, u64),
  /** So soon that somebody should look. */
  isEnding: field(2, flag),
};

/** Without a decision, as this replica knows them. */
const transactions = {
  openCount: field(1, u64),
  /** Of these, for an operator. */
  parkedCount: field(2, u64),
};

/** Name servers know two histories under the name of this group. */
export const nameConflict = {
  sentence: field(1, text),
  /** Name servers that refuse this group. */
  refusedByCount: field(2, u64),
  /** Those that serve it, and refuse another one. */
  rivalledAtCount: field(3, u64),
};

const NO_CHECKPOINTS = { lastIndex: null, agreedIndex: null, divergence: null };

/** One replica in its own words. */
const node = {
  nodeId: field(1, nodeId),
  clusterId: field(2, text),
  groupId: field(3, text),
  storeUuid: field(4, text),
  role: field(5, word(ROLES)),
  term: field(6, term),
  leader: field(7, orNull(nodeId)),
  /** It leads and has applied everything before its term: it may answer. */
  serving: field(8, flag),
  lastIndex: field(9, logIndex),
  durableIndex: field(10, logIndex),
  commitIndex: field(11, logIndex),
  appliedIndex: field(12, logIndex),
  peers: field(13, list(peer)),
  disk: field(14, message(disk)),
  /** null: an older program, which says nothing of it. */
  log: field(15, orNull(message(log))),
  /** null: scrubbing is switched off. */
  scrub: field(20, orNull(message(scrub))),
  checkpoints: field(21, { ...message(checkpoints), absent: NO_CHECKPOINTS }),
  /** null: TLS is switched off, or the program does not tell. */
  certificate: field(22, orNull(message(certificate))),
  /** What the group has to decide about; absent: a program that does not tell. */
  transactions: field(24, optional(message(transactions))),
  /** What strangers may do at ports that other machines can reach, in words; absent: nothing, or it does not tell. */
  exposure: field(25, optional(text)),
  /** Its settings, and what its group requires; absent: it does not tell. */
  security: field(30, optional(message(securityReport))),
  nameConflict: field(35, optional(message(nameConflict))),
  /** What waits for `mq-raft resume`, in words; absent: nothing. */
  paused: field(36, optional(text)),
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
export type ScrubReport = ValueOf<typeof scrub>;
export type CheckpointReport = ValueOf<typeof checkpoints>;
export type CertificateReport = ValueOf<typeof certificate>;
export type NameConflict = ValueOf<typeof nameConflict>;
export type NodeReport = ValueOf<typeof node>;
