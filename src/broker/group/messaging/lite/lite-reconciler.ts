/**
 * Removes consumers of lite topics that are gone, and lite topics without messages or subscribers. A lite topic exists
 * as long as the log has one of its messages.
 */

import { Shares } from '../../../../base/shares.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import {
  LITE_QUEUE_ID,
  liteClients,
  liteTopics,
} from '../../../../store/state/tables/lite/lite-topics.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { LEADER_SHARES } from '../../../common/limits/consume.ts';
import { LITE_LIMITS as LIMITS } from '../../../common/limits/metadata.ts';
import { isLiteHome } from '../../../common/names.ts';
import { Slices } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import type { LiteExpiry } from './lite-expiry.ts';
import type { LiteUses } from './lite-uses.ts';
import { SubscriptionShares } from './subscription-shares.ts';

/** A consumer of the lite topics in one home topic. */
export interface LiteClient {
  readonly home: string;
  readonly group: string;
  readonly clientId: string;
}

export interface LiteReconcilerOptions {
  readonly uses: LiteUses;
  readonly expiry: Pick<LiteExpiry, 'lookAt'>;
  /** Ends the client's subscriptions. */
  readonly leave: (client: LiteClient) => Promise<unknown>;
}

/** Invariant: one sweep runs at a time. A client is removed only after it was silent in two consecutive sweeps. */
export class LiteReconciler {
  readonly subscriptions: SubscriptionShares;
  readonly #context: GroupContext;
  readonly #options: LiteReconcilerOptions;
  readonly #sweeps: PeriodicTask;
  #isSweeping = false;
  #arrivals = new Shares(LEADER_SHARES.liteArrivals);
  /** Clients that were silent at the last sweep. A client that only moved to another node is back by the next sweep. */
  #silent: ReadonlySet<string> = new Set();
  /** Where the next sweep continues, by home. */
  readonly #nextOf = new Map<string, string>();

  constructor(context: GroupContext, options: LiteReconcilerOptions) {
    this.#context = context;
    this.#options = options;
    this.subscriptions = new SubscriptionShares(context.state);
    this.#sweeps = new PeriodicTask(context.clock, () => {
      this.sweep();
      return LIMITS.sweepPeriodMs;
    });
  }

  start(): void {
    this.#sweeps.start(LIMITS.sweepPeriodMs);
  }

  stop(): void {
    this.#sweeps.stop();
    this.subscriptions.recount();
    this.#silent = new Set();
    this.#nextOf.clear();
  }

  /** A consumer has a row even without a subscription. @throws BrokerError busy */
  admitConsumer(topic: string): void {
    const refusal = this.#arrivals.take({ user: `topic "${topic}"` });
    if (refusal !== null) throw new BrokerError('busy', refusal);
  }

  sweep(): void {
    this.#arrivals = new Shares(LEADER_SHARES.liteArrivals);
    this.subscriptions.recount();
    const { state } = this.#context;
    const homes = state.topics().filter(({ topic }) => isLiteHome(topic));
    if (this.#isSweeping || homes.length === 0) return;
    this.#isSweeping = true;
    runInBackground(async () => {
      try {
        await this.#endSilent(homes.map(({ topic }) => topic));
        if (state.admin.paused.includes('deletion')) return;
        const slices = new Slices(this.#context.clock);
        for (const { topic } of homes) {
          if (slices.isOver) await slices.pause();
          const from = this.#nextOf.get(topic) ?? '';
          await this.#options.expiry.lookAt(topic, from);
          await this.#forgetUnused(topic);
        }
      } finally {
        this.#isSweeping = false;
      }
    });
  }

  async #endSilent(homes: readonly string[]): Promise<void> {
    const { clients, clock, state } = this.#context;
    const { leave } = this.#options;
    const silent: LiteClient[] = [];
    const slices = new Slices(clock);
    for (const home of homes) {
      const topicNumber = state.topicNumber(home);
      let from: { topicNumber: number; group: string; clientId: string } | undefined;
      do {
        let count = 0;
        const rows = state.rows(liteClients).rows({ topicNumber }, from);
        from = undefined;
        for (const { group, clientId } of rows) {
          if (count++ === LIMITS.lookedAtPerSweepMax) {
            from = { topicNumber, group, clientId };
            break;
          }
          if (!clients.isAlive(clientId)) silent.push({ home, group, clientId });
        }
        if (slices.isOver) await slices.pause();
      } while (from !== undefined);
    }
    const before = this.#silent;
    this.#silent = new Set(silent.map(({ clientId }) => clientId));
    for (const client of silent) if (before.has(client.clientId)) await leave(client);
  }

  async #forgetUnused(home: string): Promise<void> {
    const { proposer, state } = this.#context;
    const { uses } = this.#options;
    const names = this.#unusedOf(home);
    if (names.length === 0 || state.topic(home) === null) return;
    await uses.forget(home, async () => {
      const command = { kind: 'liteForget', topic: home, liteTopics: names } as const;
      await proposer.proposeCommand(proposer.requireTerm(), command);
    });
  }

  /** The unused lite topics in the home's next batch. */
  #unusedOf(home: string): readonly { readonly liteTopic: string }[] {
    const { state } = this.#context;
    const { uses } = this.#options;
    const { min } = state.queueRange(home, LITE_QUEUE_ID);
    const topicNumber = state.topicNumber(home);
    const from = { topicNumber, liteTopic: this.#nextOf.get(home) ?? '' };
    this.#nextOf.delete(home);
    const unused: { liteTopic: string }[] = [];
    let lookedAtCount = 0;
    for (const { liteTopic, orderKey, subscriberCount } of state
      .rows(liteTopics)
      .rows({ topicNumber }, from)) {
      if (lookedAtCount === LIMITS.lookedAtPerSweepMax) {
        this.#nextOf.set(home, liteTopic);
        break;
      }
      lookedAtCount++;
      if (subscriberCount > 0 || uses.isUsed(home, liteTopic)) continue;
      if (state.nextInOrder(home, LITE_QUEUE_ID, orderKey, min) === null) {
        unused.push({ liteTopic });
      }
    }
    return unused;
  }
}
