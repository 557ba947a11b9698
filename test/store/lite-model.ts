/** Lite topics of one topic as plainly as it can be said, for comparison in tests. */
import { unreachable } from '../../src/base/assert.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import {
  liteClients,
  liteCounts,
  liteSubscriptions,
  liteTopics,
} from '../../src/store/state/tables/lite/lite-topics.ts';

export type LiteCommand = Extract<Command, { kind: `lite${string}` }>;
type NamingCommand = Exclude<LiteCommand, { kind: 'liteMove' }>;

export function isOfLite(command: Command): command is LiteCommand {
  return command.kind.startsWith('lite');
}

export class LiteModel {
  readonly orderKeys = new Map<string, number>();
  /** Group, client and lite topic. */
  readonly #subscriptions = new Set<string>();
  readonly #clients = new Set<string>();
  /** Clients, by group and lite topic. */
  readonly #owners = new Map<string, string>();
  #lastOrderKey = 0;

  /** @param hasMessage whether the log has one with the order key */
  apply(command: NamingCommand, hasMessage: (orderKey: number) => boolean): unknown {
    switch (command.kind) {
      case 'liteBegin':
        this.#begin(command.liteTopic);
        return { kind: 'liteBegun' };
      case 'liteSubscribe': {
        const client = `${command.group}/${command.clientId}`;
        if (command.isGone) {
          const own = [...this.#subscriptions].filter((name) => name.startsWith(`${client}/`));
          for (const name of own) this.#end(name);
          this.#clients.delete(client);
          return { kind: 'liteSubscribed', changeCount: own.length, taken: [] };
        }
        this.#clients.add(client);
        const nameOf = (name: string) => `${client}/${name}`;
        const removed = command.removed.map(({ liteTopic }) => nameOf(liteTopic));
        const goneCount = removed.filter((name) => this.#end(name)).length;
        let newCount = 0;
        for (const { liteTopic } of command.added) {
          this.#begin(liteTopic);
          if (!this.#subscriptions.has(nameOf(liteTopic))) newCount++;
          this.#subscriptions.add(nameOf(liteTopic));
        }
        const taken = command.isExclusive ? this.#take(command) : [];
        return { kind: 'liteSubscribed', changeCount: goneCount + newCount, taken };
      }
      case 'liteReaderPut':
        return { kind: command.kind };
      case 'liteForget': {
        const forgotten = command.liteTopics.filter(({ liteTopic }) => {
          const orderKey = this.orderKeys.get(liteTopic);
          const isUsed = [...this.#subscriptions].some((each) => each.endsWith(`/${liteTopic}`));
          if (orderKey === undefined || isUsed || hasMessage(orderKey)) return false;
          return this.orderKeys.delete(liteTopic);
        });
        return { kind: 'liteForgotten', forgottenCount: forgotten.length };
      }
      default:
        return unreachable(command);
    }
  }

  observed(): unknown {
    const ofTopic = (name: string) => {
      const subscribers = [...this.#subscriptions].filter((each) => each.endsWith(`/${name}`));
      return { liteTopic: name, orderKey: this.orderKeys.get(name), count: subscribers.length };
    };
    return {
      topics: [...this.orderKeys.keys()].sort().map(ofTopic),
      subscriptions: [...this.#subscriptions].sort(),
      clients: [...this.#clients].sort().map((name) => {
        const own = [...this.#subscriptions].filter((each) => each.startsWith(`${name}/`));
        return { name, count: own.length };
      }),
      counts: [this.#lastOrderKey, this.orderKeys.size, this.#subscriptions.size],
    };
  }

  #end(subscription: string): boolean {
    const [group, client, liteTopic] = subscription.split('/');
    const place = `${group}/${liteTopic}`;
    if (this.#owners.get(place) === client) this.#owners.delete(place);
    return this.#subscriptions.delete(subscription);
  }

  #take({ group, clientId, added }: Extract<LiteCommand, { kind: 'liteSubscribe' }>) {
    const taken: { clientId: string; liteTopic: string }[] = [];
    for (const { liteTopic } of added) {
      const before = this.#owners.get(`${group}/${liteTopic}`) ?? clientId;
      if (before !== clientId) {
        taken.push({ clientId: before, liteTopic });
        this.#end(`${group}/${before}/${liteTopic}`);
      }
      this.#owners.set(`${group}/${liteTopic}`, clientId);
    }
    return taken;
  }

  #begin(name: string): void {
    if (!this.orderKeys.has(name)) this.orderKeys.set(name, ++this.#lastOrderKey);
  }
}

export function observedLite(state: DerivedState, topic: string): unknown {
  const topicNumber = state.topicNumber(topic);
  const counts = state.rows(liteCounts).get({ topicNumber });
  return {
    topics: [...state.rows(liteTopics).rows({ topicNumber })]
      .map(({ liteTopic, orderKey, subscriberCount: count }) => ({ liteTopic, orderKey, count }))
      .sort((a, b) => (a.liteTopic < b.liteTopic ? -1 : 1)),
    subscriptions: [...state.rows(liteSubscriptions).rows({ topicNumber })]
      .map(({ group, clientId, liteTopic }) => `${group}/${clientId}/${liteTopic}`)
      .sort(),
    clients: [...state.rows(liteClients).rows({ topicNumber })]
      .map(({ group, clientId, subscriptionCount: count }) => ({
        name: `${group}/${clientId}`,
        count,
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    counts: [
      counts?.lastOrderKey ?? 0,
      counts?.liteTopicCount ?? 0,
      counts?.subscriptionCount ?? 0,
    ],
  };
}
