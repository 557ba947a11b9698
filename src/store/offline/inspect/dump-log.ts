/** Streams the entries of a log from an index on, in constant memory, and reports damage on the way. */

import type { LogIndex } from '../../../base/units.ts';
import type { LogNames } from '../../log/segments/segment.ts';
import type { Predecessor } from '../../log/walk/examine-entry.ts';
import { predecessorOf } from '../../log/walk/log-walker.ts';
import type { Damage } from './damage.ts';
import { LogInspector } from './log-inspector.ts';
import type { ReadDisk } from './read-disk.ts';
import { AcceptedLog } from './startup.ts';
import {
  noteIn,
  type StoreView,
  segmentHeaderIn,
  viewRing,
  viewStore,
  viewSuperblock,
} from './store-view.ts';
import { beforeFirst, type Step, type WalkedEntry } from './walk-options.ts';
import { watermarkFrom } from './watermark.ts';

export interface DumpOptions {
  readonly disk: ReadDisk;
  readonly directory: string;
  readonly from: LogIndex;
  readonly isLive: boolean;
  /** Called in order for the entries from `from` on. */
  readonly onEntry: (entry: WalkedEntry) => Step | Promise<Step>;
  readonly onDamage: (damage: Damage) => void | Promise<void>;
  readonly signal: AbortSignal;
}

/** @returns the last entry seen; null when there was none. */
export async function dumpLog(options: DumpOptions): Promise<LogIndex | null> {
  const { disk, directory, from, isLive, onEntry, onDamage, signal } = options;
  const view = await viewStore(disk, directory);
  const { paths, names, segments, superblock, base } = view;
  if (names === null) return null;
  const start = await startFor(disk, { ...view, names }, from);
  let lastIndex: LogIndex | null = null;
  const walk = new LogInspector({
    disk,
    segments: segments.slice(start.place),
    names,
    before: start.before,
    watermark: watermarkFrom(superblock.newest, view.note),
    currentWatermark: async () => {
      const block = await viewSuperblock(disk, paths);
      return watermarkFrom(block.newest, noteIn(await viewRing(disk, paths), base));
    },
    tail: isLive ? 'moving' : 'unread',
    cleanEnd: null,
    accepted: new AcceptedLog(null, view.begin),
    sink: {
      onEntry: (entry) => {
        lastIndex = entry.header.desc.index;
        return lastIndex < from ? 'goOn' : onEntry(entry);
      },
      onDamage,
      onLoss: () => {},
    },
    signal,
  });
  await walk.run();
  return lastIndex;
}

/** The last segment that starts at or before the entry; an earlier one if headers are damaged. */
async function startFor(
  disk: ReadDisk,
  view: StoreView & { readonly names: LogNames },
  from: LogIndex,
): Promise<{ readonly place: number; readonly before: Predecessor }> {
  const { segments, names } = view;
  for (let place = segments.length - 1; place > 0; place--) {
    const segment = segments[place]!; // in range
    const header = await segmentHeaderIn(disk, segment);
    if (header === null || header.startOffset !== segment.startOffset) continue;
    if (header.groupId !== names.groupId || header.clusterId !== names.clusterId) continue;
    if (header.startIndex > from || header.startIndex < 1) continue;
    return { place, before: predecessorOf(header) };
  }
  return { place: 0, before: beforeFirst(view) };
}
