/** The health checks of one node: its disk, event loop, memory, scrubber and clock. */

import { HOUR_MS } from '../../../../base/durations.ts';
import { sizeText } from '../../../../base/size-text.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { MemberHealth, NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import {
  CLOCK_SKEW_MS_MAX,
  freeBytesNeeded,
  LOOP_DELAY_MS_P99_MAX,
  SCRUB_AGE_MS_MAX,
  SWAP_SIZE_BYTES_MAX,
  SYNC_MS_P99_MAX,
} from '../limits.ts';
import { check, checkOf } from './check-builder.ts';

export interface LeaderClock {
  readonly nodeId: NodeId;
  readonly nowMs: number;
  /** 0 while the leader uses its own wall clock. */
  readonly wallAheadMs: number;
}

export function nodeChecks(health: NodeHealth, nowMs: number): readonly Check[] {
  const { nodeId: subject } = health;
  return [
    syncCheck(health),
    roomCheck(health),
    check('loopDelay', (health.loopDelayMsP99 ?? 0) <= LOOP_DELAY_MS_P99_MAX, {
      subject,
      observed: msPhrase(health.loopDelayMsP99, worded('loopDelay')),
      limit: worded('needsShortLoopDelay', { ms: LOOP_DELAY_MS_P99_MAX }),
      remedy: worded('lookAtMachine'),
    }),
    checkOf('swap', (health.swapUsedBytes ?? 0) <= SWAP_SIZE_BYTES_MAX ? 'ok' : 'warning', {
      subject,
      observed:
        health.swapUsedBytes === null
          ? worded('notKnown')
          : worded('swappedOut', { size: sizeText(health.swapUsedBytes) }),
      limit: worded('needsLittleSwap', { size: sizeText(SWAP_SIZE_BYTES_MAX) }),
      remedy: worded('switchSwapOff'),
    }),
    scrubCheck(health, nowMs),
  ];
}

function syncCheck({ nodeId, syncMsP99, isDiskStalled }: NodeHealth): Check {
  return check('syncTime', !isDiskStalled && (syncMsP99 ?? 0) < SYNC_MS_P99_MAX, {
    subject: nodeId,
    observed: isDiskStalled ? worded('diskWriteStalled') : msPhrase(syncMsP99, worded('syncTime')),
    limit: worded('needsBelowMs', { ms: SYNC_MS_P99_MAX }),
    remedy: worded('replaceIfSlow'),
  });
}

function roomCheck({ nodeId, diskFreeBytes, diskTotalBytes }: NodeHealth): Check {
  const neededBytes = freeBytesNeeded(diskTotalBytes);
  return check('diskRoom', diskFreeBytes === null || diskFreeBytes >= neededBytes, {
    subject: nodeId,
    observed:
      diskFreeBytes === null
        ? worded('notKnown')
        : worded('freeSpace', { size: sizeText(diskFreeBytes) }),
    limit: verbatim(sizeText(Math.ceil(neededBytes))),
    remedy: worded('enlargeDisk'),
  });
}

function scrubCheck({ nodeId, scrubFinishedAtMs }: NodeHealth, nowMs: number): Check {
  const ageMs = scrubFinishedAtMs === null ? null : Math.max(0, nowMs - scrubFinishedAtMs);
  return checkOf('scrubAge', ageMs === null || ageMs <= SCRUB_AGE_MS_MAX ? 'ok' : 'warning', {
    subject: nodeId,
    observed:
      ageMs === null ? worded('noScrubKnown') : worded('scrubEndedAgo', { age: hoursText(ageMs) }),
    limit: verbatim(hoursText(SCRUB_AGE_MS_MAX)),
    remedy: verbatim(`mq-raft scrub ${nodeId}`),
  });
}

/** Compares with the time that the leader uses, so that its own wrong clock is not blamed on the others. */
export function skewCheck(
  { nodeId, clockSkewMs }: MemberHealth,
  leader: LeaderClock,
): readonly Check[] {
  if (clockSkewMs === null) return [];
  const skewMs = clockSkewMs + leader.wallAheadMs;
  const observed = worded('clockSkew', { ms: skewMs.toFixed(0) });
  const isOverruled = nodeId === leader.nodeId && leader.wallAheadMs !== 0;
  const verdict = Math.abs(skewMs) <= CLOCK_SKEW_MS_MAX ? 'ok' : 'warning';
  return [
    checkOf('clockSkew', isOverruled ? 'failed' : verdict, {
      subject: nodeId,
      observed: isOverruled ? worded('clockOverruled', { observed }) : observed,
      limit: worded('milliseconds', { ms: CLOCK_SKEW_MS_MAX }),
      remedy: worded('useNtp'),
    }),
  ];
}

function hoursText(ms: number): string {
  return `${Math.round(ms / HOUR_MS)} h`;
}

function msPhrase(ms: number | null, what: Worded): Worded {
  return ms === null
    ? worded('notMeasured', { what })
    : worded('measuredMs', { what, ms: ms.toFixed(1) });
}
