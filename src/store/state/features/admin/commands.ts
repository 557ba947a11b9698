/**
 * What operators do: a line of the audit trail together with the deed, in one record, so that nothing is done
 * that the trail does not know.
 */

import { NewerRecord } from '../../../../protocol/wire/newer-record.ts';
import type { AdminOutcome } from '../../tables/admin/admin-view.ts';
import { adminFormat } from '../../tables/admin/formats.ts';
import { defineCommand } from '../define-command.ts';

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
  /** Of its line in the audit trail; 0 when nothing was recorded. */
  readonly sequence: number;
}

export const admin = defineCommand(adminFormat, {
  summary:
    'applies an action and records its audit event; if the action is impossible, does neither',
  apply: (tables, command, { index, levelMax }): AdminAppliedResult => {
    const { deed } = command;
    // What follows in the log may be anything. Here the level is known, and with it the program that it takes.
    if (deed.kind === 'setFeatureLevel' && deed.level > levelMax) {
      throw new NewerRecord(deed.level, 'the feature level of the group');
    }
    return { kind: 'adminApplied', ...tables.admin.apply(command, index) };
  },
  digest: (words, { outcome, sequence }) => {
    words.u32(20);
    words.u32(OUTCOME_CODE[outcome]);
    words.u64(sequence);
  },
});
