/**
 * The filter of a member whose consumer group has other live filters. It tells the messages that nobody wants from those
 * that must be left for another member. It reads a message before it accepts it, since another tag may have the same hash.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { ADDRESSED_TAGS_CODE, addresseeOf } from '../../../../protocol/message/addressee.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';
import { MATCHERS as LIMITS } from '../../../common/limits/consume.ts';
import { retryTopicOf } from '../../../common/names.ts';
import type { Subscription } from './live-filters.ts';
import type { Claim, Condition, Matcher } from './matcher.ts';

export interface Rivalry {
  readonly topic: string;
  /** null: the member's filter is unknown, so it gets only what all accept. */
  readonly own: Condition | null;
  readonly others: readonly Condition[];
}

/** Invariant: this is a bounded cache; an eviction only costs reads. */
export class SharingMatchers {
  readonly #matchers = new LruCache<string, Matcher>(LIMITS.countMax);

  /**
   * @param plain the filter of the request
   * @param rivalries for the retry topic, one for each topic of the consumer group
   */
  of({ group, topic }: Subscription, plain: Matcher, rivalries: readonly Rivalry[]): Matcher {
    const open = rivalries.filter(({ others, own }) =>
      own === null
        ? others.length > 1
        : !own.takesAll && others.some(({ name }) => name !== own.name),
    );
    if (open.length === 0) return plain;
    const names = open.map((each) => [each.topic, each.own?.name, namesOf(each.others)]);
    const key = JSON.stringify([group, topic, plain.name, names]);
    const matcher = this.#matchers.get(key) ?? new SharingMatcher(group, plain, open);
    this.#matchers.set(key, matcher);
    return matcher;
  }
}

/** Invariant: the filters are fixed at construction, so a cached verdict never goes stale. */
class SharingMatcher implements Matcher {
  readonly name: string;
  readonly takesAll: boolean;
  readonly condition: Condition;
  readonly #group: string;
  readonly #plain: Matcher;
  readonly #rivalries: readonly Rivalry[];
  readonly #verdicts = new LruCache<PhysicalOffset, Claim | boolean>(2 * LIMITS.foundMax);

  constructor(group: string, plain: Matcher, rivalries: readonly Rivalry[]) {
    this.name = plain.name;
    this.takesAll = plain.takesAll;
    this.condition = plain.condition;
    this.#group = group;
    this.#plain = plain;
    this.#rivalries = rivalries;
  }

  glance(unit: QueueUnit): boolean | null {
    const verdict = this.#verdicts.get(unit.physicalOffset);
    if (verdict !== undefined) return verdict === true;
    const isUnwanted =
      unit.tagsCode !== ADDRESSED_TAGS_CODE &&
      this.condition.glance(unit) === false &&
      this.#rivalries.every(({ others }) => others.every((each) => each.glance(unit) === false));
    return isUnwanted ? false : null;
  }

  learn({ physicalOffset }: QueueUnit, isMatch: boolean): void {
    // `matches` has noted every message that could be read.
    if (this.#verdicts.get(physicalOffset) === undefined)
      this.#verdicts.set(physicalOffset, isMatch);
  }

  matches(message: StoredMessage): boolean {
    const verdict = this.#claimTo(message) ?? this.#plain.matches(message);
    this.#verdicts.set(message.physicalOffset, verdict);
    return verdict === true;
  }

  claimOn({ physicalOffset }: QueueUnit): Claim | null {
    const verdict = this.#verdicts.get(physicalOffset);
    return typeof verdict === 'object' ? verdict : null;
  }

  #claimTo(message: StoredMessage): Claim | null {
    if ((addresseeOf(message) ?? this.#group) !== this.#group) return null;
    const isRetry = message.topic === retryTopicOf(this.#group);
    const origin = isRetry ? message.properties.get(MESSAGE_PROPERTY.retryTopic) : message.topic;
    const rivalry = this.#rivalries.find(({ topic }) => topic === origin);
    if (rivalry === undefined || rivalry.own?.matches(message) === true) return null;
    const { others, own, topic } = rivalry;
    const wanting = others.filter((each) => each.matches(message));
    const isForAll = own === null && wanting.length === others.length;
    return wanting.length === 0 || isForAll ? null : { topic, filterNames: namesOf(wanting) };
  }
}

function namesOf(conditions: readonly Condition[]): readonly string[] {
  return conditions.map(({ name }) => name).sort();
}
