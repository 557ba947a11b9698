/** The consumers connected to this node, over any protocol. Each endpoint registers a source. */
import type { ConnectedConsumer } from '../../../protocol/requests/activity.ts';
import type { GroupMembers, MessageFilter } from '../../common/broker-api.ts';

export interface ConsumerSource {
  describe(group: string): Iterable<ConnectedConsumer>;
  /** A group may appear more than once. */
  memberships(): Iterable<GroupMembers>;
}

export class ConnectedConsumers {
  readonly #sources: ConsumerSource[] = [];

  add(source: ConsumerSource): void {
    this.#sources.push(source);
  }

  describe(group: string): readonly ConnectedConsumer[] {
    return this.#sources.flatMap((source) => [...source.describe(group)]);
  }

  memberships(): readonly GroupMembers[] {
    return this.#sources.flatMap((source) => [...source.memberships()]);
  }
}

/** The order of tags does not change a filter, so it does not change the text. */
export function filterText(filter: MessageFilter): string {
  if ('sql' in filter) return `SQL ${filter.sql.trim()}`;
  return filter.tags.length === 0 ? '*' : [...new Set(filter.tags)].sort().join(' || ');
}
