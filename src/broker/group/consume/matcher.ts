/**
 * A filter at work. The consume queue tells the hash of a tag and nothing else of a message, so a filter in
 * SQL has to read it: what it found is remembered, and plans are made of that.
 */

import { LruCache } from '../../../base/lru-cache.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import { tagsCodeOf } from '../../../protocol/message/java-hash.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import { type StoredMessage, tagOf } from '../../../protocol/message/message-record.ts';
import { evaluate } from '../../../protocol/sql-filter/evaluate.ts';
import {
  formatSqlExpression,
  type SqlExpression,
} from '../../../protocol/sql-filter/expression.ts';
import type { QueueUnit } from '../../../store/state/derived-state.ts';
import type { ReceiveRequest, TagFilter } from '../../common/broker-api.ts';
import { MATCHERS as LIMITS } from '../../common/limits.ts';
import { parseSqlFilter } from '../../common/parse-sql-filter.ts';

/** What a filter asks for. */
export interface Condition {
  /** Equal for filters that ask for the same in other words. */
  readonly name: string;
  readonly takesAll: boolean;
  matches(message: StoredMessage): boolean;
}

export interface Matcher extends Condition {
  /** Without what was found: small enough to be kept when nobody polls any more. */
  readonly condition: Condition;
  /** Of messages that came back, a plan looks at so many. */
  readonly dueMax: number;
  /** Whether it may match, without reading it; null: that has to be read first. */
  glance(unit: QueueUnit): boolean | null;
  /** What reading a message told. */
  learn(unit: QueueUnit, isMatch: boolean): void;
}

/**
 * Filters in use, made once for a group and topic: of several that go through their topics at the same time, each
 * would make the others forget what they have found before they can use it.
 */
export class Matchers {
  readonly #matchers = new LruCache<string, Matcher>(LIMITS.countMax);

  /** @throws BrokerError when the filter cannot be used */
  of({ group, topic, filter }: Pick<ReceiveRequest, 'group' | 'topic' | 'filter'>): Matcher {
    const key = JSON.stringify([group, topic, filter]);
    const known = this.#matchers.get(key);
    if (known !== undefined) return known;
    const matcher =
      'sql' in filter ? new SqlMatcher(parseSqlFilter(filter.sql)) : new TagMatcher(filter);
    this.#matchers.set(key, matcher);
    return matcher;
  }
}

class TagMatcher implements Matcher {
  readonly name: string;
  readonly takesAll: boolean;
  readonly dueMax = Number.POSITIVE_INFINITY;
  readonly #tags: ReadonlySet<string>;
  readonly #codes: ReadonlySet<number>;

  constructor({ tags }: TagFilter) {
    this.#tags = new Set(tags);
    this.#codes = new Set(tags.map(tagsCodeOf));
    this.name = [...this.#tags].sort().join(' || ');
    this.takesAll = tags.length === 0;
  }

  get condition(): Condition {
    return this;
  }

  /** Another tag may have the same hash. */
  glance({ tagsCode }: QueueUnit): boolean {
    return this.takesAll || this.#codes.has(tagsCode);
  }

  learn(): void {}

  matches(message: StoredMessage): boolean {
    const tag = tagOf(message);
    return this.takesAll || (tag !== null && this.#tags.has(tag));
  }
}

class SqlCondition implements Condition {
  readonly name: string;
  readonly takesAll = false;
  readonly #expression: SqlExpression;

  constructor(expression: SqlExpression) {
    this.#expression = expression;
    this.name = `SQL ${formatSqlExpression(expression)}`;
  }

  matches(message: StoredMessage): boolean {
    return evaluate(this.#expression, (name) => propertyOf(message, name)) === true;
  }
}

class SqlMatcher implements Matcher {
  readonly name: string;
  readonly takesAll = false;
  readonly dueMax = LIMITS.dueMax;
  readonly condition: Condition;
  /** By place in the log, where a message stays what it is. */
  #found = new Map<PhysicalOffset, boolean>();
  /** Found before these, and forgotten together. */
  #foundBefore: ReadonlyMap<PhysicalOffset, boolean> = new Map();

  constructor(expression: SqlExpression) {
    this.condition = new SqlCondition(expression);
    this.name = this.condition.name;
  }

  glance({ physicalOffset }: Pick<QueueUnit, 'physicalOffset'>): boolean | null {
    return this.#found.get(physicalOffset) ?? this.#foundBefore.get(physicalOffset) ?? null;
  }

  learn({ physicalOffset }: QueueUnit, isMatch: boolean): void {
    if (this.#found.size >= LIMITS.foundMax) {
      this.#foundBefore = this.#found;
      this.#found = new Map();
    }
    this.#found.set(physicalOffset, isMatch);
  }

  matches(message: StoredMessage): boolean {
    return this.glance(message) ?? this.condition.matches(message);
  }
}

/** What RocketMQ's filters see: properties of the user and of the system. */
function propertyOf({ properties, bornTimestampMs }: StoredMessage, name: string) {
  if (name === MESSAGE_PROPERTY.sender) return undefined;
  if (name === MESSAGE_PROPERTY.bornTimestampMs) return String(bornTimestampMs);
  return properties.get(name);
}
