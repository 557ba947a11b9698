/**
 * What operators do: a line of the audit trail together with the deed, in one record, so that nothing is done
 * that the trail does not know.
 */

import { requirement } from '../../../../protocol/requests/security.ts';
import { NewerRecord } from '../../../../protocol/wire/newer-record.ts';
import {
  bytes,
  field,
  flag,
  logIndex,
  message,
  nodeId,
  oneOf,
  text,
  u32,
  u64,
  variant,
} from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat, defineCommand } from '../define-command.ts';
import type { AdminOutcome } from './admin-view.ts';

const adminFormat = commandFormat('admin', 20, {
  line: field(
    1,
    message({
      /** Clock of the leader. */
      atMs: field(1, u64),
      actor: field(2, text),
      /** `replace n3 n4`. */
      action: field(3, text),
      phase: field(4, text),
      planHash: field(5, text),
      /** Of the membership in force. */
      configIndex: field(6, logIndex),
      details: field(7, text),
    }),
  ),
  deed: oneOf({
    /** Only the line. */
    note: variant(10, {}),
    /** One operation at a time; its own id keeps it, `steal` takes it from another. */
    takeLock: variant(11, { operationId: field(1, text), steal: field(2, flag) }),
    releaseLock: variant(12, { operationId: field(1, text) }),
    drain: variant(13, { nodeId: field(1, nodeId) }),
    undrain: variant(14, { nodeId: field(1, nodeId) }),
    /** Replaces the token that the node had. The hash is SHA-256: only the operator sees the token. */
    issueToken: variant(15, {
      nodeId: field(1, nodeId),
      tokenHash: field(2, bytes),
      expiresAtMs: field(3, u64),
    }),
    /** By one store, for ever. Expired or not is decided by the time of the line. */
    useToken: variant(16, {
      nodeId: field(1, nodeId),
      tokenHash: field(2, bytes),
      storeUuid: field(3, text),
    }),
    /** The store is never taken in again; an empty uuid: the node had none yet. */
    retire: variant(17, {
      nodeId: field(1, nodeId),
      storeUuid: field(2, text),
      raftAddress: field(3, text),
    }),
    setFeatureLevel: variant(18, { level: field(1, u32) }),
    /** What every node must have from here on. */
    require: variant(25, requirement, { since: 3 }),
  }),
});
export type AdminCommand = CommandOf<typeof adminFormat>;
export type AuditLine = AdminCommand['line'];
export type AdminOperation = AdminCommand['deed'];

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
