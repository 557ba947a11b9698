/** Removes what no restore after a given time needs. The signed prune record is written first, so an interruption is safe. */
import { mapBounded } from '../../../base/map-bounded.ts';
import { dayText } from '../../../base/parse-day.ts';
import { dayOf } from '../../../protocol/requests/account.ts';
import type { Archive } from '../archive.ts';
import { FOLDER, type Piece, type Prune, stemOf, timeOfName } from '../format/records.ts';
import { READS_AT_ONCE_MAX, TIME_SLACK_MS } from '../limits.ts';
import { chainBack, piecesFrom } from '../read/chain.ts';
import { dayStemOf, lastClosedDay } from '../read/days.ts';
import type { Extent } from '../read/moment.ts';
import { foundationOf } from '../read/restore-source.ts';
import type { ArchiveWriter } from './archive-writer.ts';

export interface PrunePlan {
  readonly record: Prune;
  readonly streams: readonly {
    readonly stream: string;
    /** The retained part begins at this time; null if the whole stream is removed. */
    readonly firstMs: number | null;
    readonly manifestCount: number;
  }[];
  readonly dayCount: number;
}

export async function planPrune(
  archive: Archive,
  extent: Extent,
  keptFromMs: number,
): Promise<PrunePlan> {
  // A cut may be moved back for another broker group.
  const atMs = keptFromMs - TIME_SLACK_MS;
  const firstNames: Record<string, string> = {};
  const streams = [];
  for (const stream of await archive.streams()) {
    const last = extent.ends.get(stream);
    const isOver =
      last === undefined
        ? false
        : last.untilMs < atMs &&
          (extent.retired.has(last.groupId) || extent.groups.get(last.groupId) !== last);
    const first =
      isOver || last === undefined ? null : await firstNeeded(archive, stream, last, atMs);
    if (first !== null) firstNames[stream] = first.name;
    if (isOver && last !== undefined) firstNames[stream] = `${last.name}~`;
    const pruned = await archive.pruned();
    const isGone = (name: string) => name < (firstNames[stream] ?? '') || pruned.has(name);
    let manifestCount = 0;
    for (const day of await archive.namesIn(`${FOLDER.manifests}/${stream}`)) {
      if (!isGone(day)) break;
      manifestCount += (await archive.namesIn(day)).filter(isGone).length;
    }
    if (manifestCount > 0) streams.push({ stream, firstMs: first?.fromMs ?? null, manifestCount });
  }
  // The last day stays, because the next one names it. A business day ends up to 12 hours after its date.
  const firstDay = Math.max(0, Math.min(dayOf(atMs) - 1, (await lastClosedDay(archive))?.day ?? 0));
  const days = (await archive.namesIn(FOLDER.days)).filter(
    (name) => name < dayStemOf(firstDay) && name.endsWith('.json'),
  );
  return {
    record: { kind: 'prune', atMs: keptFromMs, firstDay, firstNames },
    streams,
    dayCount: days.length,
  };
}

/** The piece that holds the start of the log for a restore to `atMs`; null if there is none. */
async function firstNeeded(
  archive: Archive,
  stream: string,
  last: Piece,
  atMs: number,
): Promise<Piece | null> {
  // Start well after `atMs`, so that the walk back follows the branch that continued.
  let later = last;
  for await (const piece of piecesFrom(archive, stream, atMs + TIME_SLACK_MS)) {
    later = piece;
    break;
  }
  for await (const piece of chainBack(archive, later)) {
    if (piece.untilMs > atMs) continue;
    return (await foundationOf(archive, { piece, position: piece.to }))?.start.piece ?? null;
  }
  return null;
}

export async function prune(
  writer: ArchiveWriter,
  { record, streams }: PrunePlan,
  signal: AbortSignal,
): Promise<void> {
  const { archive } = writer;
  const before = await archive.pruned();
  await writer.putRecord(`${FOLDER.prunes}/${dayText(record.atMs)}`, record);
  const removeIn = async (folder: string, isGone: (name: string) => boolean): Promise<void> => {
    signal.throwIfAborted();
    const names = await archive.namesIn(folder);
    await mapBounded(names.filter(isGone), READS_AT_ONCE_MAX, (name) => archive.store.remove(name));
    if (names.every(isGone) && folder !== FOLDER.days) await archive.store.removeFolder(folder);
  };
  for (const { stream } of streams) {
    const first = record.firstNames[stream] ?? '';
    const isGone = (name: string) => name < first || before.has(name);
    const stem = first === '' ? '' : stemOf(FOLDER.data, stream, timeOfName(first));
    const isDataGone = (name: string) => name < (first.endsWith('~') ? `${stem}~` : stem);
    // The manifests go last: while one is left, the next plan takes this stream again.
    for (const day of await archive.namesIn(`${FOLDER.data}/${stream}`))
      if (isDataGone(day)) await removeIn(day, isDataGone);
    for (const day of await archive.namesIn(`${FOLDER.manifests}/${stream}`))
      if (isGone(day)) await removeIn(day, isGone);
  }
  await removeIn(FOLDER.days, (name) => name < dayStemOf(record.firstDay));
}
