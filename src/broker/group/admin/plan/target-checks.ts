/** Whether a learner is fit to become a voter: connected, caught up, with free space and a fast disk. */

import { sizeText } from '../../../../base/size-text.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { HANDOVER_LAG_BYTES_MAX, INFLIGHT_SIZE_BYTES_MAX } from '../../../../raft/limits.ts';
import { isStandby } from '../../../../raft/membership.ts';
import { DISK_ROOM_FACTOR, SYNC_MS_P99_MAX } from '../limits.ts';
import { canLead, type GroupView, isUnderRepair, type MemberView } from '../view/group-view.ts';
import { check, checkOf, silenceOf, withRemedy } from './check-builder.ts';
import type { Course } from './desired-membership.ts';

/**
 * Whether the new voter must build its derived state before it is promoted. Any copy of the log is better than a dead
 * voter, but a working voter stays until its successor can serve.
 */
export function mustBuildFirst({ leavers, demoted }: Course, view: GroupView): boolean {
  const isGoing = (nodeId: NodeId) => leavers.includes(nodeId) || demoted.includes(nodeId);
  return view.members.some((member) => isGoing(member.nodeId) && canLead(member));
}

/** @param mayWait the operation waits for conditions that time will meet, instead of refusing */
export function targetChecks(
  member: MemberView | null,
  nodeId: NodeId,
  view: GroupView,
  mayWait: boolean,
  options: Pick<ChangeOptions, 'allow'>,
): readonly Check[] {
  const arrival = arrivalChecks(member, nodeId, view);
  const isHere = arrival.every(({ verdict }) => verdict === 'ok');
  const awaited = arrival.map((one) => later(one, mayWait));
  if (member === null) return awaited;
  // A node that is copying a whole log syncs more slowly than it will as a voter.
  const mayBeSlow = mayWait && !isHere && !member.isDiskStalled && !isUnderRepair(member);
  return [
    ...awaited,
    roomCheck(member, view),
    later(speedCheck(member, options), mayBeSlow),
    levelCheck(member, view),
  ];
}

/** The largest lag, in bytes, that allows a promotion. A standby always lags by the data in flight to it. */
export function promotionLagMax(nodeId: NodeId, { membership }: GroupView): number {
  return isStandby(membership, nodeId) ? INFLIGHT_SIZE_BYTES_MAX : HANDOVER_LAG_BYTES_MAX;
}

function later(one: Check, mayWait: boolean): Check {
  const isLater = mayWait && one.verdict === 'failed';
  return isLater ? withRemedy({ ...one, verdict: 'warning' }, worded('operationWaits')) : one;
}

function arrivalChecks(
  member: MemberView | null,
  nodeId: NodeId,
  view: GroupView,
): readonly Check[] {
  const hasJoined = member !== null && (member.storeUuid !== null || member.isMet);
  const isLive = member?.isActive === true;
  const lagBytes = member?.lagBytes ?? view.logSizeBytes;
  const lagBytesMax = promotionLagMax(nodeId, view);
  const isClose = member !== null && (member.isSelf || lagBytes <= lagBytesMax);
  return [
    check('targetJoined', hasJoined, {
      subject: nodeId,
      observed: hasJoined ? worded('hasJoined', { nodeId }) : worded('hasNotJoined', { nodeId }),
      limit: worded('needsJoin'),
      remedy: worded('startNewNode', { nodeId }),
    }),
    check('targetLive', isLive, {
      subject: nodeId,
      observed: isLive ? worded('isHeard', { nodeId }) : silentPhrase(nodeId, member),
      limit: worded('needsAnswer'),
      remedy: worded('checkProcess'),
    }),
    check('targetCaughtUp', isClose && isLive, {
      subject: nodeId,
      observed: worded('lacksLog', { nodeId, size: sizeText(lagBytes) }),
      limit: worded('atMostAmount', { amount: verbatim(sizeText(lagBytesMax)) }),
      remedy: worded('waitForCatchUp', { nodeId }),
    }),
  ];
}

function silentPhrase(nodeId: NodeId, member: MemberView | null): Worded {
  if (member === null || member.silence === '') return worded('isSilent', { nodeId });
  return worded('isSilentWith', { nodeId, why: silenceOf(member) });
}

function roomCheck({ nodeId, health }: MemberView, { logSizeBytes }: GroupView): Check {
  const freeBytes = health?.diskFreeBytes ?? null;
  const neededBytes = Math.max(
    0,
    Math.ceil(logSizeBytes * DISK_ROOM_FACTOR) - (health?.logSizeBytes ?? 0),
  );
  const words = {
    subject: nodeId,
    observed:
      freeBytes === null
        ? worded('freeSpaceUnknown', { nodeId })
        : worded('freeSpace', { size: sizeText(freeBytes) }),
    limit: worded('needsRoomForLog', { size: sizeText(neededBytes), factor: DISK_ROOM_FACTOR }),
    remedy: worded('enlargeDiskForLog'),
  };
  if (freeBytes === null) return checkOf('targetDiskRoom', 'warning', words);
  return check('targetDiskRoom', freeBytes >= neededBytes, words);
}

function speedCheck(member: MemberView, { allow }: Pick<ChangeOptions, 'allow'>): Check {
  const { nodeId, health, isDiskStalled } = member;
  const p99Ms = health?.syncMsP99 ?? null;
  const isQuick = p99Ms === null || p99Ms < SYNC_MS_P99_MAX;
  const isSick = isDiskStalled || isUnderRepair(member);
  const isTaken = !isSick && allow.includes('slowDisk');
  const verdict = isQuick && !isSick ? 'ok' : isTaken ? 'warning' : 'failed';
  return checkOf('targetDiskSpeed', verdict, {
    subject: nodeId,
    observed: isDiskStalled
      ? worded('diskWriteStalledOn', { nodeId })
      : p99Ms === null
        ? worded('nothingSynced', { nodeId })
        : worded('syncTimeOf', { nodeId, ms: p99Ms.toFixed(1) }),
    limit: worded('needsBelowMs', { ms: SYNC_MS_P99_MAX }),
    remedy: isSick ? worded('lookAtSickDisk') : worded('lookAtSlowDisk'),
  });
}

function levelCheck({ nodeId, health }: MemberView, { featureLevel }: GroupView): Check {
  const level = health?.featureLevelMax ?? null;
  const words = {
    subject: nodeId,
    observed:
      level === null
        ? worded('doesNotAnswer', { nodeId })
        : worded('supportsLevel', { nodeId, level }),
    limit: worded('needsLevelInForce', { level: featureLevel }),
    remedy: worded('upgradeProgram'),
  };
  if (level === null) return checkOf('featureLevel', 'warning', words);
  return check('featureLevel', level >= featureLevel, words);
}
