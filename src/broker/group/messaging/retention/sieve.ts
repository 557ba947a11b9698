/** Tells which unread messages of a queue are owed, by the filters that the log has for each consumer group (ADR-37). */
import type { QueueOffset } from '../../../../base/units.ts';
import { ADDRESSED_TAGS_CODE } from '../../../../protocol/message/addressee.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';
import { digestOf, type Unread } from '../../../../store/state/features/remainder/debts.ts';
import { type Condition, conditionOf } from '../../core/consume/matcher.ts';
import { type RecordSource, readMessage } from '../../core/messages/message-reader.ts';

export class Sieve {
  readonly #source: RecordSource;
  readonly #readers: readonly (Unread & { readonly conditions: readonly Condition[] })[];

  constructor(source: RecordSource, unread: readonly Unread[]) {
    this.#source = source;
    this.#readers = unread.map((each) => ({
      ...each,
      conditions: each.filters.map(({ filter }) => conditionOf(filter)),
    }));
  }

  /** The groups with a filter. */
  get sifted() {
    return this.#readers
      .filter(({ conditions }) => !conditions.some(({ takesAll }) => takesAll))
      .map(({ filters, from, group }) => ({ group, from, filters: digestOf(filters) }));
  }

  /** In doubt it is owed: a copy for one group, or a tag with the same hash. Only an SQL filter reads the message. */
  async isOwed(queueOffset: QueueOffset, unit: QueueUnit): Promise<boolean> {
    const conditions = this.#readers.flatMap((each) =>
      each.from <= queueOffset ? each.conditions : [],
    );
    const glances = conditions.map((each) => each.glance(unit));
    if (unit.tagsCode === ADDRESSED_TAGS_CODE || glances.includes(true)) return true;
    if (!glances.includes(null)) return false;
    const message = await readMessage(this.#source, unit);
    return message !== null && conditions.some((each) => each.matches(message));
  }
}
