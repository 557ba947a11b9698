/** Tells which unread messages of a queue are owed, by the filters that the log has for each consumer group (ADR-37). */
import type { QueueOffset } from '../../../../base/units.ts';
import { ADDRESSED_TAGS_CODE } from '../../../../protocol/message/addressee.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { recordedFilters } from '../../../../store/state/features/consumers/member-filters.ts';
import type { Debts } from '../../../../store/state/features/remainder/debts.ts';
import { type Condition, conditionOf } from '../../core/consume/matcher.ts';
import { type RecordSource, readMessage } from '../../core/messages/message-reader.ts';

type Source = RecordSource & { readonly state: DerivedState };
type Reader = Debts['unread'][number] & { readonly conditions: readonly Condition[] };

export class Sieve {
  readonly #source: Source;
  readonly #topicNumber: number;
  readonly #readers: readonly Reader[];

  constructor(source: Source, topicNumber: number, unread: Debts['unread']) {
    this.#source = source;
    this.#topicNumber = topicNumber;
    this.#readers = unread.map((each) => ({ ...each, conditions: this.#conditionsOf(each.group) }));
  }

  /** The groups with a filter, unless it has changed since the sieve was made. */
  get sifted(): Debts['unread'] {
    const namesOf = (all: readonly Condition[]) => JSON.stringify(all.map(({ name }) => name));
    return this.#readers
      .filter(({ conditions }) => !conditions.some(({ takesAll }) => takesAll))
      .filter(({ conditions, group }) => namesOf(conditions) === namesOf(this.#conditionsOf(group)))
      .map(({ from, group }) => ({ group, from }));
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

  #conditionsOf(group: string): readonly Condition[] {
    const rows = recordedFilters(this.#source.state.tables, group, this.#topicNumber);
    return rows.map(({ filter }) => conditionOf(filter));
  }
}
