/** Whether messages of a group come one after the other, as producers know their places and consumers their own deeds. */
import type { DeliveredMessage, SendReceipt } from '../../src/broker/common/broker-api.ts';
import type { StackWorld } from './stack-world.ts';

interface Place {
  readonly messageId: string;
  readonly queueOffset: number;
}

export class OrderWatch {
  readonly #world: StackWorld;
  /** By message group: what producers have a receipt for. */
  readonly #places = new Map<string, Place[]>();
  /** Some consumer has asked to acknowledge these. */
  readonly #asked = new Set<string>();

  constructor(world: StackWorld) {
    this.#world = world;
  }

  sent(messageGroup: string, { messageId, queueOffset }: SendReceipt): void {
    const places = this.#places.get(messageGroup) ?? [];
    places.push({ messageId, queueOffset });
    this.#places.set(messageGroup, places);
  }

  acknowledging(messageId: string): void {
    this.#asked.add(messageId);
  }

  delivered({ messageGroup, messageId, queueOffset }: DeliveredMessage): void {
    if (messageGroup === undefined) return;
    const { observer } = this.#world;
    observer.checkCount++;
    const before = (this.#places.get(messageGroup) ?? []).find((place) => {
      return place.queueOffset < queueOffset && !this.#asked.has(place.messageId);
    });
    if (before === undefined) return;
    observer.violation('A6', `${messageId} came before ${before.messageId} was done`);
  }
}
