/** Every acknowledged message is there, once, whole, in one place; and nothing is there that was refused. */
import type { Evidence } from '../history/evidence.ts';
import { replayMessages } from './replay.ts';
import { keptFrom, Sightings } from './sightings.ts';
import { type Anomaly, type Verdict, verdictOf } from './verdict.ts';

export function checkMessages(evidence: Evidence): Verdict {
  const sightings = Sightings.of(evidence);
  const replayed = replayMessages(sightings);
  const anomalies: Anomaly[] = [
    ...missing(replayed.owed, sightings, keptFrom(evidence)),
    ...replayed.anomalies,
    ...misplaced(sightings),
    ...tornBatches(sightings),
    ...partialBundles(sightings),
  ];
  const acknowledged = [...sightings.sendings.values()].filter(({ isOk }) => isOk).length;
  const counts = {
    sent: sightings.sendings.size,
    acknowledged,
    received: sightings.received.size,
    bundles: partsByBundle(sightings).size,
    nodeRetriesInDoubt: sightings.nodeRetriesInDoubt.size,
    // Open sends whose message is there all the same.
    recovered: [...sightings.sendings].filter(
      ([name, { isOk }]) => !isOk && sightings.received.has(name),
    ).length,
  };
  return verdictOf('messages', anomalies, counts);
}

/**
 * Both are loss; `lost-write` is proven the moment somebody was given a later message. What lay before the log
 * start may be gone; but brokers of a run go by size, and by size nothing goes that a group has left to consume.
 */
function missing(
  owed: readonly string[],
  { sendings, placesOf, physicalOf, highest }: Sightings,
  keptFromOffset: number,
): readonly Anomaly[] {
  const anomalies: Anomaly[] = [];
  for (const name of owed) {
    const topic = sendings.get(name)?.topic;
    const [place] = placesOf.get(name)?.values() ?? [];
    // The official client tells no places: what is on no disk may have been given, acknowledged and removed.
    if (place === undefined && !physicalOf.has(name) && keptFromOffset > 0) continue;
    const reached = place === undefined ? -1 : (highest.get(`${topic} ${place.queueId}`) ?? -1);
    const isPassed = place !== undefined && place.queueOffset <= reached;
    const at = place === undefined ? '' : ` at ${place.queueId}@${place.queueOffset}`;
    const isExpired = (physicalOf.get(name) ?? Number.POSITIVE_INFINITY) < keptFromOffset;
    anomalies.push({
      kind: isExpired ? 'expired-unread' : isPassed ? 'lost-write' : 'unseen',
      what: `${name} was acknowledged${at} and nobody was ever given it`,
    });
  }
  return anomalies;
}

function misplaced({ idsAt }: Sightings): readonly Anomaly[] {
  const anomalies: Anomaly[] = [];
  for (const [at, ids] of idsAt) {
    if (ids.size < 2) continue;
    anomalies.push({ kind: 'inconsistent-offsets', what: `${at} is ${[...ids].join(' and ')}` });
  }
  return anomalies;
}

/** The messages of one request are stored together or not at all. */
function tornBatches({ sends, received }: Sightings): readonly Anomaly[] {
  return sends
    .filter(({ outcome, action }) => outcome === 'info' && action.messages.length > 1)
    .flatMap(({ action, client }): readonly Anomaly[] => {
      const there = action.messages.filter(({ id }) => received.has(`${action.topic} ${id}`));
      if (there.length === 0 || there.length === action.messages.length) return [];
      const what = `${there.length} of ${action.messages.length} messages of one request of ${client}`;
      return [{ kind: 'torn-batch', what }];
    });
}

/** The parts of a bundle all arrive or none does, whatever its sender was told. */
function partialBundles(sightings: Sightings): readonly Anomaly[] {
  return [...partsByBundle(sightings)].flatMap(([bundle, parts]): readonly Anomaly[] => {
    const count = parts.filter((name) => sightings.received.has(name)).length;
    if (count === 0 || count === parts.length) return [];
    return [{ kind: 'partial-bundle', what: `${count} of ${parts.length} parts of ${bundle}` }];
  });
}

function partsByBundle({ sends }: Sightings): ReadonlyMap<string, readonly string[]> {
  const parts = new Map<string, string[]>();
  for (const {
    action: { bundle, messages, topic },
  } of sends) {
    if (bundle === undefined) continue;
    parts.set(bundle, [
      ...(parts.get(bundle) ?? []),
      ...messages.map(({ id }) => `${topic} ${id}`),
    ]);
  }
  return parts;
}
