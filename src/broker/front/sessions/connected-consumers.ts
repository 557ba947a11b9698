/** The consumers connected to this node, over any protocol. Each endpoint registers a source. */
import type { ConnectedConsumer } from '../../../protocol/requests/activity.ts';
import type { GroupMembers } from '../../common/broker-api.ts';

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
