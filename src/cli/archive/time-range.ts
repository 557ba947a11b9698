/** The part of an archive that a command reads, and whether the archive has all of it. */
import type { Archive } from '../../store/archive/archive.ts';
import { ArchiveRefusal } from '../../store/archive/format/seal.ts';
import { piecesFrom } from '../../store/archive/read/chain.ts';
import type { Range } from '../../store/archive/read/messages.ts';
import { type Extent, extentOf, isoOf, unarchivedGroups } from '../../store/archive/read/moment.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { parsePastTime } from '../invocation/past-time.ts';

export interface RangeOptions {
  readonly from?: string;
  readonly to?: string;
}

export const FROM_OPTION = [
  '--from <time>',
  'stored at this time or later: 2026-11-20T10:03:00Z, or an age such as 2h',
] as const;
export const TO_OPTION = [
  '--to <time>',
  'stored before this time (default: the end of the archive)',
] as const;

export interface ReadRange extends Range {
  readonly extent: Extent;
  /** The parts of the range that the archive lacks, as far as it has been read. Each has been reported. */
  readonly lacks: ReadonlySet<string>;
}

export async function rangeOf(
  { environment, note }: Invocation,
  archive: Archive,
  options: RangeOptions,
): Promise<ReadRange> {
  const nowMs = environment.clock.wallMs();
  await archive.dataKeys();
  const extent = await extentOf(archive);
  const fromMs = options.from === undefined ? 0 : parsePastTime('--from', options.from, nowMs);
  const toMs =
    options.to === undefined ? extent.untilMs + 1 : parsePastTime('--to', options.to, nowMs);
  if (Math.max(fromMs, toMs) > extent.untilMs + 1)
    throw new ArchiveRefusal(
      `it ends at ${isoOf(extent.untilMs)}`,
      'leave --to out, or wait for the archiver',
    );
  if (toMs <= fromMs) throw usageError('--to must be later than --from');
  const lacks = new Set<string>();
  const lack = (what: string): void => {
    if (!lacks.has(what)) note(`warning: the archive lacks ${what}`);
    lacks.add(what);
  };
  for (const name of unarchivedGroups(extent)) lack(`broker group ${name}`);
  for (const [stream, { groupId }] of fromMs > 0 ? extent.ends : []) {
    for await (const { from, fromMs: prunedMs, isFirst, untilMs } of piecesFrom(
      archive,
      stream,
      0,
    )) {
      const isFirstOfGroup =
        [...extent.ends.values()].filter((each) => each.groupId === groupId).length === 1;
      const beganMs = isFirst ? untilMs : prunedMs;
      if (from.index > 0 && beganMs > fromMs && isFirstOfGroup)
        lack(`what ${groupId} stored some time before ${isoOf(beganMs)}`);
      break;
    }
  }
  return {
    extent,
    lacks,
    fromMs,
    toMs,
    onGap: ({ groupId, fromMs: afterMs }) => lack(`entries of ${groupId} after ${isoOf(afterMs)}`),
  };
}
