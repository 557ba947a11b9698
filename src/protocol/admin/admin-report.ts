/** What nodes say about the group and themselves when an operator asks (admin.ts). */

import { nameServerPlace } from '../name-server-list.ts';
import {
  decimal,
  failureReason,
  integer,
  listOf,
  optional,
  orNull,
  term,
  word,
} from '../requests/call-fields.ts';
import { requirement, securityReport } from '../requests/security.ts';
import { settingRow } from '../requests/settings.ts';
import { SITE_KINDS } from '../requests/sites.ts';
import { nameConflict } from '../requests/status.ts';
import {
  field,
  flag,
  list,
  logIndex,
  message,
  nodeId,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { type Check, checkFields } from './admin-plan.ts';

/** `incoming`, `outgoing`: in a joint phase, voters of the new or the old set only. */
export const MEMBER_ROLES = ['voter', 'learner', 'incoming', 'outgoing'] as const;

/** `starting`: the node waits for an election or has just won one. `repairing`: it takes no part until its log is whole. */
export const NODE_STATES = ['leading', 'following', 'leaderless', 'starting', 'repairing'] as const;

/**
 * The progress of moving clients off a drained or stopping node. `serving`: the node is neither. `leaving`: clients
 * still use it, or may have old routes. `left`: no client is waited for.
 */
export const DEPARTURE_STATES = ['serving', 'leaving', 'left'] as const;

/**
 * `joining`: the node has not connected yet. `copying`: it is fetching the log. `caughtUp`: it may be promoted.
 * `silent`: it has stopped answering. `voting`: it is a voter already.
 */
export const CATCHUP_STATES = ['joining', 'copying', 'caughtUp', 'silent', 'voting'] as const;

/** The operator lock, which admits one operator at a time. It is a row of replicated state. */
const lock = {
  operationId: field(1, text),
  /** Who began the operation: `alice@bastion`. */
  owner: field(2, text),
  /** The operation, such as `replace n3 n4`. Finishing it, `unlock` or `--steal` releases the lock. */
  action: field(3, text),
  takenAtMs: field(4, u64),
};

const member = {
  nodeId: field(1, nodeId),
  role: field(2, word(MEMBER_ROLES)),
  /** The store uuid that the group has pinned; null if none is pinned yet. */
  storeUuid: field(3, orNull(text)),
  raftAddress: field(4, text),
  priority: field(5, integer),
  isDrained: field(6, flag),
  /** A stream to or from the answering node is up. */
  isConnected: field(7, flag),
  /** Whether the member was heard within an election timeout. Only the leader reports this. */
  isLive: field(8, orNull(flag)),
  matchIndex: field(9, orNull(logIndex)),
  lagBytes: field(10, orNull(u64)),
  /** A learner whose process has not used its token yet. */
  isJoining: field(11, flag),
  /** The zone as recorded, or else as last reported to the answering node. Empty if none is set; null if unknown. */
  zone: field(12, orNull(text)),
  /** The region, from the same source as `zone`; absent if none is set or known. */
  region: field(13, optional(text)),
  /** Absent unless the member is a standby. A standby's role is `learner`. */
  isStandby: field(14, optional(flag)),
};

/** The membership in force at the node that answers. */
export const membersReport = {
  clusterId: field(1, text),
  groupId: field(2, text),
  answeredBy: field(3, nodeId),
  /** If false, the report may be stale. */
  isFromLeader: field(4, flag),
  term: field(5, term),
  leader: field(6, orNull(nodeId)),
  /** The config entry in force; 0: the bootstrap membership. */
  configIndex: field(7, logIndex),
  isCommitted: field(8, flag),
  voters: field(9, listOf(nodeId)),
  /** The old voters of a joint phase; else empty. */
  outgoing: field(10, listOf(nodeId)),
  learners: field(11, listOf(nodeId)),
  /** Ids that were members once: never used again. */
  removed: field(12, listOf(nodeId)),
  members: field(13, list(member)),
  /** The operation that is under way. */
  lock: field(14, orNull(message(lock))),
  featureLevel: field(15, u32),
  /** The security required of every node; absent if never set. */
  required: field(20, optional(message(requirement))),
  /** The rule of two sites, if it is in force. */
  commitsInTwo: field(50, optional(word(SITE_KINDS))),
};

const departure = {
  state: field(1, word(DEPARTURE_STATES)),
  /** Recent clients that may not know another node. */
  userCount: field(2, u32),
  /** Some of the connected producers that never renew their routes. */
  routeKeepers: field(3, optional(message({ clientIds: field(1, listOf(text)) }))),
};

const knownNameServer = {
  ...nameServerPlace,
  /** Whether the name server accepted the node's last registration. */
  isReached: field(3, flag),
};

/** A node's report about itself; answered without a leader. */
export const nodeHealth = {
  nodeId: field(1, nodeId),
  storeUuid: field(2, text),
  version: field(3, text),
  /** The highest feature level that the node's program supports. */
  featureLevelMax: field(4, u32),
  state: field(5, word(NODE_STATES)),
  uptimeMs: field(6, u64),
  wallMs: field(7, u64),
  term: field(8, term),
  lastIndex: field(9, logIndex),
  durableIndex: field(10, logIndex),
  commitIndex: field(11, logIndex),
  appliedIndex: field(12, logIndex),
  logSizeBytes: field(13, u64),
  diskFreeBytes: field(14, orNull(u64)),
  diskTotalBytes: field(15, orNull(u64)),
  syncMsP50: field(16, orNull(decimal)),
  syncMsP99: field(17, orNull(decimal)),
  isDiskStalled: field(18, flag),
  loopDelayMsP99: field(19, orNull(decimal)),
  swapUsedBytes: field(20, orNull(u64)),
  /** A description of the repair in progress; empty if there is none. */
  repair: field(21, text),
  /** null: never, or not known. */
  scrubFinishedAtMs: field(22, orNull(u64)),
  /** Which peers refuse this node, and why; empty if none does. */
  refused: field(23, text),
  /** The node's configured failure domain; empty if none is set. */
  zone: field(24, text),
  /** How often this directory has been opened. */
  bootCount: field(25, u64),
  departure: field(26, message(departure)),
  /** What other machines can do without credentials; the same field as in a node's status. */
  exposure: field(27, optional(text)),
  exposureReason: field(29, failureReason),
  /** The node's wall clock, without any jump that it has not accepted yet. */
  steadyMs: field(28, optional(u64)),
  security: field(35, optional(message(securityReport))),
  /** The same field as `nameConflict` in a node's status. */
  nameConflict: field(40, optional(message(nameConflict))),
  /** The term of the entry at `appliedIndex`, and the data directory. Absent before 0.7.0. */
  appliedTerm: field(41, optional(term)),
  directory: field(42, optional(text)),
  /** The node has found that its group lacks entries that it knows to be committed. */
  isStranded: field(43, optional(flag)),
  /** The node's configured region; absent if none is set. */
  region: field(50, optional(text)),
  /** The node's values of the settings that the cluster has not recorded. */
  unrecorded: field(80, optional(message({ settings: field(1, list(settingRow)) }))),
  nameServers: field(81, optional(message({ all: field(1, list(knownNameServer)) }))),
};

const memberHealth = {
  nodeId: field(1, nodeId),
  /** null: no answer, see `silence`. */
  health: field(2, orNull(message(nodeHealth))),
  /** Why there is no answer. */
  silence: field(3, text),
  /** The member's clock minus the leader's, corrected by half the round trip. */
  clockSkewMs: field(4, orNull(decimal)),
  roundTripMs: field(5, orNull(decimal)),
  /** The member is silent because it is repairing its log before it starts. */
  isUnderRepair: field(6, optional(flag)),
  silenceReason: field(7, failureReason),
};

/** The result of `check`: unhealthy if any check has failed. */
export const checkReport = {
  checks: field(1, list(checkFields)),
  members: field(2, list(memberHealth)),
  // Only version 0.6.0 fills the following fields. Read a report with `allChecksOf`.
  consumerChecks: field(3, list(checkFields)),
  securityCheck: field(8, optional(message(checkFields))),
  certificateCheck: field(31, optional(message(checkFields))),
  keyCheck: field(110, optional(message(checkFields))),
  history: field(9, optional(message({ checks: field(1, list(checkFields)) }))),
  capacity: field(12, optional(message({ checks: field(1, list(checkFields)) }))),
  retention: field(70, optional(message({ checks: field(1, list(checkFields)) }))),
  settingsCheck: field(80, optional(message(checkFields))),
  repeatsCheck: field(87, optional(message(checkFields))),
  clientIdsCheck: field(95, optional(message(checkFields))),
  rewindsCheck: field(96, optional(message(checkFields))),
  preparations: field(88, optional(message({ checks: field(1, list(checkFields)) }))),
  sites: field(50, optional(message({ checks: field(1, list(checkFields)) }))),
};

/** One line of the audit trail, kept in the log and in derived state. */
const event = {
  /** The event's number: 1, 2, ... without gaps. */
  sequence: field(1, u64),
  /** The index of the entry that carries the event. */
  logIndex: field(2, logIndex),
  atMs: field(3, u64),
  actor: field(4, text),
  /** `promote n4`. */
  action: field(5, text),
  /** `begun`, `done`, `stolen`, `given up`, `token used`, ... */
  phase: field(6, text),
  /** Empty when there was no plan. */
  planHash: field(7, text),
  /** The config entry in force when the event was written. */
  configIndex: field(8, logIndex),
  /** Allowances that were used, addresses, the former holder of the lock. */
  details: field(9, text),
  /** The reason code of `details`; absent if the event was written below feature level 4. */
  reason: field(10, failureReason),
};

export const eventsReport = {
  /** The events in ascending order of sequence. */
  events: field(1, list(event)),
  /** The sequence of the newest event; to follow, ask for those after it. */
  lastSequence: field(2, u64),
};

export const catchupReport = {
  nodeId: field(1, nodeId),
  state: field(2, word(CATCHUP_STATES)),
  lagBytes: field(3, u64),
  /** Size of the leader's log. */
  logBytes: field(4, u64),
  /** The copy rate over the last seconds; null before two observations. */
  bytesPerSecond: field(5, orNull(decimal)),
  /** Time left at this rate; null if unknown, or if the node is falling behind. */
  remainingMs: field(6, orNull(u64)),
};

export const featuresReport = {
  /** The feature level in force in the group. */
  level: field(1, u32),
  /** The highest level that all answering members support. */
  levelMax: field(2, u32),
  nodes: field(
    3,
    list({
      nodeId: field(1, nodeId),
      /** null: no answer. */
      levelMax: field(2, orNull(u32)),
      version: field(3, text),
    }),
  ),
};

export type MemberReport = ValueOf<typeof member>;
export type MembersReport = ValueOf<typeof membersReport>;
export type Departure = ValueOf<typeof departure>;
export type KnownNameServer = ValueOf<typeof knownNameServer>;
export type NodeHealth = ValueOf<typeof nodeHealth>;
export type MemberHealth = ValueOf<typeof memberHealth>;
export type CheckReport = ValueOf<typeof checkReport>;
export type AdminEvent = ValueOf<typeof event>;
export type EventsReport = ValueOf<typeof eventsReport>;
export type CatchupReport = ValueOf<typeof catchupReport>;
export type FeaturesReport = ValueOf<typeof featuresReport>;

export function allChecksOf({
  checks,
  consumerChecks,
  securityCheck,
  settingsCheck,
  repeatsCheck,
  clientIdsCheck,
  rewindsCheck,
  certificateCheck,
  keyCheck,
  history,
  capacity,
  retention,
  sites,
  preparations,
}: CheckReport): readonly Check[] {
  return [
    ...checks,
    ...(sites?.checks ?? []),
    ...(preparations?.checks ?? []),
    ...(history?.checks ?? []),
    ...consumerChecks,
    ...(retention?.checks ?? []),
    ...(capacity?.checks ?? []),
    ...[
      securityCheck,
      settingsCheck,
      repeatsCheck,
      clientIdsCheck,
      rewindsCheck,
      certificateCheck,
      keyCheck,
    ].filter((each) => each !== undefined),
  ];
}
