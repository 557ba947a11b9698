/** Bounds of taking, reading and restoring backups, each with its reason. */
import { MIB } from '../../../base/sizes.ts';

/** Bytes read and written at once, so that memory stays bounded whatever the size of the log. */
export const BACKUP_PIECE_SIZE_BYTES = MIB;
/** Bounds the restarts when retention removes the log faster than it is copied. */
export const BACKUP_STARTS_MAX = 5;
/** Pause between two rounds of asking all nodes. */
export const BACKUP_RETRY_MS = 500;
/** The backup stops after this long without progress. What was copied is kept. */
export const BACKUP_STANDSTILL_MS_MAX = 2 * 60 * 1000;
/** Bounds the memory for reading a manifest. */
export const MANIFEST_SIZE_BYTES_MAX = 64 * MIB;
