/** The format of the command that the administration table applies. */

import { type Worded, withReason } from '../../../../protocol/failures/reasons.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { failureReason } from '../../../../protocol/requests/call-fields.ts';
import { requirement } from '../../../../protocol/requests/security.ts';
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
import { type CommandOf, commandFormat } from '../command-format.ts';

export const adminFormat = commandFormat('admin', 20, {
  line: field(
    1,
    message({
      /** Clock of the leader. */
      atMs: field(1, u64),
      actor: field(2, text),
      /** The action in words, such as `replace n3 n4`. */
      action: field(3, text),
      phase: field(4, text),
      planHash: field(5, text),
      /** Log index of the membership in force. */
      configIndex: field(6, logIndex),
      details: field(7, text),
      reason: field(8, failureReason, { since: LEVEL_OF.eventReasons }),
    }),
  ),
  deed: oneOf({
    /** Records only the audit line. */
    note: variant(10, {}),
    /** One operation holds the lock at a time. The holder's id keeps the lock; `steal` takes it from another operation. */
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
    /** Binds the token to one store for ever. The time of the audit line decides whether it has expired. */
    useToken: variant(16, {
      nodeId: field(1, nodeId),
      tokenHash: field(2, bytes),
      storeUuid: field(3, text),
    }),
    /** The store can never join again. The uuid is empty if the node had no store yet. */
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

/** The fields of a line for its details. */
export function detailsOf(said: Worded | undefined): Pick<AuditLine, 'details' | 'reason'> {
  return { details: said?.message ?? '', ...withReason(said, 'reason') };
}
