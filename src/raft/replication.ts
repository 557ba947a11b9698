/**
 * What a leader sends to one peer, and when. Entries leave in the step that appends them: our own
 * disk write runs in parallel and counts when it is done (Raft thesis 10.2.1).
 */
import { advance, LogIndex, type NodeId } from '../base/units.ts';
import type { CoreState } from './core-state.ts';
import type { EntryDesc } from './entry.ts';
import { carriedSizeBytes, entriesWithin } from './log-view.ts';
import type { Progress } from './progress.ts';
import type { LeaderState } from './role-state.ts';

export function sendToAll(state: CoreState, leader: LeaderState): void {
  for (const [peer, progress] of leader.peers) sendAppends(state, peer, progress);
}

export function sendHeartbeats(state: CoreState, leader: LeaderState): void {
  leader.heartbeatElapsedTicks = 0;
  const { term } = state;
  const { round } = leader.reads;
  for (const [peer, progress] of leader.peers) {
    const commitIndex = LogIndex(Math.min(state.commitIndex, progress.matchIndex));
    state.outbox.send(peer, { kind: 'heartbeat', term, round, commitIndex });
  }
}

/** Sends all that the peer's window takes. */
export function sendAppends(state: CoreState, to: NodeId, progress: Progress): void {
  for (;;) {
    // The loop ends: each message fills the window, and nothing is sent once the peer has everything.
    if (!sendOneAppend(state, to, progress)) return;
  }
}

/** Old entries are committed, so what was read is never wrong. At worst the peer now needs other entries. */
export function onEntriesRead(state: CoreState, to: NodeId, read: readonly EntryDesc[]): void {
  const progress = state.role.kind === 'leader' ? state.role.peers.get(to) : undefined;
  if (progress === undefined) return;
  progress.isReading = false;
  // If the read failed or the window has no room, the peer's next answer starts another read.
  if (read[0] === undefined) return;
  if (read[0].index === progress.nextIndex && !sendOneAppend(state, to, progress, read)) return;
  sendAppends(state, to, progress);
}

/** @param read old entries from the peer's next index on */
function sendOneAppend(
  state: CoreState,
  to: NodeId,
  progress: Progress,
  read: readonly EntryDesc[] | null = null,
): boolean {
  const { log, config } = state;
  const roomSizeBytes = progress.roomSizeBytes();
  if (roomSizeBytes === null || progress.matchIndex === log.lastIndex) return false;
  const isProbe = progress.state === 'probing';
  const from = progress.nextIndex;
  if (!isProbe && from > log.lastIndex) return false;
  if (from <= log.baseIndex) {
    progress.becomeSnapshot();
    state.outbox.notify({ kind: 'sendSnapshot', to });
    return false;
  }

  // While we guess where the logs meet, one entry is enough to learn it.
  const isGuess = isProbe && from !== progress.matchIndex + 1;
  const sizeBytesMax = Math.min(isGuess ? 0 : config.appendSizeBytesMax, roomSizeBytes);
  if (read === null && from <= log.lastOldIndex) {
    // A read waits until the window has room for a full message.
    const isCramped = progress.inflightCount > 0 && roomSizeBytes < config.appendSizeBytesMax;
    if (progress.isReading || isCramped) return false;
    progress.isReading = true;
    const last = log.lastOldIndex;
    state.outbox.notify({ kind: 'readEntries', peer: to, from, to: last, sizeBytesMax });
    return false;
  }
  const entries =
    read === null
      ? log.entriesFrom(from, sizeBytesMax)
      : entriesWithin(sizeBytesMax, (place) => read[place] ?? null);
  const sizeBytes = entries.reduce((sum, entry) => sum + carriedSizeBytes(entry), 0);
  if (sizeBytes > roomSizeBytes && progress.inflightCount > 0) return false;

  const prev = log.idAt(LogIndex(from - 1));
  const lastIndex = advance(prev.index, entries.length);
  const memberships = state.memberships.between(from, lastIndex);
  const { term, commitIndex } = state;
  state.outbox.send(to, { kind: 'appendRequest', term, prev, entries, memberships, commitIndex });
  progress.onSent(lastIndex, sizeBytes, state.nowTicks);
  return true;
}
