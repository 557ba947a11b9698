/**
 * Topics that move between broker groups: each acknowledged message is on a majority of one group, in one place, and
 * reaches every consumer group. A key keeps its queue, and its messages are first given in the order of their numbers.
 * No two messages are given with one offset.
 */
import { PLAIN_TOPICS } from '../../interop/helpers/keyed-clients.ts';
import { groupOf, groupsOf } from '../harness/placement.ts';
import type { Evidence, StoredPlace } from '../history/evidence.ts';
import { isVerb, type OperationOf } from '../history/operation.ts';
import { areRetriesInDoubt } from './classic-retries.ts';
import { type Anomaly, type Verdict, verdictOf } from './verdict.ts';

/** @param evidence of all broker groups */
export function checkMoves(evidence: Evidence): Verdict {
  const { operations } = evidence;
  const sends = operations.filter(isVerb('send')).filter(({ outcome }) => outcome === 'ok');
  const receives = operations.filter(isVerb('receive'));
  const ordered = receives.filter(({ action }) => !isPlain(action.topic));
  const anomalies = [
    ...misplaced(sends, evidence),
    ...unseen(sends, receives),
    ...outOfOrder(ordered),
    ...sharedOffsets(ordered),
  ];
  const { places, plan, faults } = evidence;
  const counts = {
    acknowledged: sends.length,
    deliveries: receives.length,
    moves: faults.filter(({ kind, skipped }) => kind === 'move' && skipped === null).length,
    copiesInLaterGroup: places.filter(({ node }) => plan.laterNodes?.includes(node)).length,
  };
  return verdictOf('moves', anomalies, counts);
}

function isPlain(topic: string): boolean {
  return Object.values<string>(PLAIN_TOPICS).includes(topic);
}

function misplaced(sends: readonly OperationOf<'send'>[], evidence: Evidence): Anomaly[] {
  const { places, plan } = evidence;
  const copiesOf = new Map<string, StoredPlace[]>();
  for (const place of places) {
    const name = `${place.topic} ${place.id}`;
    copiesOf.set(name, [...(copiesOf.get(name) ?? []), place]);
  }
  const groups = groupsOf(plan);
  const queueOf = new Map<string, number>();
  return sends.flatMap((send): Anomaly[] => {
    const { topic, producer, messages } = send.action;
    const name = `${topic} ${messages[0]?.id}`;
    const copies = copiesOf.get(name) ?? [];
    const [first] = copies;
    if (first === undefined) return [{ kind: 'too-few-copies', what: `${name} is on no disk` }];
    const placeOf = (each: StoredPlace) => `${groupOf(plan, each.node)} ${each.physicalOffset}`;
    const at = new Map(copies.map((each) => [placeOf(each), each]));
    if (at.size > 1 && !areRetriesInDoubt(send, [...at.values()], evidence))
      return [{ kind: 'duplicate', what: `${name} is in ${at.size} places` }];
    const nodeCount = groups.get(groupOf(plan, first.node))?.length ?? 0;
    if (copies.length / at.size <= nodeCount / 2) {
      return [{ kind: 'too-few-copies', what: `${name} is on ${copies.length} disks` }];
    }
    if (isPlain(topic)) return [];
    const key = `${topic} ${producer}`;
    const queueId = queueOf.get(key) ?? first.queueId;
    queueOf.set(key, first.queueId);
    if (queueId === first.queueId) return [];
    return [{ kind: 'key-moved', what: `${key} went from queue ${queueId} to ${first.queueId}` }];
  });
}

export function unseen(
  sends: readonly OperationOf<'send'>[],
  receives: readonly OperationOf<'receive'>[],
): Anomaly[] {
  const given = new Map<string, Map<string, Set<string>>>();
  for (const { topic, group, deliveries } of receives.map(({ action }) => action)) {
    const groups = given.get(topic) ?? new Map<string, Set<string>>();
    const ids = groups.get(group) ?? new Set<string>();
    for (const { id } of deliveries) ids.add(id);
    given.set(topic, groups.set(group, ids));
  }
  return sends.flatMap(({ action: { topic, messages } }) => {
    const id = messages[0]?.id ?? '';
    const groups = [...(given.get(topic) ?? [['anybody', new Set()] as const])];
    return groups
      .filter(([, ids]) => !ids.has(id))
      .map(([group]): Anomaly => ({ kind: 'unseen', what: `${group} was never given ${id}` }));
  });
}

/** If two owners of a queue use one offset, a consumer skips a message only in some runs. This finds the other runs. */
function sharedOffsets(receives: readonly OperationOf<'receive'>[]): Anomaly[] {
  const idAt = new Map<string, string>();
  return receives.flatMap(({ action: { topic, deliveries } }) =>
    deliveries.flatMap(({ id, keyed }): Anomaly[] => {
      if (keyed?.place === undefined) return [];
      const place = `${topic}/${keyed.place}`;
      const first = idAt.get(place) ?? id;
      idAt.set(place, first);
      if (first === id) return [];
      return [{ kind: 'inconsistent-offsets', what: `${first} and ${id} were given as ${place}` }];
    }),
  );
}

/** A classic consumer that lost its offset gets messages again, so only a jump forward is wrong. */
function outOfOrder(receives: readonly OperationOf<'receive'>[]): Anomaly[] {
  const highest = new Map<string, number>();
  return receives.flatMap(({ action: { topic, group, deliveries } }) =>
    deliveries.flatMap(({ keyed }): Anomaly[] => {
      if (keyed === undefined) return [];
      const name = `${group} ${topic} ${keyed.key}`;
      const before = highest.get(name) ?? -1;
      highest.set(name, Math.max(before, keyed.sequence));
      if (keyed.sequence <= before + 1) return [];
      return [{ kind: 'out-of-turn', what: `${name}: ${keyed.sequence} came after ${before}` }];
    }),
  );
}
