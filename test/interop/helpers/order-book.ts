/**
 * What one consumer group got of messages that say `GROUP NUMBER`, and whether that was in order: a number comes again
 * until it is consumed, and then the next one comes. Once it has come, no earlier one does.
 */
import { deepEqual } from 'node:assert/strict';

export class OrderBook {
  readonly #lastOf = new Map<string, { readonly number: number; readonly isConsumed: boolean }>();
  readonly #anomalies: string[] = [];

  /** In the order in which the consumers got them. */
  saw(body: string, isConsumed: boolean): void {
    const [messageGroup = '', text] = body.split(' ');
    const number = Number(text);
    const last = this.#lastOf.get(messageGroup) ?? { number: -1, isConsumed: true };
    const isAgain = number === last.number;
    if (!isAgain && !(last.isConsumed && number === last.number + 1)) {
      const before = `${last.number}${last.isConsumed ? '' : ', which had failed'}`;
      this.#anomalies.push(`${messageGroup}: ${number} after ${before}`);
    }
    this.#lastOf.set(messageGroup, {
      number,
      isConsumed: isConsumed || (isAgain && last.isConsumed),
    });
  }

  /** Every number up to the last one was consumed. @param sent by message group: how many there are */
  hasAll(sent: ReadonlyMap<string, number>): boolean {
    return [...sent].every(([messageGroup, count]) => {
      const last = this.#lastOf.get(messageGroup);
      return last?.number === count - 1 && last.isConsumed;
    });
  }

  isInOrder(): void {
    deepEqual(this.#anomalies, []);
  }
}
