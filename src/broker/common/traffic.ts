/**
 * What went through this node since it started, by topic and consumer group. Every node counts what it applies;
 * metrics show the numbers of the leader only, so nothing is counted twice.
 */

import { SECOND_MS } from '../../base/durations.ts';
import { TRAFFIC } from './limits/queries.ts';
import { RecentTraffic } from './recent-traffic.ts';

export interface Volume {
  messageCount: number;
  sizeBytes: number;
}

/** Totals, and rates as exponential moving averages with a time constant of one minute. */
export interface TopicVolume extends Volume {
  /** Messages a second. */
  rate: number;
  byteRate: number;
  rateAtMs: number;
}

export interface GroupVolume extends TopicVolume {
  readonly group: string;
  readonly topic: string;
}

type DeliveredVolume = Volume & Pick<GroupVolume, 'group' | 'topic'>;

/** Invariant: `storedTotal` never decreases. The maps are bounded, so they may lack topics that it includes. */
export class Traffic {
  readonly recent = new RecentTraffic();
  /** The total includes deleted topics. */
  readonly storedTotal: Volume = { messageCount: 0, sizeBytes: 0 };
  readonly #topics = new Map<string, TopicVolume>();
  readonly #groups = new Map<string, GroupVolume>();

  /** @param nowMs monotonic */
  store(topic: string, messageCount: number, sizeBytes: number, nowMs: number): void {
    add(known(this.#topics, topic, unused), messageCount, sizeBytes, nowMs);
    this.storedTotal.messageCount += messageCount;
    this.storedTotal.sizeBytes += sizeBytes;
  }

  deliver(
    group: string,
    topic: string,
    messageCount: number,
    sizeBytes: number,
    nowMs: number,
  ): void {
    // No name contains a line feed.
    const volume = known(this.#groups, `${group}\n${topic}`, () => ({
      ...unused(),
      group,
      topic,
    }));
    add(volume, messageCount, sizeBytes, nowMs);
    this.recent.add({ kind: 'delivered', group, topic }, messageCount, sizeBytes, nowMs);
  }

  /** Deliveries that a follower has made. */
  deliverAll(volumes: readonly DeliveredVolume[], nowMs: number): void {
    for (const { group, topic, messageCount, sizeBytes } of volumes)
      this.deliver(group, topic, messageCount, sizeBytes, nowMs);
  }

  /** Messages per second that are stored in the topic. */
  rateOf(topic: string, nowMs: number): number {
    const volume = this.#topics.get(topic);
    return volume === undefined ? 0 : volume.rate * decay(volume, nowMs);
  }

  /** The volume stored in the topic, and delivered from it to all groups, in about the last minute. */
  lastMinuteOf(topic: string, nowMs: number): Readonly<Record<'stored' | 'delivered', Volume>> {
    const groups = [...this.#groups.values()].filter((volume) => volume.topic === topic);
    return {
      stored: perMinute([this.#topics.get(topic) ?? unused()], nowMs),
      delivered: perMinute(groups, nowMs),
    };
  }

  topics(): ReadonlyMap<string, TopicVolume> {
    return this.#topics;
  }

  groups(): Iterable<GroupVolume> {
    return this.#groups.values();
  }

  /** Drops deleted topics and consumer groups, so that their metric series end. */
  keepOnly(hasTopic: (topic: string) => boolean, hasGroup: (group: string) => boolean): void {
    for (const topic of this.#topics.keys()) if (!hasTopic(topic)) this.#topics.delete(topic);
    for (const [key, { group, topic }] of this.#groups) {
      if (!hasTopic(topic) || !hasGroup(group)) this.#groups.delete(key);
    }
  }
}

const SECONDS_PER_MINUTE = 60;

function nothing(): Volume {
  return { messageCount: 0, sizeBytes: 0 };
}

function unused(): TopicVolume {
  return { ...nothing(), rate: 0, byteRate: 0, rateAtMs: 0 };
}

function decay({ rateAtMs }: TopicVolume, nowMs: number): number {
  return Math.exp(Math.min(0, rateAtMs - nowMs) / TRAFFIC.memoryMs);
}

function add(volume: TopicVolume, messageCount: number, sizeBytes: number, nowMs: number): void {
  const kept = decay(volume, nowMs);
  const memorySeconds = TRAFFIC.memoryMs / SECOND_MS;
  volume.messageCount += messageCount;
  volume.sizeBytes += sizeBytes;
  volume.rate = volume.rate * kept + messageCount / memorySeconds;
  volume.byteRate = volume.byteRate * kept + sizeBytes / memorySeconds;
  volume.rateAtMs = nowMs;
}

function perMinute(volumes: readonly TopicVolume[], nowMs: number): Volume {
  const total = (name: 'rate' | 'byteRate'): number => {
    const rate = volumes.reduce((sum, volume) => sum + volume[name] * decay(volume, nowMs), 0);
    return Math.round(rate * SECONDS_PER_MINUTE);
  };
  return { messageCount: total('rate'), sizeBytes: total('byteRate') };
}

/** Evicts the oldest entry when full. An evicted entry that returns starts at 0, as after a restart. */
function known<T>(volumes: Map<string, T>, key: string, create: () => T): T {
  const before = volumes.get(key);
  if (before !== undefined) return before;
  const [oldest] = volumes.size >= TRAFFIC.countedMax ? volumes.keys() : [];
  if (oldest !== undefined) volumes.delete(oldest);
  const volume = create();
  volumes.set(key, volume);
  return volume;
}
