/** Formats of the commands that the table in this folder applies. */
import { digest, field, fixed32, logIndex } from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';

export const STATE_DIGEST_SIZE_BYTES = 8;

/** SHA-256. */
export const RANGE_DIGEST_SIZE_BYTES = 32;

export const checkpointClaimFormat = commandFormat('checkpointClaim', 11, {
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
