/**
 * Applies message filters. The consume queue holds only the hash of a tag, so an SQL filter has to read each message,
 * and every filter has to read a message that is for one consumer group. The results are cached for the planning of deliveries.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { ADDRESSED_TAGS_CODE, addresseeOf } from '../../../../protocol/message/addressee.ts';
import { tagsCodeOf } from '../../../../protocol/message/java-hash.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { type StoredMessage, tagOf } from '../../../../protocol/message/message-record.ts';
import { evaluate } from '../../../../protocol/sql-filter/evaluate.ts';
import {
  formatSqlExpression,
  type SqlExpression,
} from '../../../../protocol/sql-filter/expression.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';
import type { ReceiveRequest, TagFilter } from '../../../common/broker-api.ts';
import { MATCHERS as LIMITS } from '../../../common/limits/consume.ts';
import { parseSqlFilter } from '../../../common/parse-sql-filter.ts';

export interface Condition {
  /** Equivalent filters have the same name. */
  readonly name: string;
  readonly takesAll: boolean;
  /** Whether the message may match, judged without reading it; null if it must be read. */
  glance(unit: QueueUnit): boolean | null;
  matches(message: StoredMessage): boolean;
}

/** The filters of other members that want a message, and the topic that they are for. */
export interface Claim {
  readonly topic: string;
  readonly filterNames: readonly string[];
}

export interface Matcher extends Condition {
  /** The filter without its cached results: small enough to keep after the polls end. */
  readonly condition: Condition;
  /** Caches the result of reading a message. */
  learn(unit: QueueUnit, isMatch: boolean): void;
  /** Set if a message that does not match must be left for another member. Absent while no other filter is live. */
  claimOn?(unit: QueueUnit): Claim | null;
}

/**
 * The filters in use, one instance per consumer group and topic. A shared instance would evict the results for one
 * topic while scanning another.
 *
 * Invariant: this is a bounded cache; an eviction only costs reads.
 */
export class Matchers {
  readonly #matchers = new LruCache<string, Matcher>(LIMITS.countMax);

  /** @throws BrokerError when the filter cannot be used */
  of({ group, topic, filter }: Pick<ReceiveRequest, 'group' | 'topic' | 'filter'>): Matcher {
    const key = JSON.stringify([group, topic, filter]);
    const known = this.#matchers.get(key);
    if (known !== undefined) return known;
    const matcher = new GroupMatcher(group, conditionOf(filter));
    this.#matchers.set(key, matcher);
    return matcher;
  }
}

/** @throws BrokerError when the filter cannot be used */
export function conditionOf(filter: ReceiveRequest['filter']): TagCondition | SqlCondition {
  return 'sql' in filter ? new SqlCondition(parseSqlFilter(filter.sql)) : new TagCondition(filter);
}

class TagCondition implements Condition {
  readonly name: string;
  readonly takesAll: boolean;
  readonly #tags: ReadonlySet<string>;
  readonly #codes: ReadonlySet<number>;

  constructor({ tags }: TagFilter) {
    this.#tags = new Set(tags);
    this.#codes = new Set(tags.map(tagsCodeOf));
    this.name = [...this.#tags].sort().join(' || ');
    this.takesAll = tags.length === 0;
  }

  /** Another tag may have the same hash. */
  glance({ tagsCode }: QueueUnit): boolean {
    return this.takesAll || this.#codes.has(tagsCode);
  }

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

  glance(): null {
    return null;
  }

  matches(message: StoredMessage): boolean {
    return evaluate(this.#expression, (name) => propertyOf(message, name)) === true;
  }
}

/**
 * Invariant: each generation of results has at most `foundMax` entries. No result goes stale, because records never
 * change.
 */
class GroupMatcher implements Matcher {
  readonly name: string;
  readonly takesAll: boolean;
  readonly condition: TagCondition | SqlCondition;
  readonly #group: string;
  /** Results by physical offset, whose message never changes. */
  #found = new Map<PhysicalOffset, boolean>();
  /** The previous generation of results, evicted as a whole. */
  #foundBefore: ReadonlyMap<PhysicalOffset, boolean> = new Map();

  constructor(group: string, condition: TagCondition | SqlCondition) {
    this.#group = group;
    this.condition = condition;
    this.name = condition.name;
    this.takesAll = condition.takesAll;
  }

  glance(unit: QueueUnit): boolean | null {
    const byTag = unit.tagsCode === ADDRESSED_TAGS_CODE ? null : this.condition.glance(unit);
    return byTag ?? this.#resultAt(unit.physicalOffset);
  }

  learn({ physicalOffset }: QueueUnit, isMatch: boolean): void {
    if (this.#found.size >= LIMITS.foundMax) {
      this.#foundBefore = this.#found;
      this.#found = new Map();
    }
    this.#found.set(physicalOffset, isMatch);
  }

  matches(message: StoredMessage): boolean {
    const addressee = addresseeOf(message);
    if ((addressee ?? this.#group) !== this.#group) return false;
    // A retry has passed the filter before, and its listener may have changed it since.
    if (addressee !== null && message.properties.has(MESSAGE_PROPERTY.originMessageId)) return true;
    return this.#resultAt(message.physicalOffset) ?? this.condition.matches(message);
  }

  #resultAt(physicalOffset: PhysicalOffset): boolean | null {
    return this.#found.get(physicalOffset) ?? this.#foundBefore.get(physicalOffset) ?? null;
  }
}

/** What RocketMQ's filters see: properties of the user and of the system. */
function propertyOf({ properties, bornTimestampMs }: StoredMessage, name: string) {
  if (name === MESSAGE_PROPERTY.sender) return undefined;
  if (name === MESSAGE_PROPERTY.bornTimestampMs) return String(bornTimestampMs);
  return properties.get(name);
}
