/**
 * A call to another broker group costs as much as dozens of sends, and a lane has one call at a time. So while a call with
 * sends of a topic is on its way there, the topic's other lanes wait, and then leave together. A lone send does not wait.
 * Topics gather separately, so that one whose owner stalls holds up no other.
 */
import type { Clock, Timer } from '../../io/clock.ts';
import { MOVED_SENDS as LIMITS } from '../common/limits/produce.ts';
import type { Lane } from './send-lanes.ts';

interface Gathering {
  readonly lanes: Set<Lane>;
  readonly timer: Timer;
}

/** Invariant: each open gathering has a timer, so no lane waits for ever. */
export class SendGathering {
  readonly #clock: Clock;
  readonly #wake: (lane: Lane) => void;
  /** By broker group and topic. */
  readonly #open = new Map<string, Gathering>();

  constructor(clock: Clock, wake: (lane: Lane) => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  /** @returns whether the lane must wait. It is woken later */
  holds(brokerGroup: string, lane: Lane): boolean {
    return this.#open.get(keyOf(brokerGroup, lane))?.lanes.add(lane) !== undefined;
  }

  /** Call it when sends of the lane leave. @returns what to call when they have their answer */
  begin(brokerGroup: string, lane: Lane): () => void {
    const key = keyOf(brokerGroup, lane);
    const gathering = this.#open.get(key) ?? {
      lanes: new Set(),
      timer: this.#clock.setTimer(LIMITS.gatherMsMax, () => this.#end(key)),
    };
    this.#open.set(key, gathering);
    return () => {
      if (this.#open.get(key) === gathering) this.#end(key);
    };
  }

  endAll(): void {
    for (const key of this.#open.keys()) this.#end(key);
  }

  #end(key: string): void {
    const { lanes, timer } = this.#open.get(key)!; // its timer ends with it
    this.#open.delete(key);
    timer.cancel();
    for (const lane of lanes) this.#wake(lane);
  }
}

function keyOf(brokerGroup: string, { topic }: Lane): string {
  return `${brokerGroup} ${topic}`;
}
