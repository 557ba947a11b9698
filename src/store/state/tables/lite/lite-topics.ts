/**
 * Lite topics: names that messages of one topic have, thousands of them, each consumed in order by the client that
 * subscribes to it. All their messages lie in one queue, and a lite topic is a row here: its number, which each of its
 * messages says, takes the place that a hash has for message groups. So two of them never wait for each other.
 *
 * Invariant: as long as the log has a message of a lite topic, its number stays.
 */
import { assert } from '../../../../base/assert.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { defineTable, textColumn, u32Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';

/** The queue that holds the messages of all lite topics. */
export const LITE_QUEUE_ID = 0;
/** A higher number would be read as something else (messages/queue-unit.ts). */
export const LITE_ORDER_KEY_MAX = 0xffff_fffe;

export const liteTopics = defineTable({
  prefix: 'l',
  name: 'lite topics',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, liteTopic: textColumn },
  valueColumns: { orderKey: u32Column, subscriberCount: u32Column },
});

export const liteCounts = defineTable({
  prefix: 'n',
  name: 'lite counts',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: {
    lastOrderKey: u32Column,
    liteTopicCount: u32Column,
    subscriptionCount: u32Column,
  },
});

export const liteSubscriptions = defineTable({
  prefix: 's',
  name: 'lite subscriptions',
  since: 2,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    group: textColumn,
    clientId: textColumn,
    liteTopic: textColumn,
  },
  valueColumns: {},
});

/** Groups that have had consumers of lite topics. Other groups that receive from the topic get all its messages. */
export const liteGroups = defineTable({
  prefix: 'k',
  name: 'lite groups',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn },
  valueColumns: {},
});

/** The only subscriber of a lite topic in an exclusive group. Earlier subscribers no longer count. */
export const liteOwners = defineTable({
  prefix: 'e',
  name: 'lite owners',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, liteTopic: textColumn },
  valueColumns: { clientId: textColumn },
});

/** Consumers of lite topics, also those that subscribe to none at the moment. */
export const liteClients = defineTable({
  prefix: 'c',
  name: 'lite clients',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, clientId: textColumn },
  valueColumns: { subscriptionCount: u32Column },
});

export interface LiteSubscriber {
  readonly topicNumber: number;
  readonly group: string;
  readonly clientId: string;
}

export class LiteTopicTable {
  readonly #topics: RowTable<typeof liteTopics.keyColumns, typeof liteTopics.valueColumns>;
  readonly #counts: RowTable<typeof liteCounts.keyColumns, typeof liteCounts.valueColumns>;
  readonly #subscriptions: RowTable<
    typeof liteSubscriptions.keyColumns,
    typeof liteSubscriptions.valueColumns
  >;

  readonly #clients: RowTable<typeof liteClients.keyColumns, typeof liteClients.valueColumns>;
  readonly #groups: RowTable<typeof liteGroups.keyColumns, typeof liteGroups.valueColumns>;
  readonly #owners: RowTable<typeof liteOwners.keyColumns, typeof liteOwners.valueColumns>;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#clients = new RowTable(liteClients, overlay, rows);
    this.#groups = new RowTable(liteGroups, overlay, rows);
    this.#owners = new RowTable(liteOwners, overlay, rows);
    this.#topics = new RowTable(liteTopics, overlay, rows);
    this.#counts = new RowTable(liteCounts, overlay, rows);
    this.#subscriptions = new RowTable(liteSubscriptions, overlay, rows);
  }

  /** null if the lite topic was never sent to or subscribed to, or was forgotten. */
  find(topicNumber: number, liteTopic: string): number | null {
    return this.#topics.get({ topicNumber, liteTopic })?.orderKey ?? null;
  }

  /** Creates the lite topic before its first message, or with its first subscriber. Does nothing if it exists. */
  begin(topicNumber: number, liteTopic: string): void {
    this.#beginning(topicNumber, liteTopic);
  }

  /** @returns false if the subscriber was already known */
  enter(subscriber: LiteSubscriber): boolean {
    if (this.#clients.get(subscriber) !== null) return false;
    this.#clients.put({ ...subscriber, subscriptionCount: 0 });
    if (this.#groups.get(subscriber) === null) this.#groups.put(subscriber);
    return true;
  }

  /** Removes the subscriber with its subscriptions. @returns their count; null if the subscriber was unknown */
  leave(subscriber: LiteSubscriber): number | null {
    const client = this.#clients.get(subscriber);
    if (client === null) return null;
    const rows = [...this.#subscriptions.rows(subscriber)];
    for (const { liteTopic } of rows) this.unsubscribe(subscriber, liteTopic);
    this.#clients.delete(subscriber);
    return rows.length;
  }

  /** Requires that the subscriber is known. @returns false when nothing changed */
  subscribe(subscriber: LiteSubscriber, liteTopic: string): boolean {
    const key = { ...subscriber, liteTopic };
    if (this.#subscriptions.get(key) !== null) return false;
    const row = this.#beginning(subscriber.topicNumber, liteTopic);
    this.#subscriptions.put(key);
    this.#topics.put({ ...row, subscriberCount: row.subscriberCount + 1 });
    this.#countOf(subscriber, 1);
    return true;
  }

  /** Makes the subscriber the only one in its consumer group. @returns the previous owner; null: none */
  own(subscriber: LiteSubscriber, liteTopic: string): string | null {
    const { topicNumber, group, clientId } = subscriber;
    const key = { topicNumber, group, liteTopic };
    const before = this.#owners.get(key)?.clientId ?? null;
    if (before === clientId) return null;
    if (before !== null) this.unsubscribe({ topicNumber, group, clientId: before }, liteTopic);
    this.#owners.put({ ...key, clientId });
    return before;
  }

  /** @returns false when nothing changed */
  unsubscribe(subscriber: LiteSubscriber, liteTopic: string): boolean {
    const { topicNumber, group, clientId } = subscriber;
    const key = { ...subscriber, liteTopic };
    if (this.#subscriptions.get(key) === null) return false;
    const place = { topicNumber, group, liteTopic };
    if (this.#owners.get(place)?.clientId === clientId) this.#owners.delete(place);
    const row = this.#topics.get({ topicNumber, liteTopic });
    assert(row !== null, 'a lite topic with a subscriber exists');
    this.#subscriptions.delete(key);
    this.#topics.put({ topicNumber, liteTopic, ...row, subscriberCount: row.subscriberCount - 1 });
    this.#countOf(subscriber, -1);
    return true;
  }

  /** Requires that the log has no message of the lite topic. @returns false if the lite topic has a subscriber */
  forget(topicNumber: number, liteTopic: string): boolean {
    if (this.#topics.get({ topicNumber, liteTopic })?.subscriberCount !== 0) return false;
    this.#topics.delete({ topicNumber, liteTopic });
    this.#count(topicNumber, { liteTopicCount: -1 });
    return true;
  }

  #beginning(topicNumber: number, liteTopic: string) {
    const key = { topicNumber, liteTopic };
    const known = this.#topics.get(key);
    if (known !== null) return { ...key, ...known };
    const { lastOrderKey } = this.#count(topicNumber, { lastOrderKey: 1, liteTopicCount: 1 });
    assert(lastOrderKey <= LITE_ORDER_KEY_MAX, 'the leader stops before numbers end');
    const row = { ...key, orderKey: lastOrderKey, subscriberCount: 0 };
    this.#topics.put(row);
    return row;
  }

  #countOf(subscriber: LiteSubscriber, by: number): void {
    const client = this.#clients.get(subscriber);
    assert(client !== null, 'a subscriber is known');
    this.#clients.put({ ...subscriber, subscriptionCount: client.subscriptionCount + by });
    this.#count(subscriber.topicNumber, { subscriptionCount: by });
  }

  #count(topicNumber: number, { lastOrderKey = 0, liteTopicCount = 0, subscriptionCount = 0 }) {
    const before = this.#counts.get({ topicNumber }) ?? NO_COUNTS;
    const row = {
      topicNumber,
      lastOrderKey: before.lastOrderKey + lastOrderKey,
      liteTopicCount: before.liteTopicCount + liteTopicCount,
      subscriptionCount: before.subscriptionCount + subscriptionCount,
    };
    this.#counts.put(row);
    return row;
  }
}

export const NO_COUNTS = { lastOrderKey: 0, liteTopicCount: 0, subscriptionCount: 0 } as const;
