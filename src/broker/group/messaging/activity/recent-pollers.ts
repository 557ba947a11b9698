/** The clients whose poll is open at the leader, or ended a moment ago. Needs no session with the client. */
import type { Clock } from '../../../../io/clock.ts';
import type { ReceiveRequest } from '../../../common/broker-api.ts';
import type { Poller } from './merge-members.ts';

/** A busy consumer spends most of its time between two polls. */
const PAUSE_MS_MAX = 3_000;
/** Consumers beyond this count are listed only through their sessions or deliveries. */
const POLLERS_MAX = 50_000;

interface Entry {
  poller: Poller;
  openCount: number;
  endedAtMs: number;
}

/** Invariant: at most `POLLERS_MAX` entries. An entry stays while one of its polls is open. */
export class RecentPollers {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  #sweptAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @returns the function to call when the poll ends */
  begin(poller: ReceiveRequest): () => void {
    const key = `${poller.group} ${poller.topic} ${poller.clientId}`;
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      if (this.#clock.monotonicMs() - this.#sweptAtMs >= PAUSE_MS_MAX) this.#sweep();
      entry = { poller, openCount: 0, endedAtMs: 0 };
      if (this.#entries.size < POLLERS_MAX) this.#entries.set(key, entry);
    }
    entry.poller = poller;
    entry.openCount++;
    return () => {
      entry.openCount--;
      entry.endedAtMs = this.#clock.monotonicMs();
    };
  }

  list(): readonly Poller[] {
    this.#sweep();
    return [...this.#entries.values()].map(({ poller }) => poller);
  }

  #sweep(): void {
    this.#sweptAtMs = this.#clock.monotonicMs();
    for (const [key, { openCount, endedAtMs }] of this.#entries) {
      if (openCount === 0 && this.#sweptAtMs - endedAtMs >= PAUSE_MS_MAX) this.#entries.delete(key);
    }
  }
}
