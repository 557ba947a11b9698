/** Whether a learner is fit to become a voter: connected, caught up, with free space and a fast disk. */
import { sizeText } from '../../../../base/size-text.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { HANDOVER_LAG_BYTES_MAX, INFLIGHT_SIZE_BYTES_MAX } from '../../../../raft/limits.ts';
import { isStandby } from '../../../../raft/membership.ts';
import { DISK_ROOM_FACTOR, SYNC_MS_P99_MAX } from '../limits.ts';
import { type GroupView, isUnderRepair, type MemberView } from '../view/group-view.ts';
import { check, checkOf } from './check-builder.ts';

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

/** In bytes. A standby is always behind by what is on the way to it. */
export function promotionLagMax(nodeId: NodeId, { membership }: GroupView): number {
  return isStandby(membership, nodeId) ? INFLIGHT_SIZE_BYTES_MAX : HANDOVER_LAG_BYTES_MAX;
}

function later(one: Check, mayWait: boolean): Check {
  const isLater = mayWait && one.verdict === 'failed';
  return isLater ? { ...one, verdict: 'warning', remedy: 'the operation waits for it' } : one;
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
      observed: hasJoined ? `${nodeId} has joined` : `no process of ${nodeId} has connected yet`,
      limit: 'its process has joined with its token',
      remedy: `start it with the line that \`mq-raft add ${nodeId}\` prints`,
    }),
    check('targetLive', isLive, {
      subject: nodeId,
      observed: isLive ? `${nodeId} is heard` : `${nodeId} is silent${silenceOf(member)}`,
      limit: 'answers within an election timeout',
      remedy: 'check that its process runs and can be reached',
    }),
    check('targetCaughtUp', isClose && isLive, {
      subject: nodeId,
      observed: `${nodeId} lacks ${sizeText(lagBytes)} of the log`,
      limit: `at most ${sizeText(lagBytesMax)}`,
      remedy: `wait: \`mq-raft catchup ${nodeId}\` shows how long`,
    }),
  ];
}

function silenceOf(member: MemberView | null): string {
  return member === null || member.silence === '' ? '' : ` (${member.silence})`;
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
        ? `${nodeId} does not report its free space`
        : `${sizeText(freeBytes)} are free`,
    limit: `${sizeText(neededBytes)}: ${DISK_ROOM_FACTOR} times the leader's log, minus what it has copied`,
    remedy: 'give it a larger disk: it must hold the whole log',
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
      ? `a disk write of ${nodeId} is stalled`
      : p99Ms === null
        ? `${nodeId} has synced nothing yet`
        : `fsync p99 of ${nodeId} is ${p99Ms.toFixed(1)} ms`,
    limit: `below ${SYNC_MS_P99_MAX} ms`,
    remedy: isSick
      ? 'look at its disk: as a voter it would slow down every write'
      : 'look at its disk: as a voter it would slow down every write; or accept it with --allow slowDisk',
  });
}

function levelCheck({ nodeId, health }: MemberView, { featureLevel }: GroupView): Check {
  const level = health?.featureLevelMax ?? null;
  const words = {
    subject: nodeId,
    observed: level === null ? `${nodeId} does not answer` : `${nodeId} supports level ${level}`,
    limit: `level ${featureLevel}, which is in force`,
    remedy: 'upgrade its program first',
  };
  if (level === null) return checkOf('featureLevel', 'warning', words);
  return check('featureLevel', level >= featureLevel, words);
}
