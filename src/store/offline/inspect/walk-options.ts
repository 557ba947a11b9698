/** The input of a `LogInspector`, and the callbacks that receive its findings. */
import type { PhysicalOffset } from '../../../base/units.ts';
import type { EntryHeader } from '../../../protocol/log/entry-codec.ts';
import type { LogNames } from '../../log/segments/segment.ts';
import type { Predecessor } from '../../log/walk/examine-entry.ts';
import type { SegmentFile } from '../../log/walk/segment-source.ts';
import type { Damage } from './damage.ts';
import type { EntryBody } from './entry-body.ts';
import type { ReadDisk } from './read-disk.ts';
import type { AcceptedLog } from './startup.ts';
import type { StoreView } from './store-view.ts';
import type { Watermark } from './watermark.ts';

/** An entry whose header is good and in its place. */
export interface WalkedEntry {
  readonly path: string;
  readonly position: number;
  readonly header: EntryHeader;
  /** Valid until `onEntry` is done. */
  readonly body: EntryBody;
}

export type Step = 'goOn' | 'stop';

export interface WalkSink {
  /** `stop` ends the walk: what follows is not looked at. */
  readonly onEntry: (entry: WalkedEntry) => Step | Promise<Step>;
  readonly onDamage: (damage: Damage) => void | Promise<void>;
  /** Called when entries before the next one are lost or unreadable. */
  readonly onLoss: () => void;
}

/**
 * How far to read where the log seems to end. `read`: everything. `known`: nothing behind an orderly
 * end, as start-up does. `unread`: nothing behind zeros at or above the watermark. `moving`: nothing
 * behind anything odd there, because the log is being written.
 */
export type TailReading = 'read' | 'known' | 'unread' | 'moving';

export interface WalkOptions {
  readonly disk: ReadDisk;
  readonly segments: readonly SegmentFile[];
  readonly names: LogNames;
  /** What precedes the first of the segments. */
  readonly before: Predecessor;
  readonly watermark: Watermark;
  /** A log that is being written may have been cut since the watermark was read. */
  readonly currentWatermark: () => Promise<Watermark>;
  readonly tail: TailReading;
  readonly cleanEnd: PhysicalOffset | null;
  readonly accepted: AcceptedLog;
  readonly sink: WalkSink;
  readonly signal: AbortSignal;
}

/** The predecessor of the first existing segment: the base, with an unknown CRC if segments are missing. */
export function beforeFirst({ segments, begin, base }: StoreView): Predecessor {
  const { index, term, headerCrc } = begin;
  const first = segments[0]?.startOffset ?? begin.end;
  const isKnown = base.found.kind === 'base' && first === begin.end;
  return { index, term, headerCrc: isKnown ? headerCrc : null };
}
