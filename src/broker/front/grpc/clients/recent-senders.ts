/** Producers that send without a telemetry stream, as this package's client does. They are listed until they fall silent. */
import { assert } from '../../../../base/assert.ts';
import type { ConnectedClient } from '../../../common/client-list.ts';
import type { Caller } from '../caller.ts';
import { CLIENT_SILENCE_MS_MAX, LISTED_CLIENTS_MAX } from '../limits.ts';

interface Sender {
  readonly caller: Caller;
  readonly user: string | undefined;
  /** The time of the last send to each topic. */
  readonly topics: Map<string, number>;
}

/** Invariant: `#pairCount` is the number of topics over all senders, at most `LISTED_CLIENTS_MAX`. */
export class RecentSenders {
  readonly #senders = new Map<string, Sender>();
  /** Pairs of sender and topic. */
  #pairCount = 0;

  sent({ caller, user }: Omit<Sender, 'topics'>, topic: string, nowMs: number): void {
    const sender: Sender = this.#senders.get(caller.clientId) ?? {
      caller,
      user,
      topics: new Map(),
    };
    if (!sender.topics.has(topic)) {
      if (this.#pairCount >= LISTED_CLIENTS_MAX) return;
      this.#pairCount++;
      this.#senders.set(caller.clientId, sender);
    }
    sender.topics.set(topic, nowMs);
  }

  sweep(nowMs: number): void {
    for (const [clientId, { topics }] of this.#senders) {
      for (const [topic, atMs] of topics) {
        if (nowMs - atMs >= CLIENT_SILENCE_MS_MAX && topics.delete(topic)) this.#pairCount--;
      }
      if (topics.size === 0) this.#senders.delete(clientId);
    }
    assert(this.#senders.size <= this.#pairCount, 'every sender has a topic');
  }

  *list(): Generator<ConnectedClient> {
    for (const [clientId, { caller, topics, user }] of this.#senders) {
      const { language, version } = caller.software;
      const client = {
        clientId,
        address: caller.peer,
        language,
        version,
        group: '',
        ...(user && { user }),
      };
      yield { ...client, role: 'producer', protocol: 'grpc', topics: [...topics.keys()] };
    }
  }
}
