/** The clients connected to this node, over any protocol. Each endpoint registers its clients here. */
import type { ConnectedConsumer } from '../../../protocol/requests/activity.ts';
import type { GroupMembers, LiteLostRequest, ReplyRequest } from '../../common/broker-api.ts';
import type { ConnectedClient } from '../../common/client-list.ts';
import type { ProducerStreams } from './producer-streams.ts';
import type { SentReceipts } from './sent-receipts.ts';

export interface Sessions {
  readonly producers: ProducerStreams;
  readonly consumers: ConnectedConsumers;
  /** Producers that wait for the reply to a message. */
  readonly replyTakers: Notifier<ReplyRequest>;
  /** Tells a consumer that another member of its group has taken over a lite topic. */
  readonly liteLosses: Notifier<LiteLostRequest>;
  readonly told: SentReceipts;
}

/** Passes a notice to one client, through the endpoint that it is connected to. */
export class Notifier<Notice> {
  readonly #endpoints: ((notice: Notice) => boolean)[] = [];

  /** @param endpoint returns false if the client is not connected to it */
  add(endpoint: (notice: Notice) => boolean): void {
    this.#endpoints.push(endpoint);
  }

  /** @returns false if the client is not connected to this node */
  notify(notice: Notice): boolean {
    return this.#endpoints.some((endpoint) => endpoint(notice));
  }
}

export interface ConsumerSource {
  describe(group: string): Iterable<ConnectedConsumer>;
  /** A group may appear more than once. */
  memberships(): Iterable<GroupMembers>;
  /** All clients, including producers. */
  clients(): Iterable<ConnectedClient>;
}

export class ConnectedConsumers {
  readonly #sources: ConsumerSource[] = [];

  add(source: ConsumerSource): void {
    this.#sources.push(source);
  }

  describe(group: string): readonly ConnectedConsumer[] {
    return this.#sources.flatMap((source) => [...source.describe(group)]);
  }

  *clients(): Generator<ConnectedClient> {
    for (const source of this.#sources) yield* source.clients();
  }

  memberships(): readonly GroupMembers[] {
    return this.#sources.flatMap((source) => [...source.memberships()]);
  }
}
