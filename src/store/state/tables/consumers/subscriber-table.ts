/** The topics that each consumer group has subscribed to, and the reverse. All writes to the rows go through this class. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { defineTable, flagColumn, type RowOf, textColumn } from '../define-table.ts';
import { RowTable } from '../row-table.ts';

export const subscribedTopics = defineTable({
  prefix: 'v',
  name: 'subscribed topics',
  since: LEVEL_OF.subscriptions,
  topicAt: null,
  keyColumns: { group: textColumn, topic: textColumn },
  valueColumns: { isBroadcasting: flagColumn },
});

type Subscription = RowOf<
  typeof subscribedTopics.keyColumns & typeof subscribedTopics.valueColumns
>;

export class SubscriberTable {
  readonly #rows: RowTable<
    typeof subscribedTopics.keyColumns,
    typeof subscribedTopics.valueColumns
  >;
  /** Whether a group broadcasts, by topic and consumer group. Loaded at the start, because loading later would delay requests. */
  readonly #index = new Map<string, Map<string, boolean>>();

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#rows = new RowTable(subscribedTopics, overlay, rows);
    for (const row of this.#rows.rows()) this.#addToIndex(row);
  }

  /** The topic's subscribers, in no particular order. */
  groupsOf(topic: string): readonly string[] {
    return [...(this.#index.get(topic)?.keys() ?? [])];
  }

  /** Reads no row, so it suits a pass over the groups of a topic. */
  isBroadcasting(group: string, topic: string): boolean {
    return this.#index.get(topic)?.get(group) === true;
  }

  hasBroadcasting(topic: string): boolean {
    for (const isBroadcasting of this.#index.get(topic)?.values() ?? [])
      if (isBroadcasting) return true;
    return false;
  }

  put(group: string, topic: string, isBroadcasting: boolean): void {
    this.#rows.put({ group, topic, isBroadcasting });
    this.#addToIndex({ group, topic, isBroadcasting });
  }

  deleteGroup(group: string): void {
    for (const { topic } of [...this.#rows.rows({ group })]) this.delete(group, topic);
  }

  /** Deletes in row order, because the digest covers the order. The index's order depends on when this replica started. */
  deleteTopic(topic: string): void {
    for (const key of this.groupsOf(topic).map(textColumn.toKey).sort()) {
      this.delete(textColumn.fromKey(key, 0).value, topic);
    }
  }

  delete(group: string, topic: string): void {
    this.#rows.delete({ group, topic });
    const groups = this.#index.get(topic);
    groups?.delete(group);
    if (groups?.size === 0) this.#index.delete(topic);
  }

  #addToIndex({ group, topic, isBroadcasting }: Subscription): void {
    const groups = this.#index.get(topic) ?? new Map<string, boolean>();
    this.#index.set(topic, groups.set(group, isBroadcasting));
  }
}
