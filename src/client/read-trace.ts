/** Joins the pages of a message's trace, as far as a budget allows. */
import type {
  AnswerTo,
  MessageInGroup,
  MessageTraceRequest,
  TraceEvent,
} from '../protocol/broker-api.ts';

export interface MessageTrace {
  /** The events in log order. */
  readonly events: readonly TraceEvent[];
  readonly groups: readonly MessageInGroup[];
  readonly isPurged: boolean;
  readonly scannedBytes: number;
  /** The log after this time was not read; null if it was read to its end. */
  readonly stoppedAtMs: number | null;
}

export interface TraceBudget {
  /** No further page is requested once this many bytes have been scanned. */
  readonly scannedBytesMax: number;
  /** Stops as soon as the events explain the present state of every group. */
  readonly stopsWhenExplained: boolean;
}

export async function readTrace(
  askPage: (
    position: Pick<MessageTraceRequest, 'cursor'>,
  ) => Promise<AnswerTo<MessageTraceRequest>>,
  { scannedBytesMax, stopsWhenExplained }: TraceBudget,
): Promise<MessageTrace> {
  const events: TraceEvent[] = [];
  let scannedBytes = 0;
  // The loop ends at the end of the log or of the budget, because every page reads at least one entry.
  for (let position = {}; ;) {
    const { groups, isPurged, next, ...page } = await askPage(position);
    events.push(...page.events);
    events.sort((a, b) => a.physicalOffset - b.physicalOffset);
    scannedBytes += page.scannedBytes;
    const isExplained = groups.length > 0 && groups.every((group) => explains(events, group));
    if (next === null || scannedBytes >= scannedBytesMax || (stopsWhenExplained && isExplained)) {
      return { events, groups, isPurged, scannedBytes, stoppedAtMs: next?.atMs ?? null };
    }
    position = { cursor: next };
  }
}

/** `dead` is not final: the first page has that event before the attempts that led to it. */
const FINAL: readonly TraceEvent['event'][] = ['acknowledged', 'filtered', 'passed'];

function explains(
  events: readonly TraceEvent[],
  { group, state, attempt }: MessageInGroup,
): boolean {
  if (state === 'waiting') return true;
  const last = events.findLast((event) => event.group === group);
  if (last === undefined) return false;
  return state === 'passed'
    ? FINAL.includes(last.event)
    : last.event !== 'dead' && last.attempt === attempt;
}
