/**
 * Lite topics: a topic has any number of them, and a consumer gets the messages of those that it subscribes to, each in
 * order. All their messages are in the single queue of a companion topic, their home. A consumer group passes over
 * messages without a subscriber, and returns to them when one appears (pop/round-order.ts).
 *
 * Subscriptions are stored in the log, so they survive a leader change.
 */

import { assert } from '../../../../base/assert.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import type { QueueOffset } from '../../../../base/units.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import {
  LITE_ORDER_KEY_MAX,
  liteClients,
  liteCounts,
  liteSubscriptions,
  liteTopics,
  NO_COUNTS,
} from '../../../../store/state/tables/lite/lite-topics.ts';
import {
  BrokerError,
  type LiteLostRequest,
  type LitePlace,
  type LiteSyncRequest,
  type ReceiveRequest,
  type Send,
} from '../../../common/broker-api.ts';
import { LITE_LIMITS as LIMITS } from '../../../common/limits/metadata.ts';
import {
  checkGroupName,
  checkLiteTopic,
  checkTopicName,
  isLiteHome,
  isOfLiteTopics,
  liteHomeOf,
} from '../../../common/names.ts';
import { checkSend } from '../../../common/send-validation.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { reasonFields } from '../../core/leader/account-fields.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { changed, type Handlers } from '../../core/leader/handlers.ts';
import { checkType } from '../produce/message-type.ts';
import { checkWritable } from '../produce/send-message.ts';
import { liteChangeOf } from './lite-change.ts';
import { LiteExpiry } from './lite-expiry.ts';
import { placeInHome } from './lite-place.ts';
import { type LiteClient, LiteReconciler } from './lite-reconciler.ts';
import { LiteUses } from './lite-uses.ts';

/** Invariant: a change of a client's subscriptions evicts its entry in `#orderKeys` and raises `version`. */
export class LiteTopics implements LeaderTask {
  /** Rises when `orderKeysFor` may change. */
  version = 0;
  readonly #context: GroupContext;
  readonly #uses = new LiteUses();
  readonly #reconciler: LiteReconciler;
  /** By home, consumer group and client: the order keys of its subscribed lite topics. */
  readonly #orderKeys = new LruCache<string, ReadonlySet<number>>(LIMITS.clientsKnownMax);

  constructor(context: GroupContext) {
    this.#context = context;
    this.#reconciler = new LiteReconciler(context, {
      uses: this.#uses,
      expiry: new LiteExpiry(context),
      leave: (client) => this.#leave(client),
    });
  }

  /** Clears the cache, since another leader may have changed the subscriptions. */
  start(): void {
    this.#orderKeys.clear();
    this.#reconciler.start();
  }

  stop(): void {
    this.#reconciler.stop();
  }

  handlers(): Handlers<'liteSync'> {
    return {
      liteSync: changed(
        async (request) => ({ kind: 'liteSynced', hasChanged: await this.#sync(request) }),
        ({ hasChanged }) => hasChanged,
      ),
    };
  }

  /** @param send stores the messages */
  async send(request: Send, send: (request: Send) => Promise<void>): Promise<void> {
    const [first] = request.messages;
    const liteTopic = first?.liteTopic;
    if (first === undefined || liteTopic === undefined) return send(request);
    if (isLiteHome(first.topic)) throw isOfLiteTopics(first.topic);
    const { metadata } = this.#context;
    const topic = checkSend(request);
    const config = await metadata.topicForSend(topic);
    checkWritable(config);
    checkType(config, MESSAGE_TYPES.lite);
    return this.within(topic, liteTopic, (home) => {
      const messages = request.messages.map((message) => ({ ...message, topic: home }));
      return send({ ...request, messages });
    });
  }

  /** Creates the lite topic and its home if necessary, and keeps them while `store` runs. */
  async within(
    topic: string,
    liteTopic: string,
    store: (home: string) => Promise<void>,
  ): Promise<void> {
    const home = await this.#context.metadata.liteHome(topic);
    return this.#uses.use(home, [liteTopic], async () => {
      await this.#begin(home, liteTopic);
      return store(home);
    });
  }

  /** Consumers of lite topics name the topic itself, and poll its home. */
  async pollOf(request: ReceiveRequest): Promise<ReceiveRequest> {
    const { metadata, state } = this.#context;
    const { clientId, group, topic } = request;
    const topicNumber = state.topicNumber(liteHomeOf(topic));
    const isKnown = () => state.rows(liteClients).get({ topicNumber, group, clientId }) !== null;
    const isLite = request.isLite ?? (topicNumber > 0 && isKnown());
    // Such a push consumer processes a batch in order and retries in place, so one failure would block unrelated
    // messages.
    const isSerial = request.autoRenew && (isLite || state.group(group)?.fifo === true);
    const batchSize = isSerial ? 1 : request.batchSize;
    if (!isLite) return { ...request, batchSize, isLite };
    return { ...request, batchSize, isLite, topic: await metadata.liteHome(topic) };
  }

  /** The order keys that the poll wants; null (all) unless its consumer subscribes to single lite topics. */
  orderKeysFor({ topic, group, clientId, isLite }: ReceiveRequest): ReadonlySet<number> | null {
    if (isLite !== true) return null;
    const { state } = this.#context;
    // The broker's own poll has no client, and must deliver nothing.
    if (clientId !== '' && state.group(group)?.isWildcard) return null;
    const subscriber = { topicNumber: state.topicNumber(topic), group, clientId };
    const key = keyOf(subscriber);
    const known = this.#orderKeys.get(key);
    if (known !== undefined) return known;
    const topics = state.rows(liteTopics);
    const orderKeys = new Set<number>();
    for (const { topicNumber, liteTopic } of state.rows(liteSubscriptions).rows(subscriber)) {
      const row = topics.get({ topicNumber, liteTopic });
      assert(row !== null, 'a lite topic with a subscriber exists');
      orderKeys.add(row.orderKey);
    }
    this.#orderKeys.set(key, orderKeys);
    return orderKeys;
  }

  /** @returns false if nothing changed */
  async #sync(request: LiteSyncRequest): Promise<boolean> {
    const { clients, metadata } = this.#context;
    const { clientId, group, topic, action } = request;
    checkTopicName(topic);
    checkGroupName(group);
    for (const liteTopic of request.liteTopics) checkLiteTopic(liteTopic);
    if (action === 'leave') return this.#leave({ home: liteHomeOf(topic), group, clientId });
    clients.seen(clientId);
    checkType(await metadata.topicForSend(topic), MESSAGE_TYPES.lite);
    const { isWildcard } = await metadata.groupForReceive(group);
    if (isWildcard && action === 'add') {
      throw new BrokerError(
        'badRequest',
        `Consumer group "${group}" gets all lite topics, so its consumers subscribe to none.`,
      );
    }
    const home = await metadata.liteHome(topic);
    await this.#context.subscribers.share(group, home);
    return this.#uses.use(home, request.liteTopics, () => this.#change(home, request));
  }

  /**
   * Removes the consumer.
   * @returns false if the consumer was not known
   */
  async #leave({ home: topic, group, clientId }: LiteClient): Promise<boolean> {
    const { proposer, state } = this.#context;
    const subscriber = { topicNumber: state.topicNumber(topic), group, clientId };
    if (state.rows(liteClients).get(subscriber) === null) return false;
    const names = { topic, group, clientId, added: [], removed: [] };
    const fate = { isGone: true, isExclusive: false } as const;
    const command = { kind: 'liteSubscribe', ...names, ...fate } as const;
    await proposer.proposeCommand(proposer.requireTerm(), command);
    this.#orderKeys.delete(keyOf(subscriber));
    this.version++;
    return true;
  }

  async #change(home: string, request: LiteSyncRequest): Promise<boolean> {
    const { proposer, state, wake } = this.#context;
    const { clientId, group, from } = request;
    // Move the offset before subscribing. Otherwise the consumer would get messages from before its chosen start.
    if (from !== null) await this.#move(home, request, from);
    const subscriber = { topicNumber: state.topicNumber(home), group, clientId };
    const change = liteChangeOf(state, subscriber, request);
    const { added, removed, isExclusive } = change;
    for (const liteTopic of change.lost) this.#tellLoss({ clientId, liteTopic });
    const isKnown = state.rows(liteClients).get(subscriber) !== null;
    const hasChanged = !isKnown || added.length > 0 || removed.length > 0;
    if (hasChanged) {
      this.#checkRoom(home, request.topic, added, change.countAfter);
      if (!isKnown) this.#reconciler.admitConsumer(request.topic);
      const command = {
        kind: 'liteSubscribe',
        topic: home,
        group,
        clientId,
        isGone: false,
        isExclusive,
        added: added.map((liteTopic) => ({ liteTopic })),
        removed: removed.map((liteTopic) => ({ liteTopic })),
      } as const;
      const byCount = change.countAfter - change.countBefore;
      const result = await this.#reconciler.subscriptions.admit({ ...subscriber, byCount }, () =>
        proposer.proposeCommand(proposer.requireTerm(), command),
      );
      assert(result.kind === 'liteSubscribed', 'a subscription has its own result');
      this.#orderKeys.delete(keyOf(subscriber));
      this.version++;
      for (const loss of result.taken) {
        this.#orderKeys.delete(keyOf({ ...subscriber, clientId: loss.clientId }));
        this.#tellLoss(loss);
      }
    }
    if (hasChanged || from !== null) wake(group, home);
    return hasChanged || from !== null;
  }

  async #move(
    home: string,
    { clientId, group, liteTopics: names }: LiteSyncRequest,
    from: LitePlace,
  ) {
    const { passAll, proposer, state } = this.#context;
    // A consumer group can be positioned in a lite topic only within the messages that it has scanned.
    await passAll(group, home);
    for (const liteTopic of names) {
      const queueOffset: QueueOffset = placeInHome(state, home, liteTopic, from);
      const why = reasonFields(this.#context, { cause: 'reset', actor: clientId });
      const command = {
        kind: 'liteMove',
        topic: home,
        group,
        liteTopic,
        queueOffset,
        ...why,
      } as const;
      await proposer.proposeCommand(proposer.requireTerm(), command);
    }
  }

  /** Tells the client that another member of its consumer group has taken the lite topic. */
  #tellLoss(loss: Omit<LiteLostRequest, 'kind'>): void {
    const { askFront, nodes } = this.#context;
    const request = { kind: 'liteLost', ...loss } as const;
    // An unreachable consumer is notified when it next subscribes to the lite topic.
    runInBackground(async () => {
      if ((await askFront(request)).isTold) return;
      await Promise.all(nodes.others().map((node) => nodes.ask(node, request)));
    });
  }

  async #begin(home: string, liteTopic: string): Promise<void> {
    const { proposer, state } = this.#context;
    const topicNumber = state.topicNumber(home);
    if (state.rows(liteTopics).get({ topicNumber, liteTopic }) !== null) return;
    this.#checkRoom(home, home, [liteTopic], 0);
    const command = { kind: 'liteBegin', topic: home, liteTopic } as const;
    await proposer.proposeCommand(proposer.requireTerm(), command);
  }

  #checkRoom(home: string, topic: string, added: readonly string[], ownCount: number): void {
    const { state } = this.#context;
    const topicNumber = state.topicNumber(home);
    const counts = state.rows(liteCounts).get({ topicNumber }) ?? NO_COUNTS;
    const known = state.rows(liteTopics);
    const isNew = (liteTopic: string) => known.get({ topicNumber, liteTopic }) === null;
    const topicCount = counts.liteTopicCount + added.filter(isNew).length;
    const hasNumbers = counts.lastOrderKey < LITE_ORDER_KEY_MAX - LIMITS.numbersLeftMin;
    if (topicCount > counts.liteTopicCount && (topicCount > LIMITS.topicsMax || !hasNumbers)) {
      throw new BrokerError(
        'tooManyLiteTopics',
        hasNumbers
          ? `Topic "${topic}" has ${counts.liteTopicCount} lite topics; the limit is ${LIMITS.topicsMax}. One is removed when it has neither messages nor subscribers; use existing ones, or another topic.`
          : `Topic "${topic}" has had ${counts.lastOrderKey} lite topics, and can have no new ones. Use another topic.`,
      );
    }
    if (added.length === 0 || ownCount <= LIMITS.subscriptionsPerClientMax) return;
    throw new BrokerError(
      'tooManyLiteSubscriptions',
      `The consumer would subscribe to ${ownCount} lite topics; the limit is ${LIMITS.subscriptionsPerClientMax}. Unsubscribe from some, or use more consumers.`,
    );
  }
}

function keyOf({
  topicNumber,
  group,
  clientId,
}: {
  readonly topicNumber: number;
  readonly group: string;
  readonly clientId: string;
}): string {
  // Topic numbers and group names have no blanks.
  return `${topicNumber} ${group} ${clientId}`;
}
