/**
 * The files written before a log is cut: the given-up messages, so that an operator can resend them, and the
 * snapshot for the new log. A start reads neither.
 */
import { MIB } from '../../../base/sizes.ts';
import { LogIndex } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { SNAPSHOT_CHUNK_SIZE_BYTES } from '../../state/limits.ts';
import { verifySnapshot } from '../../state/snapshot/read-snapshot.ts';
import { readChunkAt } from '../../state/snapshot/snapshot-info.ts';
import type { StateSnapshot } from '../../state/snapshot/state-snapshot.ts';
import type { WalkedEntry } from '../inspect/walk-options.ts';
import type { EntryRange } from './entry-marks.ts';
import type { LossPlan } from './loss-plan.ts';

/** Text is gathered, so that small messages cost no more than large ones. */
const PIECE_SIZE_BYTES = MIB;

export interface GivenUpOptions {
  readonly disk: Disk;
  readonly plan: LossPlan;
  readonly path: string;
  /** Ends with a newline; null if the entry holds no message. */
  readonly lineOf: (entry: WalkedEntry, directory: string) => string | null;
  readonly lostLineOf: (range: EntryRange) => string;
  readonly signal: AbortSignal;
}

/** The entries before the first one that stays. */
export function givenUpRange({ snapshot, keptFrom, lastIndex }: LossPlan): EntryRange {
  const to = keptFrom === null ? lastIndex : LogIndex(keptFrom - 1);
  return { from: snapshot.info.logStart.index, to };
}

export function writeGivenUp(options: GivenUpOptions): Promise<void> {
  const { disk, plan, path, lineOf, lostLineOf, signal } = options;
  return writeLines(disk, path, (add) =>
    plan.union.read({ disk, signal }, givenUpRange(plan), {
      onEntry: (entry, directory) => add(lineOf(entry, directory)),
      onLost: (range) => add(lostLineOf(range)),
    }),
  );
}

/** Replaces the file atomically. The file is durable when this resolves. */
export async function writeLines(
  disk: Disk,
  path: string,
  produce: (add: (line: string | null) => Promise<void>) => Promise<void>,
  publish = (part: string): Promise<void> => disk.publish(part, path),
): Promise<void> {
  const part = `${path}.part`;
  await disk.remove(part);
  let position = 0;
  let lines: string[] = [];
  let gatheredBytes = 0;
  const flush = async (): Promise<void> => {
    const bytes = new TextEncoder().encode(lines.join(''));
    lines = [];
    gatheredBytes = 0;
    await disk.writeAt(part, position, bytes);
    position += bytes.length;
  };
  const add = async (line: string | null): Promise<void> => {
    if (line === null) return;
    lines.push(line);
    gatheredBytes += line.length;
    if (gatheredBytes >= PIECE_SIZE_BYTES) await flush();
  };
  await produce(add);
  await flush();
  await publish(part);
}

/**
 * The snapshot is complete, durable and read back when this resolves.
 * @throws CorruptionError when what was read back is not what was written
 */
export async function writeStagedSnapshot(
  disk: Disk,
  path: string,
  snapshot: StateSnapshot,
): Promise<void> {
  const part = `${path}.part`;
  await disk.makeDirectory(path.slice(0, path.lastIndexOf('/')));
  await disk.remove(part);
  let count = 0;
  const breathe = async (): Promise<void> => {};
  for await (const chunk of snapshot.chunks({ attachment: new Uint8Array(0), breathe })) {
    await disk.writeAt(part, count * SNAPSHOT_CHUNK_SIZE_BYTES, chunk);
    count += 1;
  }
  const written = async function* () {
    for (let number = 0; number < count; number++) yield await readChunkAt(disk, part, number);
  };
  await verifySnapshot(written());
  await disk.publish(part, path);
}
