/**
 * The steps of a planned change of the group, and the checks that may refuse it. The leader makes both; the command
 * line only shows them.
 */

import { type Worded, withReason } from '../failures/reasons.ts';
import { failureReason, integer, listOf, orNull, word } from '../requests/call-fields.ts';
import {
  field,
  list,
  logIndex,
  nodeId,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';

export const STEP_KINDS = [
  'addLearner',
  /** The new process starts and presents its token. */
  'join',
  'catchUp',
  'handOver',
  /** The old and the new set both decide. */
  'joint',
  'leaveJoint',
  'removeLearner',
  'tombstone',
  'drain',
  /** The clients of a drained node go elsewhere. */
  'leave',
  'undrain',
  'restart',
  /** Wait until all members are healthy again. */
  'gate',
  'snapshot',
  'scrub',
  'features',
  'unlock',
  'require',
  /** A policy or a location is written. */
  'sites',
  'resume',
] as const;
export type StepKind = (typeof STEP_KINDS)[number];

export const STEP_STATUSES = ['done', 'now', 'later'] as const;

/** A set of voters, and how many of them may be lost. */
const quorum = {
  voters: field(1, listOf(nodeId)),
  /** Voters that are active, have nearly all of the log, and have a working disk. */
  live: field(2, listOf(nodeId)),
  needed: field(3, u32),
  /** `live - needed`: failures that are still survived. Negative: the set cannot decide. */
  tolerates: field(4, integer),
};

const step = {
  kind: field(1, word(STEP_KINDS)),
  /** The step in words, such as `add n4 as learner`. */
  sentence: field(2, text),
  /** `now` marks the first step that is not done. */
  status: field(3, word(STEP_STATUSES)),
  /** The sets that decide during and after the step. A joint phase has two, and each must have a majority. */
  quorums: field(4, list(quorum)),
  /** The bytes that a `catchUp` step must copy, if known. */
  bytes: field(5, orNull(u64)),
  /** The reason code of `sentence`. */
  reason: field(6, failureReason),
};

export const CHECK_IDS = [
  // Checks of the leader's own state, for every membership change.
  'ownTermCommitted',
  'noChangeInFlight',
  /** Checks of `ifConfig` and `ifPlan`. */
  'configUnmoved',
  'planUnmoved',
  'operatorLock',
  'noTransferInProgress',
  // Checks of identity.
  'nodeKnown',
  'nodeIdUnused',
  'addressUnused',
  'addressValid',
  'memberCountMax',
  // Checks of quorum arithmetic.
  'quorumBefore',
  'quorumDuring',
  'quorumAfter',
  'faultTolerance',
  'oddVoters',
  'threeVoters',
  /** For `replace`: fails if the old node still works. Waived by `planned`. */
  'oldNodeDown',
  // Checks of the node that gets a new role.
  'targetJoined',
  'targetLive',
  'targetCaughtUp',
  'targetDiskRoom',
  'targetDiskSpeed',
  // Checks of the other members.
  'nobodyUnderRepair',
  /** The departing nodes do not have the only good copy of any entry. */
  'soleCopy',
  /** Names the producers that would keep a removed node in their routes. It never refuses a change. */
  'keptRoutes',
  /** No zone holds a majority. This check never refuses a change, and runs only where a zone is set. */
  'zoneSpread',
  'featureLevel',
  'eligibleLeader',
  'transferTarget',
  // Checks that only `check` runs.
  'quorumMargin',
  'twoCopies',
  'syncTime',
  'loopDelay',
  'diskRoom',
  'clockSkew',
  'sameVersion',
  'swap',
  'scrubAge',
  'membersAnswer',
  // Checks of consumers, which only `check` runs.
  'sameSubscriptions',
  // Checks of producers.
  'decidedTransactions',
  'knownCallers',
  // Checks of what the group requires of its nodes.
  'canComply',
  'notLowered',
  'superUser',
  'sameSecurity',
  'sameSettings',
  'classicRepeats',
  'certificates',
  'clusterKey',
  'oneCatalogue',
  // Checks of sites, only in groups that have a location or a policy.
  'survives',
  'twoSites',
  'leaderZones',
  'sameLocation',
  // Checks after a restore.
  'oneHistory',
  'resumed',
  // Checks of the settings `topics-max` and `consumer-groups-max`.
  'topicCount',
  'consumerGroupCount',
  // Checks of unconsumed messages.
  'expiringMessages',
  'heldLog',
  'droppedTopics',
  // Checks of standbys.
  'locationValid',
  'standbyRegion',
  'wayBack',
  'lastStandby',
  'standbyLag',
  'standbyNameServer',
  /** The command line makes this check. */
  'contextNameServer',
  'archive',
  'uniqueClientIds',
  'consumersBack',
  'inFlightRoom',
  // Checks of the whole cluster, which its asker makes (client/cluster-checks.ts). They are never sent.
  'groupsAnswer',
  'nameServersAnswer',
  'soundCopy',
  'nobodyDrained',
  'machineAnswers',
  'machineLoss',
  'machineSize',
  /** Stands for the checks of later versions. Version 0.6.0 refuses an id that it does not know, so a new one needs level 7. */
  'other',
] as const;
export type CheckId = (typeof CHECK_IDS)[number];

/** A `warning` is reported, but does not refuse the change. */
export const CHECK_VERDICTS = ['ok', 'warning', 'failed'] as const;
export type CheckVerdict = (typeof CHECK_VERDICTS)[number];

export const checkFields = {
  id: field(1, word(CHECK_IDS, 'other')),
  verdict: field(2, word(CHECK_VERDICTS)),
  /** The member that the check is about; null: the whole group. */
  subject: field(3, orNull(nodeId)),
  /** The observation, with numbers. */
  observed: field(4, text),
  /** The limit that the observed value must meet. */
  limit: field(5, text),
  /** What the operator can do; empty if nothing is needed. */
  remedy: field(6, text),
  /** The reason codes of the three texts. */
  observedReason: field(7, failureReason),
  limitReason: field(8, failureReason),
  remedyReason: field(9, failureReason),
};

export const plan = {
  /**
   * Eight hexadecimal digits over the action, the membership it is for, and the steps that are left.
   * A caller passes it as `ifPlan` to get exactly the plan that it has seen.
   */
  hash: field(1, text),
  /** The config entry that the plan is valid for. 0: the bootstrap membership. */
  configIndex: field(2, logIndex),
  /** The action as the operator types it: `replace n3 n4`. */
  action: field(3, text),
  /** The steps in order; those already done come first. */
  steps: field(4, list(step)),
  // Field 5 is reserved.
};

export interface CheckTexts {
  readonly observed: Worded;
  readonly limit: Worded;
  /** Shown unless the check is ok. */
  readonly remedy: Worded | null;
}

/** The fields that describe a check in words. */
export function checkTexts({ observed, limit, remedy }: CheckTexts) {
  return {
    observed: observed.message,
    limit: limit.message,
    remedy: remedy?.message ?? '',
    ...withReason(observed, 'observedReason'),
    ...withReason(limit, 'limitReason'),
    ...withReason(remedy, 'remedyReason'),
  };
}

/** The fields that describe a step or an outcome in words. */
export function sentenceFields(said: Worded) {
  return { sentence: said.message, ...withReason(said, 'reason') };
}

/**
 * Risks that a caller may take, each by its name; nothing else is ever waived.
 * `evenVoters`: an even number of voters. `belowThree`: fewer than three. `lessTolerance`: fewer failures
 * survived afterwards than before. `planned`: replace a member that works. `slowDisk`: a voter whose disk is
 * slow, which slows down every write that waits for it; not one whose writes do not end.
 * `lessSurvival`: voters that do not survive what the group has declared. `lostEntries`: remove a member whose
 * committed entries the group lacks.
 */
export const ALLOWANCES = [
  'evenVoters',
  'belowThree',
  'lessTolerance',
  'planned',
  'slowDisk',
  'lessSurvival',
  'lostEntries',
] as const;
export type Allowance = (typeof ALLOWANCES)[number];

export type Plan = ValueOf<typeof plan>;
export type PlanStep = ValueOf<typeof step>;
export type QuorumArithmetic = ValueOf<typeof quorum>;
export type Check = ValueOf<typeof checkFields>;
/** A check whose subject may also be a machine or broker groups. */
export type Finding = Omit<Check, 'subject'> & { readonly subject: string | null };
