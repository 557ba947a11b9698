/** SHA-256 over entries as they lie on the device, read and checked at a bounded pace. */
import { createHash } from 'node:crypto';
import { LogIndex } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import { pause } from '../../../io/pause.ts';
import type { LogDamage, LogOnDisk } from '../log-on-disk.ts';
import { DIGEST_READ_SIZE_BYTES, DIGEST_REST_FACTOR } from './limits.ts';

export interface RangeRead {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesPerSecondMax: number;
  readonly signal: AbortSignal;
}

export type RangeDigest =
  /** 64 hexadecimal digits. */
  | { readonly kind: 'digest'; readonly digest: string }
  | { readonly kind: 'damaged'; readonly damages: readonly LogDamage[] }
  /** The entries were cut or removed meanwhile, or the work was stopped. */
  | { readonly kind: 'gone' };

export async function rangeDigest(
  log: Pick<LogOnDisk, 'check'>,
  clock: Clock,
  { from, to, bytesPerSecondMax, signal }: RangeRead,
): Promise<RangeDigest> {
  const hash = createHash('sha256');
  // This runs all the time under load, and a fresh buffer for each read would cost more than the hash.
  const reused = new Uint8Array(DIGEST_READ_SIZE_BYTES);
  for (let next = from; next <= to;) {
    const outcome = await log.check(next, to, reused.length, reused);
    if (outcome.kind === 'damaged') return { kind: 'damaged', damages: outcome.damages };
    if (outcome.kind === 'gone') return outcome;
    const startMs = clock.monotonicMs();
    for (const entry of outcome.entries) hash.update(entry);
    const restMs = DIGEST_REST_FACTOR * (clock.monotonicMs() - startMs);
    next = LogIndex(outcome.lastIndex + 1);
    const waitMs = Math.max(restMs, (outcome.sizeBytes * 1_000) / bytesPerSecondMax);
    if (next <= to && !(await pause(clock, waitMs, signal))) return { kind: 'gone' };
  }
  return { kind: 'digest', digest: hash.digest('hex') };
}
