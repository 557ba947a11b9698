/** Formats of the commands that the table in this folder applies. */
import { digest, field, fixed32, logIndex } from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';

export const STATE_DIGEST_SIZE_BYTES = 8;

/** SHA-256. */
export const RANGE_DIGEST_SIZE_BYTES = 32;

export const checkpointClaimFormat = commandFormat('checkpointClaim', 11, {
  /** The entry before the checkpoint. */
  index: field(1, logIndex),
  /** Header CRC of that entry. Headers are chained, so it covers all earlier entries. */
  headerCrc: field(2, fixed32),
  /** Digest of derived state after that entry. */
  stateDigest: field(3, digest(STATE_DIGEST_SIZE_BYTES)),
  /** The range digest covers the entries from here to `index`, as the leader read them from its disk. */
  firstIndex: field(4, logIndex),
  rangeDigest: field(5, digest(RANGE_DIGEST_SIZE_BYTES)),
});

export type CheckpointClaimCommand = CommandOf<typeof checkpointClaimFormat>;
