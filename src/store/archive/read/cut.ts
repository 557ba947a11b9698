/** A place in one archived log, found by time or by index. */
import type { LoggedMembership } from '../../../raft/membership.ts';
import { membershipOf } from '../../offline/backup/backup-facts.ts';
import type { Archive } from '../archive.ts';
import { timeOfCommand, visitRecords } from '../format/entries.ts';
import type { Piece, Position } from '../format/records.ts';
import { TIME_SLACK_MS } from '../limits.ts';
import { chainBack, entriesOf, lastPieceOf } from './chain.ts';

export interface Cut {
  /** The position is the piece's `from`, or after one of its entries. */
  readonly piece: Piece;
  readonly position: Position;
}

export interface TimedCut extends Cut {
  /** The entries from the position up to this index have no time, so they may also precede the requested moment. */
  readonly indexMax: number;
}

/** @returns null if the stream begins after that time, or has ended before it */
export async function cutAtTime(
  archive: Archive,
  stream: string,
  atMs: number,
): Promise<TimedCut | null> {
  const piece = await pieceAt(archive, stream, atMs);
  if (piece === null) return null;
  if (piece.untilMs <= atMs) return { piece, position: piece.to, indexMax: piece.to.index };
  // An entry without a time counts only if a later one proves that it existed then: it could be the mistake to undo.
  let [position, indexMax] = [piece.from, piece.from.index];
  for (const each of await positionsOf(archive, piece)) {
    if (each.atMs > atMs) break;
    indexMax = each.position.index;
    if (each.atMs > 0) position = each.position;
  }
  return { piece, position, indexMax };
}

async function pieceAt(archive: Archive, stream: string, atMs: number): Promise<Piece | null> {
  for await (const later of archive.pieces(archive.namesFrom(stream, atMs + 1))) {
    if ('error' in later) continue;
    for await (const piece of chainBack(archive, later)) {
      if (piece.fromMs > atMs) continue;
      // Before the beginning of a run, only the end of the one before it is known.
      if (!piece.isFirst) return piece;
      return piece.previous !== null && piece.fromMs === atMs
        ? archive.piece(piece.previous)
        : null;
    }
    return null;
  }
  const { piece } = await lastPieceOf(archive, stream);
  return piece?.untilMs === atMs ? piece : null;
}

/** @param last a piece of the branch, at or after the entry @returns null if that run does not have it */
export async function cutAtIndex(
  archive: Archive,
  last: Piece,
  index: number,
): Promise<Cut | null> {
  for await (const piece of chainBack(archive, last)) {
    if (piece.to.index === index) return { piece, position: piece.to };
    if (piece.from.index < index) {
      const found = (await positionsOf(archive, piece)).find(
        ({ position }) => position.index === index,
      );
      return found === undefined ? null : { piece, position: found.position };
    }
    if (piece.from.index === index && piece.entries !== null)
      return { piece, position: piece.from };
  }
  return null;
}

/** The position after each entry, with the entry's time; 0 if it has none. */
async function positionsOf(archive: Archive, piece: Piece) {
  let { messageCount } = piece.from;
  return (await entriesOf(archive, piece)).map((entry) => {
    let atMs = 0;
    // Store times never decrease, so they stay too high after a clock has run ahead.
    const note = (timeMs: number): void => {
      if (timeMs <= piece.untilMs + TIME_SLACK_MS) atMs = Math.max(atMs, timeMs);
    };
    visitRecords(entry, {
      onCommand: (command) => note(timeOfCommand(command)),
      onMessage: ({ storeTimestampMs }) => {
        messageCount++;
        note(storeTimestampMs);
      },
    });
    return { atMs, position: { ...entry.tip, messageCount } };
  });
}

export function membershipAt({ piece, position }: Cut): LoggedMembership {
  return piece.memberships
    .map(membershipOf)
    .reduce((last, each) => (each.index <= position.index ? each : last));
}
