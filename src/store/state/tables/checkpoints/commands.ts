/** How replicas compare themselves: docs/integrity.md. */
import { LogIndex } from '../../../../base/units.ts';
import { digest, field, fixed32, logIndex, u64 } from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat, defineCommand } from '../define-command.ts';

export const STATE_DIGEST_SIZE_BYTES = 8;
/** SHA-256. */
export const RANGE_DIGEST_SIZE_BYTES = 32;

const checkpointFormat = commandFormat('checkpoint', 10, { atMs: field(1, u64) });

export interface CheckpointMarkedResult {
  readonly kind: 'checkpointMarked';
  /** The entry before the checkpoint: the state after it is noted. */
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

const checkpointClaimFormat = commandFormat('checkpointClaim', 11, {
  /** The entry before the checkpoint. */
  index: field(1, logIndex),
  /** Of that entry; the chain of headers makes it speak for all entries before. */
  headerCrc: field(2, fixed32),
  /** Of derived state after that entry. */
  stateDigest: field(3, digest(STATE_DIGEST_SIZE_BYTES)),
  /** Of the entries from here to the index, as the leader read them from its disk. */
  firstIndex: field(4, logIndex),
  rangeDigest: field(5, digest(RANGE_DIGEST_SIZE_BYTES)),
});
export type CheckpointClaimCommand = CommandOf<typeof checkpointClaimFormat>;

export interface CheckpointClaimedResult {
  readonly kind: 'checkpointClaimed';
  readonly index: LogIndex;
  /** The checkpoint is still among those that are kept. */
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
