/** Tells a node under repair whether its broker group serves without it. If not, the group may need it for its quorum. */
import type { AdminTransport } from '../../../broker/group/admin/admin-ports.ts';
import { HEALTH_ASK_MS_MAX } from '../../../broker/group/admin/limits.ts';
import { BrokerCallFailure } from '../../../client/call-client.ts';
import type { Clock } from '../../../io/clock.ts';
import { NO_OPTIONS } from '../../../protocol/admin/admin.ts';
import type { GroupMember } from '../../../replica/replica.ts';
import { SLOTS } from './limits.ts';

export class ServingWatch {
  readonly #transport: AdminTransport;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  #isServed = false;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> | null = null;

  constructor(transport: AdminTransport, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** Gives the last answer and asks again in the background, so that a silent peer does not slow the repair. */
  isServedBy(peers: readonly GroupMember[]): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#asking === null && nowMs - this.#askedAtMs >= SLOTS.renewMs) {
      this.#askedAtMs = nowMs;
      this.#asking = Promise.all(peers.map((peer) => this.#leads(peer))).then((answers) => {
        this.#isServed = answers.includes(true);
        this.#asking = null;
      });
    }
    return this.#isServed;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#asking;
    this.#transport.close();
  }

  async #leads({ raftAddress }: GroupMember): Promise<boolean> {
    const request = { kind: 'health' } as const;
    const call = {
      remainingMs: HEALTH_ASK_MS_MAX,
      hops: 0,
      stale: true,
      options: NO_OPTIONS,
      request,
    };
    try {
      const reply = await this.#transport.call(raftAddress, call, this.#closing.signal);
      const response = reply.kind === 'answer' ? reply.response : null;
      return response?.kind === 'health' && response.health.state === 'leading';
    } catch (error) {
      if (!(error instanceof BrokerCallFailure)) throw error;
      return false;
    }
  }
}
