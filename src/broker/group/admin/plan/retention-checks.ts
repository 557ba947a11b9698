/** Tells `check` what retention will soon take from consumer groups, and what keeps the log from shrinking. */

import { HOUR_MS } from '../../../../base/durations.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { joined, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import {
  droppedPhrase,
  expiringPhrase,
  holderPhrase,
  wayOutPhrase,
} from '../../../../protocol/outlook-text.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import type { WholeOutlook } from '../../messaging/retention/outlook-scan.ts';
import { BACKLOGS_TOLD_MAX } from '../limits.ts';
import { checkOf } from './check-builder.ts';

/** @param isRoomShort if true, every holder is named, not only those that are past the retention or will hold the log then */
export function retentionChecks(
  { expiring, holders }: WholeOutlook,
  nowMs: number,
  isRoomShort: boolean,
): readonly Check[] {
  const late = holders.filter(({ isLooming, isOverdue }) => isOverdue || isLooming || isRoomShort);
  const [largest] = late;
  const expiry = checkOf('expiringMessages', expiring.length === 0 ? 'ok' : 'warning', {
    observed:
      expiring.length === 0
        ? worded('nothingExpires')
        : told(expiring, (each) => expiringPhrase(each, nowMs)),
    limit: worded('needsNoExpiry', { hours: RETENTION.warningMs / HOUR_MS }),
    remedy: worded('consumeOrKeep'),
  });
  if (largest === undefined) return [expiry, ...droppedChecks(holders)];
  const held = checkOf('heldLog', 'warning', {
    observed: told(late, holderPhrase),
    limit: worded('needsTimelyConsumption'),
    remedy: wayOutPhrase(largest),
  });
  return [expiry, held, ...droppedChecks(holders)];
}

function droppedChecks(holders: WholeOutlook['holders']): readonly Check[] {
  const dropped = holders.filter(({ isDropped }) => isDropped);
  const [first] = dropped;
  if (first === undefined) return [];
  const words = { limit: worded('needsNamedTopics'), remedy: wayOutPhrase(first) };
  return [
    checkOf('droppedTopics', 'warning', { observed: told(dropped, droppedPhrase), ...words }),
  ];
}

function told<Each>(all: readonly Each[], textOf: (each: Each) => Worded): Worded {
  const moreCount = all.length - BACKLOGS_TOLD_MAX;
  const more = moreCount > 0 ? [worded('more', { count: moreCount })] : [];
  return joined('clauses', [...all.slice(0, BACKLOGS_TOLD_MAX).map(textOf), ...more]);
}
