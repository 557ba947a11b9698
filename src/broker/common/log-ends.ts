/** The end of a log marks the messages that existed at some moment. A poll's filter skips only those (`STOPPED`). */
import type { LogEnd } from '../../protocol/requests/consume.ts';

/** The part of a replica that this file uses. */
interface Logged {
  readonly log: { readonly durable: { readonly last: { readonly term: number } } };
  status(): { readonly endOffset: number; readonly groupId: string };
}

/**
 * Includes uncommitted entries, so that a follower knows of a message as early as its producer does. The term is that
 * of the last durable entry. That is safe if a later entry has a newer term, because the old leader can then commit no
 * skip.
 */
export function logEndOf(replica: Logged): LogEnd {
  const { endOffset, groupId } = replica.status();
  return { brokerGroup: groupId, term: replica.log.durable.last.term, endOffset };
}

/** @returns the offset in the leader's log before which `known` covers all messages */
export function knownEndIn(own: LogEnd, known: readonly LogEnd[]): number {
  let endOffset = 0;
  for (const each of known) {
    // The entries of another term may have been replaced by newer ones.
    if (each.brokerGroup === own.brokerGroup && each.term === own.term)
      endOffset = Math.max(endOffset, each.endOffset);
  }
  return Math.min(endOffset, own.endOffset);
}

/** Keeps one end for each broker group. */
export function withNewerEnds(
  older: readonly LogEnd[],
  newer: readonly LogEnd[],
): readonly LogEnd[] {
  const isReplaced = (old: LogEnd) => newer.some((each) => each.brokerGroup === old.brokerGroup);
  return [...newer, ...older.filter((old) => !isReplaced(old))];
}
