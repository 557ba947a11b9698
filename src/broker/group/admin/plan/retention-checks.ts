/** For `check`: what retention will soon take from consumer groups, and who keeps the log from shrinking. */
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { expiringText, holderText, wayOutText } from '../../../../protocol/outlook-text.ts';
import { RETENTION } from '../../../common/limits.ts';
import type { WholeOutlook } from '../../retention/outlook-scan.ts';
import { BACKLOGS_TOLD_MAX } from '../limits.ts';
import { checkOf } from './check-builder.ts';

const MS_PER_HOUR = 3_600_000;

/** @param isRoomShort every holder is named then, not only those that are past the retention */
export function retentionChecks(
  { expiring, holders }: WholeOutlook,
  nowMs: number,
  isRoomShort: boolean,
): readonly Check[] {
  const late = holders.filter(({ isOverdue }) => isOverdue || isRoomShort);
  const [largest] = late;
  const expiry = checkOf('expiringMessages', expiring.length === 0 ? 'ok' : 'warning', {
    observed:
      told(expiring, (each) => expiringText(each, nowMs)) || 'nothing unconsumed expires soon',
    limit: `no unconsumed message expires within ${RETENTION.warningMs / MS_PER_HOUR} hours`,
    remedy: 'consume or replay them, or keep them: `mq-raft topic set TOPIC --keep-unconsumed`',
  });
  if (largest === undefined) return [expiry];
  const held = checkOf('heldLog', 'warning', {
    observed: told(late, holderText),
    limit: 'messages are consumed within the retention time; a full disk refuses sends',
    remedy: wayOutText(largest),
  });
  return [expiry, held];
}

function told<Each>(all: readonly Each[], textOf: (each: Each) => string): string {
  const moreCount = all.length - BACKLOGS_TOLD_MAX;
  const more = moreCount > 0 ? [`${moreCount} more`] : [];
  return [...all.slice(0, BACKLOGS_TOLD_MAX).map(textOf), ...more].join('; ');
}
