/** Held messages as services read them, by the names of topics. Valid until the next entry is applied. */
import type { PhysicalOffset } from '../../../../base/units.ts';
import type { DuePlace, Hold, HoldKind } from '../../tables/holds/hold-table.ts';
import type { Tables } from '../../tables/tables.ts';

export interface HoldOfTopic extends Hold {
  readonly topic: string;
}

export class HoldsView {
  readonly #tables: Pick<Tables, 'holds' | 'topics'>;

  constructor(tables: Pick<Tables, 'holds' | 'topics'>) {
    this.#tables = tables;
  }

  /** null if the hold never existed, or is forgotten. */
  get(topic: string, holdId: PhysicalOffset): Hold | null {
    const { topics, holds } = this.#tables;
    const number = topics.get(topic)?.number;
    return number === undefined ? null : holds.get(number, holdId);
  }

  /** The id of the hold whose message lies there now. */
  nameOf(topic: string, physicalOffset: PhysicalOffset): PhysicalOffset | null {
    const { topics, holds } = this.#tables;
    const number = topics.get(topic)?.number;
    return number === undefined ? null : holds.nameAt(number, physicalOffset);
  }

  count(topic: string, kind: HoldKind): number {
    const { topics, holds } = this.#tables;
    const number = topics.get(topic)?.number;
    return number === undefined ? 0 : holds.count(number, kind);
  }

  /** The count over all topics. */
  total(kind: HoldKind): number {
    return this.#tables.holds.total(kind);
  }

  nextDueMs(topic: string, kind: HoldKind): number | null {
    const { topics, holds } = this.#tables;
    const number = topics.get(topic)?.number;
    return number === undefined ? null : holds.nextDueMs(number, kind);
  }

  /** No hold of any topic is due before this time; null if none waits. */
  earliestMs(kind: HoldKind): number | null {
    return this.#tables.holds.earliestMs(kind);
  }

  /** Topics with a hold that is due at or before this time. */
  topicsDue(kind: HoldKind, atMs: number): readonly string[] {
    const numbers = this.#tables.holds.topicsDue(kind, atMs);
    return numbers.flatMap((number) => this.#topicOf(number) ?? []);
  }

  /** The due holds, earliest first; with `after`, only those after that place. */
  due(
    topic: string,
    kind: HoldKind,
    atMs: number,
    countMax: number,
    after: DuePlace | null = null,
  ): readonly Hold[] {
    const { topics, holds } = this.#tables;
    const number = topics.get(topic)?.number;
    return number === undefined ? [] : holds.due(number, kind, atMs, countMax, after);
  }

  /** Open holds whose message lies before the offset. The log start must not pass them. */
  before(offset: PhysicalOffset, countMax: number): readonly HoldOfTopic[] {
    const found: HoldOfTopic[] = [];
    for (const number of this.#tables.holds.topicNumbers()) {
      const topic = this.#topicOf(number);
      if (topic === null) continue;
      const holds = this.#tables.holds.before(number, offset, countMax - found.length);
      found.push(...holds.map((hold) => ({ topic, ...hold })));
      if (found.length === countMax) break;
    }
    return found;
  }

  /** @returns where the first waiting message is stored; null when none waits */
  firstOffset(): PhysicalOffset | null {
    const offsets = this.#tables.holds.topicNumbers().flatMap((number) => {
      if (this.#topicOf(number) === null) return [];
      return this.#tables.holds.first(number)?.physicalOffset ?? [];
    });
    return offsets.reduce<PhysicalOffset | null>(
      (first, offset) => (first === null || offset < first ? offset : first),
      null,
    );
  }

  #topicOf(topicNumber: number): string | null {
    return this.#tables.topics.byNumber(topicNumber)?.config.topic ?? null;
  }
}
