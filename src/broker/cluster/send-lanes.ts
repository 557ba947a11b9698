/** Where the sends of send-batcher.ts wait. A lane exists only while it has sends. */
import { InFlightMap } from '../../base/in-flight-map.ts';
import type { Timer } from '../../io/clock.ts';
import type { BrokerError, EncodedSend, Owner } from '../common/broker-api.ts';

export interface QueuedSend {
  readonly send: EncodedSend;
  /** The number rises in the order of arrival. */
  readonly number: number;
  /** The id of the fixed topic, as in a drafted send; empty: any id. */
  fixedId: string | undefined;
  /** The send's position in the call that carries it. */
  place: number;
  hopCount: number;
  /** Why the last try did not end the send. */
  refusal: BrokerError | null;
  /** The send was refused or declined, so no call may overlap its next one. */
  hasReturned: boolean;
}

/** Where the sends of a spread topic go: to a group with the topic, to its order home, or to `@GROUP` after a refusal. */
export type SpreadKey = 'holder' | 'orderHome' | `@${string}`;

export interface Lane {
  readonly topic: string;
  /** A number is a fixed queue. */
  readonly key: number | SpreadKey;
  waiting: QueuedSend[];
  isSorted: boolean;
  /** The number of sends in flight. */
  openCount: number;
  /** All sends in flight went to this node's own broker group, and none has come back. */
  mayOverlap: boolean;
  /** The number of the latest send for a chosen queue that an overlapping call has stored. */
  storedNumber: number;
  /** An owner of the fixed queue, or an order home, that is newer than the one this node knows. */
  hint: Owner | null;
  hopCount: number;
  /** Pauses since the lane's last outcome. */
  pauseCount: number;
  pause: Timer | null;
}

interface TopicLanes {
  /** By queue id; null until there is one. */
  queues: InFlightMap<number, Lane> | null;
  spread: readonly Lane[];
}

const NO_LANES: readonly Lane[] = [];

/** Invariant: there is at most one lane per topic and key, and a topic has an entry only while it has a lane. */
export class SendLanes {
  readonly #topics = new InFlightMap<string, TopicLanes>();

  of(topic: string, key: Lane['key']): Lane {
    let lanes = this.#topics.get(topic);
    if (lanes === undefined) {
      lanes = { queues: null, spread: NO_LANES };
      this.#topics.set(topic, lanes);
    }
    const known = laneIn(lanes, key);
    if (known !== undefined) return known;
    const lane: Lane = {
      topic,
      key,
      waiting: [],
      isSorted: true,
      openCount: 0,
      mayOverlap: false,
      storedNumber: -1,
      hint: null,
      hopCount: 0,
      pauseCount: 0,
      pause: null,
    };
    if (typeof key === 'number') {
      lanes.queues ??= new InFlightMap();
      lanes.queues.set(key, lane);
    } else lanes.spread = lanes.spread.concat(lane);
    return lane;
  }

  spreadOf(topic: string): readonly Lane[] {
    return this.#topics.get(topic)?.spread ?? NO_LANES;
  }

  all(): readonly Lane[] {
    return this.#topics
      .values()
      .flatMap(({ queues, spread }) => [...spread, ...(queues?.values() ?? [])]);
  }

  /** Idempotent. */
  delete(lane: Lane): void {
    lane.pause?.cancel();
    const lanes = this.#topics.get(lane.topic);
    if (lanes === undefined || laneIn(lanes, lane.key) !== lane) return;
    if (lanes.spread.length + (lanes.queues?.size ?? 0) === 1) this.#topics.delete(lane.topic);
    else if (typeof lane.key === 'number') lanes.queues?.delete(lane.key);
    else lanes.spread = lanes.spread.filter((each) => each !== lane);
  }
}

function laneIn({ queues, spread }: TopicLanes, key: Lane['key']): Lane | undefined {
  if (typeof key === 'number') return queues?.get(key);
  for (const lane of spread) if (lane.key === key) return lane;
  return undefined;
}
