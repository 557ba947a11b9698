/** A message with a message group is given to consumers when somebody has begun to acknowledge the one before it. */
import type { Evidence } from '../history/evidence.ts';
import { Removals } from './removals.ts';
import { Sightings } from './sightings.ts';
import { type Anomaly, type Verdict, verdictOf } from './verdict.ts';

export function checkMessageGroups(evidence: Evidence): Verdict {
  const sightings = Sightings.of(evidence);
  const groupOf = groupsOf(sightings);
  const offsetsOf = offsetsByGroup(sightings, groupOf);
  const askedAtMs = askedTimes(sightings);
  const removals = new Removals(evidence, sightings);
  const anomalies: Anomaly[] = [];
  let deliveries = 0;
  let afterRemoved = 0;
  for (const { action, endMs, client } of sightings.receives) {
    const { topic, group } = action;
    for (const { id, queueId, queueOffset } of action.deliveries) {
      const messageGroup = groupOf.get(`${topic} ${id}`);
      if (messageGroup === undefined) continue;
      deliveries++;
      const offsets = offsetsOf.get(`${topic} ${messageGroup} ${queueId}`) ?? [];
      const before = offsets.findLast((offset) => offset < queueOffset);
      if (before === undefined) continue;
      const place = `${group} ${topic} ${queueId}@${before}`;
      if ((askedAtMs.get(place) ?? Number.POSITIVE_INFINITY) < endMs) continue;
      if (removals.isRemovedFor(group, topic, { queueId, queueOffset: before })) {
        afterRemoved++;
        continue;
      }
      const what = `${client} was given ${id}, at ${queueOffset}, before ${place} was acknowledged`;
      anomalies.push({ kind: 'out-of-turn', what });
    }
  }
  return verdictOf('message groups', anomalies, { deliveries, afterRemoved });
}

function groupsOf({ sends }: Sightings): ReadonlyMap<string, string> {
  const groups = new Map<string, string>();
  for (const { action } of sends) {
    for (const { id, messageGroup } of action.messages) {
      if (messageGroup !== undefined) groups.set(`${action.topic} ${id}`, messageGroup);
    }
  }
  return groups;
}

/** Ascending, as far as anybody knows them. */
function offsetsByGroup(
  { placesOf, sendings }: Sightings,
  groupOf: ReadonlyMap<string, string>,
): ReadonlyMap<string, readonly number[]> {
  const offsets = new Map<string, number[]>();
  for (const [name, places] of placesOf) {
    const [topic, messageGroup] = [sendings.get(name)?.topic, groupOf.get(name)];
    if (topic === undefined || messageGroup === undefined) continue;
    for (const { queueId, queueOffset } of places.values()) {
      const key = `${topic} ${messageGroup} ${queueId}`;
      offsets.set(key, [...(offsets.get(key) ?? []), queueOffset]);
    }
  }
  for (const each of offsets.values()) each.sort((a, b) => a - b);
  return offsets;
}

function askedTimes({ acks }: Sightings): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  for (const { action, startMs } of acks) {
    for (const { queueId, queueOffset } of action.places) {
      const place = `${action.group} ${action.topic} ${queueId}@${queueOffset}`;
      times.set(place, Math.min(startMs, times.get(place) ?? Number.POSITIVE_INFINITY));
    }
  }
  return times;
}
