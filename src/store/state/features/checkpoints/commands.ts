/** How replicas compare themselves: docs/integrity.md. */

import { LogIndex } from '../../../../base/units.ts';
import { field, u64 } from '../../../../protocol/wire/record-fields.ts';
import { checkpointClaimFormat } from '../../tables/checkpoints/checkpoint-table.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineCommand } from '../define-command.ts';

const checkpointFormat = commandFormat('checkpoint', 10, { atMs: field(1, u64) });

export interface CheckpointMarkedResult {
  readonly kind: 'checkpointMarked';
  /** The entry before the checkpoint. The state after this entry is noted. */
  readonly index: LogIndex;
}

export const checkpoint = defineCommand(checkpointFormat, {
  summary: 'every replica notes the digest of its state after the entry before this one',
  apply: (tables, _command, place): CheckpointMarkedResult => {
    const index = LogIndex(place.index - 1);
    tables.checkpoints.mark(index, place.digestBefore.toString());
    return { kind: 'checkpointMarked', index };
  },
  digest: (words) => words.u32(16),
});

export interface CheckpointClaimedResult {
  readonly kind: 'checkpointClaimed';
  readonly index: LogIndex;
  /** Whether the checkpoint is still kept. */
  readonly isKnown: boolean;
}

export const checkpointClaim = defineCommand(checkpointClaimFormat, {
  summary:
    'publishes the checkpoint values of the leader, which each replica compares with its own',
  apply: (tables, command): CheckpointClaimedResult => {
    const isKnown = tables.checkpoints.claim(command);
    return { kind: 'checkpointClaimed', index: command.index, isKnown };
  },
  digest: (words, { isKnown }) => words.u32(isKnown ? 18 : 17),
});
