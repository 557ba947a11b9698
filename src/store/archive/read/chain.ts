/**
 * Walks the manifests of a stream. Each names the one before it. A second archiver or a failover leaves a branch, so
 * together they are a tree. Within one history, all branches have the same entries.
 */
import { CorruptionError } from '../../../base/errors.ts';
import type { Archive, Damage } from '../archive.ts';
import { type Entry, entriesIn } from '../format/entries.ts';
import { type Piece, streamOf, timeOfName } from '../format/records.ts';

/** The newest manifest that is whole, and the damaged ones after it. */
export async function lastPieceOf(archive: Archive, stream: string) {
  const damaged: string[] = [];
  for await (const piece of archive.pieces(archive.namesBack(stream))) {
    if (!('error' in piece)) return { piece, damaged };
    damaged.push(piece.name);
  }
  return { piece: null, damaged };
}

/** The piece and its ancestors, as far as they are not pruned. @throws CorruptionError */
export async function* chainBack(archive: Archive, last: Piece): AsyncGenerator<Piece> {
  yield last;
  const pruned = await archive.pruned();
  let wanted = last.previous;
  if (wanted === null || pruned.has(wanted)) return;
  for await (const piece of archive.pieces(archive.namesBack(streamOf(last), wanted))) {
    if (piece.name > wanted) continue;
    if (piece.name < wanted) break;
    if ('error' in piece) throw piece.error;
    yield piece;
    if (piece.previous === null || pruned.has(piece.previous)) return;
    wanted = piece.previous;
  }
  throw new CorruptionError(`${wanted} is missing`);
}

/** All branches, each piece after its ancestors. @throws CorruptionError if one is missing or damaged */
export async function* piecesFrom(
  archive: Archive,
  stream: string,
  fromMs: number,
): AsyncGenerator<Piece> {
  const pruned = await archive.pruned();
  let lastName = '';
  let damage: Damage | null = null;
  for await (const piece of archive.pieces(archive.namesFrom(stream, fromMs))) {
    damage = 'error' in piece ? piece : null;
    if ('error' in piece) continue;
    const { previous } = piece;
    const isSkipped = previous !== null && previous !== lastName && timeOfName(previous) >= fromMs;
    if (isSkipped && !pruned.has(previous)) await archive.piece(previous);
    lastName = piece.name;
    yield piece;
  }
  if (damage !== null) throw damage.error;
}

/** @param numbers the blocks to read; all if absent */
export async function entriesOf(
  archive: Archive,
  { entries }: Piece,
  numbers?: readonly number[],
): Promise<readonly Entry[]> {
  if (entries === null) return [];
  const count = entries.lastIndexes.length;
  const isAll = numbers === undefined || numbers.length === count;
  const blocks = isAll
    ? await archive.blocks(entries, 0, count)
    : (
        await Promise.all(numbers.map((number) => archive.blocks(entries, number, number + 1)))
      ).flat();
  return blocks.flatMap((block) => [...entriesIn(block)]);
}
