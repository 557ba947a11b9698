import type { NodeId } from '../../../base/units.ts';
import type { Check } from '../../../protocol/admin/admin-plan.ts';
import type {
  CheckReport,
  MemberHealth,
  NodeHealth,
} from '../../../protocol/admin/admin-report.ts';
import { type Pause, pausedPhrase } from '../../../protocol/admin/pause.ts';
import { joined, verbatim, type Worded, worded } from '../../../protocol/failures/reasons.ts';
import type { ArchiveLag } from '../../../protocol/requests/archive.ts';
import type { StandbyReport } from '../../../protocol/requests/standby.ts';
import { CONSUME_LIMITS } from '../../common/limits/consume.ts';
import { CAPACITY } from '../../common/limits/metadata.ts';
import { quoted } from '../../common/names.ts';
import type { MixedSubscription, Subscriber } from '../core/consume/subscriptions.ts';
import type { CapacityUsage } from '../core/metadata/capacity.ts';
import type { FullGroup } from '../messaging/pop/receive-message.ts';
import type { SharedClientId } from '../messaging/pull/group-members.ts';
import type { CatalogueHealth } from './admin-ports.ts';
import { MIXED_SUBSCRIPTIONS_TOLD_MAX } from './limits.ts';
import { archiveCheck } from './plan/archive-check.ts';
import { catalogueChecks } from './plan/catalogue-check.ts';
import { certificateCheck } from './plan/certificate-check.ts';
import {
  check,
  checkOf,
  lockPhrase,
  perNode,
  repairCheck,
  settledChecks,
  silenceOf,
} from './plan/check-builder.ts';
import { strandedChecks, twoCopiesCheck } from './plan/copy-checks.ts';
import { keyCheck } from './plan/key-check.ts';
import { type LeaderClock, nodeChecks, skewCheck } from './plan/node-checks.ts';
import { arithmeticOf, arithmeticPhrase } from './plan/quorum-arithmetic.ts';
import { sameSecurityCheck } from './plan/requirement.ts';
import { siteHealthChecks } from './plan/site-checks.ts';
import { standbyLagCheck } from './plan/standby-lag-check.ts';
import { standbyNameServerChecks } from './plan/standby-name-servers.ts';
import { zoneChecks } from './plan/zone-checks.ts';
import { type GroupView, isWellIn } from './view/group-view.ts';
import type { Answers } from './view/survey.ts';

export interface ClientProblem {
  readonly mixed: readonly MixedSubscription[];
  /** Undecided transactions that wait for an operator. */
  readonly parkedCount: number;
  readonly standbys?: StandbyReport | null | undefined;
  readonly archive?: ArchiveLag | null | undefined;
  readonly sharedClientIds: readonly SharedClientId[];
  readonly fullGroups: readonly FullGroup[];
  /** New pull consumers are sent back since a restore. */
  readonly rewindsUnknown: boolean;
  readonly retention: readonly Check[];
  readonly usages: readonly CapacityUsage[];
  /** Why the rule of two sites stops writes. */
  readonly stall?: Worded | null;
  readonly catalogue?: CatalogueHealth | undefined;
}

export function examine(
  view: GroupView,
  answers: Answers,
  leader: LeaderClock,
  problems: ClientProblem,
): CheckReport {
  const { archive, catalogue, stall = null, standbys } = problems;
  const members = view.membership.members.flatMap(({ nodeId }) => answers.get(nodeId) ?? []);
  const healths = members.flatMap(({ health }) => (health === null ? [] : [health]));
  const awaited = view.members
    .filter(
      ({ nodeId, storeUuid, isMet }) =>
        view.membership.learners.includes(nodeId) && storeUuid === null && !isMet,
    )
    .map(({ nodeId }) => nodeId);
  const present = view.membership.members.filter(({ nodeId }) => !awaited.includes(nodeId));
  const checks = [
    ...strandedChecks(
      view,
      view.members.map(({ nodeId }) => nodeId),
    ),
    marginCheck(view),
    ...settledChecks(view, true),
    twoCopiesCheck(view),
    ...zoneChecks(null, view.membership.voters, view),
    repairCheck(view, []),
    answersCheck(members, awaited),
    lockCheck(view),
    versionCheck(view, healths),
    ...healths.flatMap((health) => nodeChecks(health, leader.nowMs)),
    ...members.flatMap((member) => skewCheck(member, leader)),
    ...siteHealthChecks(view, stall),
    standbys && standbyLagCheck(standbys, awaited, healths),
    ...standbyNameServerChecks(present, healths),
    archive && archiveCheck(archive),
    ...historyChecks(view.paused, healths),
    ...(catalogue ? catalogueChecks(catalogue) : []),
    subscriptionCheck(problems.mixed),
    transactionCheck(problems.parkedCount),
    callersCheck(healths),
    ...problems.retention,
    ...problems.usages.map(capacityCheck),
    sameSecurityCheck(healths),
    problems.sharedClientIds.length > 0 ? clientIdsCheck(problems.sharedClientIds) : null,
    problems.fullGroups.length > 0 ? inFlightCheck(problems.fullGroups) : null,
    problems.rewindsUnknown ? rewindsCheck() : null,
    certificateCheck(healths),
    keyCheck(healths, leader.nowMs),
  ];
  return { members, checks: checks.flatMap((each) => each ?? []), consumerChecks: [] };
}

/** Fails without a majority; warns if one more failure would cost the majority. */
function marginCheck(view: GroupView): Check {
  const { voters, outgoing } = view.membership;
  const sets = [voters, ...(outgoing.length === 0 ? [] : [outgoing])].map((set) =>
    arithmeticOf(set, isWellIn(view)),
  );
  const tolerates = Math.min(...sets.map((set) => set.tolerates));
  const isAllUp = sets.every((set) => set.live.length === set.voters.length);
  const building = view.members
    .filter(({ nodeId, isBuilding }) => isBuilding && voters.includes(nodeId))
    .map(({ nodeId }) => worded('isBuilding', { nodeId }));
  const isFailed = tolerates < 0 || (tolerates === 0 && !isAllUp);
  const verdict = isFailed ? 'failed' : isAllUp && building.length === 0 ? 'ok' : 'warning';
  return checkOf('quorumMargin', verdict, {
    observed: joined('clauses', [...sets.map(arithmeticPhrase), ...building]),
    limit: worded('needsQuorumMargin'),
    remedy: worded(
      isAllUp ? 'waitForIndexes' : view.stranded?.length ? 'reconcileFirst' : 'restoreVoters',
    ),
  });
}

const CAPACITY_CHECKS = {
  'topics-max': { id: 'topicCount', usage: 'topicsUsed', remedy: 'raiseTopicsMax' },
  'consumer-groups-max': {
    id: 'consumerGroupCount',
    usage: 'groupsUsed',
    remedy: 'raiseGroupsMax',
  },
} as const;

/** Never fails: at the limit, everything that exists keeps working. */
function capacityCheck({ setting, count, countMax }: CapacityUsage): Check {
  const { id, usage, remedy } = CAPACITY_CHECKS[setting];
  const verdict = count < CAPACITY.warningShare * countMax ? 'ok' : 'warning';
  const used = worded(usage, { count, countMax });
  return checkOf(id, verdict, {
    observed: count < countMax ? used : worded('newOnesRefused', { used }),
    limit: worded('needsBelowShare', { percent: 100 * CAPACITY.warningShare, setting }),
    remedy: worded(remedy),
  });
}

function transactionCheck(parkedCount: number): Check {
  return checkOf('decidedTransactions', parkedCount === 0 ? 'ok' : 'warning', {
    observed: parkedCount === 0 ? worded('noneParked') : worded('parked', { count: parkedCount }),
    limit: worded('needsDecidedTransactions'),
    remedy: worded('decideParked'),
  });
}

function callersCheck(healths: readonly NodeHealth[]): Check {
  const open = healths.filter(({ exposure }) => exposure !== undefined);
  return checkOf('knownCallers', open.length === 0 ? 'ok' : 'warning', {
    subject: open[0]?.nodeId ?? null,
    observed:
      open.length === 0
        ? worded('noPortOpen')
        : perNode(open, ({ exposure = '', exposureReason }) => ({
            message: exposure,
            reason: exposureReason,
          })),
    limit: worded('needsCredentials'),
    remedy: worded('closePorts'),
  });
}

/** @param awaited members that were added, and whose process has not joined yet */
function answersCheck(members: readonly MemberHealth[], awaited: readonly NodeId[]): Check {
  const silent = members.filter(({ health }) => health === null);
  if (silent.length > 0 && silent.every(({ nodeId }) => awaited.includes(nodeId))) {
    return checkOf('membersAnswer', 'warning', {
      observed: joined(
        'clauses',
        silent.map(({ nodeId }) => worded('awaitsJoin', { nodeId })),
      ),
      limit: worded('needsAllAnswering'),
      remedy: worded('checkPeerPort'),
    });
  }
  return check('membersAnswer', silent.length === 0, {
    subject: silent[0]?.nodeId ?? null,
    observed:
      silent.length === 0
        ? worded('allAnswer', { count: members.length })
        : perNode(silent, silenceOf),
    limit: worded('needsAllAnswering'),
    remedy: worded('checkPeerPort'),
  });
}

function lockCheck({ lock }: GroupView): Check {
  return checkOf('operatorLock', lock === null ? 'ok' : 'warning', {
    observed: lockPhrase(lock),
    limit: worded('needsNoOpenOperation'),
    remedy: lock === null ? null : worded('goOnOrGiveUp', { action: lock.action }),
  });
}

function versionCheck(view: GroupView, healths: readonly NodeHealth[]): Check {
  const said = healths.map(({ nodeId, version, featureLevelMax }) => {
    return worded('nodeVersion', { nodeId, version, level: featureLevelMax });
  });
  const isSame =
    new Set(healths.map(({ version, featureLevelMax }) => `${version} ${featureLevelMax}`)).size <=
    1;
  return checkOf('sameVersion', isSame ? 'ok' : 'warning', {
    observed: worded('versionsAndLevel', {
      versions: joined('items', said),
      level: view.featureLevel,
    }),
    limit: worded('needsOneVersion'),
    remedy: worded('finishRollingUpgrade'),
  });
}

/** Checks for the steps that remain after a restore. Reported only while one remains. */
function historyChecks(paused: readonly Pause[], healths: readonly NodeHealth[]): Check[] {
  const checks: Check[] = [];
  const conflicts = healths.flatMap(({ nameConflict }) => nameConflict ?? []);
  const conflict = conflicts.find(({ refusedByCount }) => refusedByCount > 0) ?? conflicts[0];
  if (conflict !== undefined) {
    checks.push(
      check('oneHistory', false, {
        observed: verbatim(conflict.sentence),
        limit: worded('needsOneClusterId'),
        remedy: worded('stopObsoleteGroup'),
      }),
    );
  }
  if (paused.length > 0) {
    checks.push(
      checkOf('resumed', 'warning', {
        observed: worded('pausedSinceRestore', { paused: pausedPhrase(paused) }),
        limit: worded('needsNoPause'),
        remedy: worded('checkThenResume'),
      }),
    );
  }
  return checks;
}

/** Members of one consumer group with different filters wait for each other. */
function subscriptionCheck(mixed: readonly MixedSubscription[]): Check {
  return checkOf('sameSubscriptions', mixed.length === 0 ? 'ok' : 'warning', {
    observed: mixed.length === 0 ? worded('noMixedFilters') : firstOf(mixed, messageAbout),
    limit: worded('needsSameFilters'),
    remedy: worded('separateFilters'),
  });
}

function clientIdsCheck(shared: readonly SharedClientId[]): Check {
  return checkOf('uniqueClientIds', 'warning', {
    observed: firstOf(shared, ({ group, clientId }) =>
      worded('sharedClientId', { group, clientId: quoted(clientId) }),
    ),
    limit: worded('needsUniqueClientIds'),
    remedy: worded('setInstanceName'),
  });
}

function inFlightCheck(full: readonly FullGroup[]): Check {
  return checkOf('inFlightRoom', 'warning', {
    observed: firstOf(full, ({ group, topic }) => worded('inFlightFull', { group, topic })),
    limit: worded('needsInFlightRoom', { count: CONSUME_LIMITS.inFlightCountMax }),
    remedy: worded('mendFailingConsumer'),
  });
}

/** Only an operator ends this state, and a new consumer group may meet it months after the restore. */
function rewindsCheck(): Check {
  return checkOf('consumersBack', 'warning', {
    observed: worded('rewindingSinceRestore'),
    limit: worded('needsNoRewinds'),
    remedy: worded('confirmConsumersBack'),
  });
}

function firstOf<Each>(all: readonly Each[], phraseOf: (each: Each) => Worded): Worded {
  const shown = all.slice(0, MIXED_SUBSCRIPTIONS_TOLD_MAX).map(phraseOf);
  if (all.length > shown.length) shown.push(worded('more', { count: all.length - shown.length }));
  return joined('clauses', shown);
}

function messageAbout({ group, topic, subscribers: [one, other] }: MixedSubscription): Worded {
  return worded('mixedFilters', { group, topic, one: askPhrase(one), other: askPhrase(other) });
}

function askPhrase({ clientId, ...filter }: Subscriber): Worded {
  if ('sql' in filter) return worded('asksForSql', { clientId, sql: quoted(filter.sql) });
  if (filter.tags.length === 0) return worded('asksForAll', { clientId });
  return worded('asksForTags', { clientId, tags: filter.tags.join(' || ') });
}
