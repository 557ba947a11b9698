/**
 * A message for a given time comes then: not before, not more than a second later while the group serves, and not at
 * all when it was recalled. That it comes once is said by the checker of messages.
 */
import type { Evidence } from '../history/evidence.ts';
import type { OperationOf } from '../history/operation.ts';
import { LATE_MS_MAX, SERVING_GAP_MS_MAX } from '../limits.ts';
import { replayMessages } from './replay.ts';
import { Sightings } from './sightings.ts';
import { type Anomaly, type Verdict, verdictOf } from './verdict.ts';

export function checkTimes(evidence: Evidence): Verdict {
  const sightings = Sightings.of(evidence);
  const dueMsOf = dueTimes(sightings);
  const anomalies = [
    ...early(evidence, sightings, dueMsOf),
    ...late(evidence, sightings, dueMsOf),
    ...recalled(sightings),
  ];
  return verdictOf('times', anomalies, {
    delayed: dueMsOf.size,
    recalls: sightings.recalls.length,
  });
}

function dueTimes({ sends }: Sightings): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  for (const { action } of sends) {
    for (const { id, dueMs } of action.messages) {
      if (dueMs !== undefined) times.set(`${action.topic} ${id}`, dueMs);
    }
  }
  return times;
}

function early(
  { faults }: Evidence,
  sightings: Sightings,
  dueMsOf: ReadonlyMap<string, number>,
): readonly Anomaly[] {
  // The clock of the leader counts.
  if (faults.some(({ kind }) => kind.startsWith('clock'))) return [];
  return replayMessages(sightings, dueMsOf).anomalies.filter(({ kind }) => kind === 'early');
}

/**
 * Sends that began when it was due have a place in the log before it, over more than the time allowed and without a pause.
 * It is not due before its own send has ended: that may have waited at a node that was cut off.
 */
function late(
  { places }: Evidence,
  { sends }: Sightings,
  dueMsOf: ReadonlyMap<string, number>,
): readonly Anomaly[] {
  const served = sends
    .filter(({ outcome, action }) => outcome === 'ok' && action.receipts.some(isNew))
    .sort((a, b) => a.endMs - b.endMs);
  const sentMsOf = new Map<string, number>(
    sends.flatMap(({ action, endMs }) =>
      action.messages.map(({ id }) => [`${action.topic} ${id}`, endMs] as const),
    ),
  );
  const told = new Set<string>();
  return places.flatMap(({ topic, id, physicalOffset }): readonly Anomaly[] => {
    const name = `${topic} ${id}`;
    const dueMs = dueMsOf.get(name);
    if (dueMs === undefined || told.has(name)) return [];
    told.add(name);
    const fromMs = Math.max(dueMs, sentMsOf.get(name) ?? dueMs);
    const before = served.filter(
      ({ startMs, action }) => startMs > fromMs && firstOffsetOf(action) < physicalOffset,
    );
    const lateMs = longestServed(before);
    if (lateMs <= LATE_MS_MAX) return [];
    return [
      { kind: 'late', what: `${name} was due at ${dueMs}, and sends were served for ${lateMs} ms` },
    ];
  });
}

/** @param sends in the order of their answers */
function longestServed(sends: readonly OperationOf<'send'>[]): number {
  let longestMs = 0;
  let fromMs = 0;
  let lastMs = Number.NEGATIVE_INFINITY;
  for (const { startMs, endMs } of sends) {
    if (endMs - lastMs > SERVING_GAP_MS_MAX) fromMs = endMs;
    lastMs = endMs;
    longestMs = Math.max(longestMs, startMs - fromMs);
  }
  return Math.round(longestMs);
}

function isNew({ duplicate }: { readonly duplicate: boolean }): boolean {
  return !duplicate;
}

function firstOffsetOf({ receipts }: OperationOf<'send'>['action']): number {
  return Math.min(...receipts.filter(isNew).map(({ physicalOffset }) => physicalOffset));
}

function recalled({ recalls, placesOf }: Sightings): readonly Anomaly[] {
  return recalls.flatMap(({ action, outcome }): readonly Anomaly[] => {
    const name = `${action.topic} ${action.id}`;
    const places = placesOf.get(name);
    if (outcome !== 'ok' || places === undefined) return [];
    const what = `${name} was recalled in time, and is at ${[...places.keys()].join(' and ')}`;
    return [{ kind: 'recalled-read', what }];
  });
}
