/**
 * An operator's action and its line of the audit trail share one record, so that no action
 * is missing from the trail.
 */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { NewerRecord } from '../../../../protocol/wire/newer-record.ts';
import type { AdminOutcome } from '../../tables/admin/admin-view.ts';
import { adminFormat } from '../../tables/admin/formats.ts';
import { beginCounting } from '../account/commands.ts';
import { noteRestore } from '../consumers/restore-points.ts';
import { defineCommand } from '../define-command.ts';
import { beginKeeping } from '../keeping/tables.ts';

const OUTCOME_CODE: Readonly<Record<AdminOutcome, number>> = {
  done: 1,
  lockHeld: 2,
  lockLost: 3,
  noToken: 4,
  tokenExpired: 5,
  tokenUsed: 6,
  storeRetired: 7,
  levelLower: 8,
};

export interface AdminAppliedResult {
  readonly kind: 'adminApplied';
  readonly outcome: AdminOutcome;
  /** Sequence number of the action's line in the audit trail; 0 if nothing was recorded. */
  readonly sequence: number;
}

export const admin = defineCommand(adminFormat, {
  summary:
    'applies an action and records its audit event; if the action is impossible, does neither',
  apply: (tables, command, { index, levelMax }): AdminAppliedResult => {
    const { deed } = command;
    // Later records may be unreadable. Stop here, where the message can name the required level.
    if (deed.kind === 'setFeatureLevel' && deed.level > levelMax) {
      throw new NewerRecord(deed.level, 'the feature level of the broker group');
    }
    tables.changes.push({ kind: 'admin' });
    const wasTracking = tables.admin.featureLevel >= LEVEL_OF.groupUse;
    const wasCounting = tables.admin.featureLevel >= LEVEL_OF.account;
    const wasKeeping = tables.admin.featureLevel >= LEVEL_OF.keepOwed;
    const applied = tables.admin.apply(command, index);
    if (!wasTracking && tables.admin.featureLevel >= LEVEL_OF.groupUse) {
      tables.groups.beginTracking(command.line.atMs);
    }
    if (!wasCounting && tables.admin.featureLevel >= LEVEL_OF.account) {
      beginCounting(tables, command.line.atMs);
    }
    if (!wasKeeping && tables.admin.featureLevel >= LEVEL_OF.keepOwed) beginKeeping(tables);
    noteRestore(tables, command.line.action);
    return { kind: 'adminApplied', ...applied };
  },
  digest: (words, { outcome, sequence }) => {
    words.u32(20);
    words.u32(OUTCOME_CODE[outcome]);
    words.u64(sequence);
  },
});
