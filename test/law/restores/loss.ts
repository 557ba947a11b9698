/** What a restore had to bring back, and which messages it has lost because they are newer. */
import { isDeepStrictEqual } from 'node:util';
import type { CommittedEntry } from '../../../src/store/state/derived-state.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import { hasEvent, keptCopiesOf, queuedCopiesOf, removalOf } from '../model/copies.ts';
import type { Copy, Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';
import type { Saved } from './saved.ts';

export interface Comparison {
  readonly name: string;
  readonly saved: Saved;
  /** All that the lost broker group had committed. */
  readonly old: readonly CommittedEntry[];
  readonly restored: readonly CommittedEntry[];
  readonly committedMs: (entry: CommittedEntry) => number;
}

/** The restored log is the old one up to an entry, and no message that it lacks is as old as the backup or the moment. */
export function judgeRestored(ledger: Ledger, comparison: Comparison): void {
  const { committedMs, name, old, restored, saved } = comparison;
  const { kind, manifest, wholeUntilMs } = saved;
  const violate = (what: string) =>
    ledger.violate('unsaved', `the ${kind} of ${name} ${what}; found`, null, null);
  const changed = restored.find(
    (entry) => entry.index <= manifest.last.index && !isSame(entry, old[entry.index - 1]),
  );
  if (changed !== undefined) violate(`has another entry ${changed.index}`);
  // The archive may leave out a change that records no time.
  const lacking = old
    .slice(manifest.last.index)
    .find((entry) => committedMs(entry) < wholeUntilMs && (kind === 'backup' || hasMessage(entry)));
  if (lacking !== undefined)
    violate(`until ${wholeUntilMs} ms lacks entry ${lacking.index} of ${committedMs(lacking)} ms`);
}

function isSame(entry: CommittedEntry, other: CommittedEntry | undefined): boolean {
  const placeOf = ({ payloadOffset, term, type }: CommittedEntry) => [payloadOffset, term, type];
  return (
    other !== undefined &&
    isDeepStrictEqual(placeOf(entry), placeOf(other)) &&
    Buffer.compare(entry.payload, other.payload) === 0
  );
}

function hasMessage({ payload, type }: CommittedEntry): boolean {
  return type === 'data' && [...recordsOf(payload)].some(({ kind }) => kind === 'message');
}

/** Runs when no answer of the lost nodes is on its way any more. */
export function noteLost(ledger: Ledger, lostMs: number): void {
  for (const send of ledger.sends) {
    forgetReused(ledger, send);
    // An OK for a later try is a promise of the restored cluster.
    if (send.lastTryMs > lostMs || send.lostBy !== undefined) continue;
    const originals = send.copies.filter(({ role }) => role === 'original');
    const isLostNow = (copy: Copy) => isLostAt(copy, lostMs);
    if (!originals.some(isLostNow)) continue;
    // The half message of a try that the application gave up cannot stand in for that of the next.
    const left = originals.filter(
      (copy) => !hasEvent(copy, 'siteLoss') && !hasEvent(copy, 'rollback'),
    );
    // The sender passes a held message on again, unless it has retired or no longer has the record.
    const isPassedOn = (held: Copy) =>
      held.isHeld &&
      (held.isForAnyQueue ||
        removalOf(held) !== undefined ||
        ledger.leavingOf(send, held) !== undefined) &&
      originals.some((copy) => isLostNow(copy) && copy.passedBy === held.brokerGroup);
    if (!left.every(isPassedOn)) continue;
    send.lostBy = 'newerThanBackup';
    ledger.tell(send, 'it is newer than what was restored');
  }
}

function isLostAt({ events }: Copy, lostMs: number): boolean {
  return events.some(({ atMs, kind }) => kind === 'siteLoss' && atMs === lostMs);
}

/** The offsets of lost copies are given to other messages. All other receipts stay subject to the checks of order and offsets. */
function forgetReused(ledger: Ledger, send: Send): void {
  const lost = queuedCopiesOf(send).filter((copy) => hasEvent(copy, 'siteLoss'));
  const kept = keptCopiesOf(send);
  if (lost.length === 0) {
    if (send.receipt !== null && kept.length > 0) ledger.judges('a receipt stays true', null);
    return;
  }
  const isKept = (at: NonNullable<Send['receipt']>) =>
    kept.some(
      ({ queueId, queueOffset }) =>
        queueOffset === at.queueOffset && queueId === (at.queueId ?? queueId),
    );
  if (
    send.receipt !== null &&
    !ledger.judges('a receipt stays true', isKept(send.receipt) ? null : 'lostWithSite')
  )
    send.receipt = null;
  send.places.splice(0, Infinity, ...send.places.filter(isKept));
}
