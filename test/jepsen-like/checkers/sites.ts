/**
 * Two sites: under the two-site rule nothing commits that the far voters lack. After the failover, `site reconcile` has
 * listed exactly the messages that only the lost disks had. In the end each acknowledged one is stored once and consumed.
 */
import { KEYED_TOPICS } from '../../interop/helpers/keyed-clients.ts';
import type { Evidence, StoredPlace } from '../history/evidence.ts';
import { isVerb } from '../history/operation.ts';
import { areRetriesInDoubt } from './classic-retries.ts';
import { unseen } from './moves.ts';
import { type Anomaly, type Verdict, verdictOf } from './verdict.ts';

export function checkSites(evidence: Evidence): Verdict {
  const { faults, operations, places, plan, reconciled = [] } = evidence;
  const sends = operations.filter(isVerb('send')).filter(({ outcome }) => outcome === 'ok');
  const acknowledged = sends.map(({ action }) => `${action.topic} ${action.messages[0]?.id}`);
  const isFar = ({ node }: StoredPlace) => farVotersOf(plan).includes(node);
  const [far, old] = [places.filter(isFar), places.filter((place) => !isFar(place))];
  const lost = lostOf(old, far);
  const listed = new Map(
    reconciled.flatMap((line) =>
      line.kind === 'lostMessage' ? [[`${line.topic} ${line.messageId}`, line.certainty]] : [],
    ),
  );
  const anomalies: Anomaly[] = [
    ...oneSiteCommits(evidence),
    ...unseen(sends, operations.filter(isVerb('receive'))),
  ];
  const offsetsOf = groupedBy(far, ({ physicalOffset }) => physicalOffset);
  const unproven = unprovenRetriesOf(evidence).filter(
    (name) => listed.has(name) && offsetsOf.get(name)?.size === 2,
  );
  for (const [at, name] of acknowledged.entries()) {
    const count = offsetsOf.get(name)?.size ?? 0;
    if (count === 0) anomalies.push({ kind: 'too-few-copies', what: `${name} has not survived` });
    const isExcused = () => {
      const copies = far.filter((place) => nameOf(place) === name);
      const distinct = new Map(copies.map((place) => [place.physicalOffset, place]));
      return areRetriesInDoubt(sends[at]!, [...distinct.values()], evidence);
    };
    if (count > 1 && !unproven.includes(name) && !isExcused())
      anomalies.push({ kind: 'duplicate', what: `${name} is in ${count} places` });
    if (lost.has(name) && !listed.has(name)) anomalies.push({ kind: 'unlisted', what: name });
  }
  const holdersOf = groupedBy(old, ({ node }) => node);
  for (const [name, certainty] of listed) {
    // The far voters lack it, so it took every voter of the main site to commit it.
    const isCommitted = (holdersOf.get(name)?.size ?? 0) > plan.nodes.length / 2;
    if (lost.has(name) && (isCommitted || certainty !== 'committed')) continue;
    anomalies.push({ kind: 'mislisted', what: `${name} is listed as ${certainty}` });
  }
  return verdictOf('sites', anomalies, {
    acknowledged: acknowledged.length,
    acknowledgedAndLost: acknowledged.filter((name) => lost.has(name)).length,
    listed: listed.size,
    resentBesideClassicRetry: unproven.length,
    cuts: faults.filter(({ kind }) => kind === 'linkCut').length,
  });
}

/**
 * The classic sends that got their OK when the main site was dead, so from the survivors. Such a try never stands for a lost
 * one, which is sent again beside it (docs/internals/recovery.md).
 */
function unprovenRetriesOf({ nodes, operations, plan }: Evidence): readonly string[] {
  const ends = nodes.filter(({ kind, node }) => kind === 'ended' && !plan.farNodes?.includes(node));
  const deadAtMs = Math.min(...ends.map(({ atMs }) => atMs));
  return operations
    .filter(isVerb('send'))
    .filter(({ outcome, endMs }) => outcome === 'ok' && endMs > deadAtMs)
    .flatMap(({ action: { topic, messages } }) =>
      topic === KEYED_TOPICS.classic ? `${topic} ${messages[0]?.id}` : [],
    );
}

/** Those that survive. */
export function farVotersOf({ farNodes, nodes }: Evidence['plan']): readonly string[] {
  return nodes.filter((node) => farNodes?.includes(node));
}

/** The messages of each old disk from the first one on that the survivors do not have in the same place. */
function lostOf(old: readonly StoredPlace[], far: readonly StoredPlace[]): ReadonlySet<string> {
  const placeOf = (place: StoredPlace) => `${nameOf(place)} ${place.physicalOffset}`;
  const kept = new Set(far.map(placeOf));
  const forked = new Set<string>();
  const lost = new Set<string>();
  for (const place of old.toSorted((a, b) => a.physicalOffset - b.physicalOffset)) {
    if (!kept.has(placeOf(place))) forked.add(place.node);
    if (forked.has(place.node)) lost.add(nameOf(place));
  }
  return lost;
}

/** Each node is asked once in a round, so the second later answer of a node was made after this one. */
function oneSiteCommits({ faults, plan, statuses }: Evidence): readonly Anomaly[] {
  const untilMs = faults.find(({ kind }) => kind === 'twoSiteRule')?.endMs ?? 0;
  const ofVoters = farVotersOf(plan).map((voter) => statuses.filter(({ node }) => node === voter));
  return statuses.flatMap(({ atMs, commitIndex, node }): readonly Anomaly[] => {
    if (atMs < 0 || atMs > untilMs) return [];
    const later = ofVoters.map((own) => own[own.findLastIndex((each) => each.atMs <= atMs) + 2]);
    if (later.some((status) => (status?.lastIndex ?? Infinity) >= commitIndex)) return [];
    const what = `${node} had committed entry ${commitIndex} at ${Math.round(atMs)} ms`;
    return [{ kind: 'one-site-commit', what }];
  });
}

function groupedBy<T>(places: readonly StoredPlace[], valueOfPlace: (place: StoredPlace) => T) {
  const values = new Map<string, Set<T>>();
  for (const place of places) {
    values.set(nameOf(place), (values.get(nameOf(place)) ?? new Set<T>()).add(valueOfPlace(place)));
  }
  return values;
}

function nameOf({ topic, id }: StoredPlace): string {
  return `${topic} ${id}`;
}
