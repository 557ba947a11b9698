/** Subscriptions to lite topics, each consumer group's position in them, and their removal. */
import { field, flag, list, queueOffset, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { LITE_QUEUE_ID } from '../../tables/lite/lite-topics.ts';
import { accountTimeField, actorField, causeField } from '../account/reason.ts';
import { countMoved, occasionOf } from '../account/unconsumed-removals.ts';
import { defineCommand } from '../define-command.ts';

const names = list({ liteTopic: field(1, text) });

const liteBeginFormat = commandFormat(
  'liteBegin',
  73,
  { topic: field(1, text), liteTopic: field(2, text) },
  { since: 2 },
);

export interface LiteBegunResult {
  readonly kind: 'liteBegun';
}

export const liteBegin = defineCommand(liteBeginFormat, {
  summary: 'a lite topic gets its number, unless it has one',
  apply: (tables, { topic, liteTopic }): LiteBegunResult => {
    const topicNumber = tables.topics.get(topic)?.number ?? null;
    if (topicNumber !== null) tables.lite.begin(topicNumber, liteTopic);
    return { kind: 'liteBegun' };
  },
  digest: (words) => words.u32(73),
});

const liteSubscribeFormat = commandFormat(
  'liteSubscribe',
  74,
  {
    /** The parent topic of the lite topics. */
    topic: field(1, text),
    group: field(2, text),
    clientId: field(3, text),
    added: field(4, names),
    removed: field(5, names),
    /** Removes the consumer and its subscriptions. */
    isGone: field(6, flag),
    /** Takes the added lite topics away from other members of the consumer group. */
    isExclusive: field(7, flag, { since: 2 }),
  },
  { since: 2 },
);

export interface LiteSubscribedResult {
  readonly kind: 'liteSubscribed';
  /** How many subscriptions changed. */
  readonly changeCount: number;
  /** Subscriptions that other members have lost to this one. */
  readonly taken: readonly { readonly clientId: string; readonly liteTopic: string }[];
}

export const liteSubscribe = defineCommand(liteSubscribeFormat, {
  summary: 'adds and removes lite-topic subscriptions of a consumer',
  apply: (tables, command): LiteSubscribedResult => {
    const { topic: name, group, clientId, added, removed, isGone } = command;
    const topicNumber = tables.topics.get(name)?.number ?? null;
    const result = { kind: 'liteSubscribed', taken: [] } as const;
    if (topicNumber === null) return { ...result, changeCount: 0 };
    const subscriber = { topicNumber, group, clientId };
    if (isGone) return { ...result, changeCount: tables.lite.leave(subscriber) ?? 0 };
    tables.lite.enter(subscriber);
    const changes = [
      ...removed.map(({ liteTopic }) => tables.lite.unsubscribe(subscriber, liteTopic)),
      ...added.map(({ liteTopic }) => tables.lite.subscribe(subscriber, liteTopic)),
    ];
    const taken = (command.isExclusive ? added : []).flatMap(({ liteTopic }) => {
      const loser = tables.lite.own(subscriber, liteTopic);
      return loser === null ? [] : [{ clientId: loser, liteTopic }];
    });
    return { ...result, changeCount: changes.filter((isNew) => isNew).length, taken };
  },
  digest: (words, { changeCount, taken }) => {
    words.u32(74);
    words.u32(changeCount);
    if (taken.length > 0) words.u32(taken.length);
  },
});

const liteMoveFormat = commandFormat(
  'liteMove',
  75,
  {
    topic: field(1, text),
    group: field(2, text),
    liteTopic: field(3, text),
    /** The lite topic continues with its first message at or after this offset. */
    queueOffset: field(4, queueOffset),
    atMs: accountTimeField(5),
    cause: causeField(6),
    actor: actorField(7),
  },
  { since: 2 },
);

export interface LiteMovedResult {
  readonly kind: 'liteMoved';
  /** Messages that the group had passed and will now get. */
  readonly waitingCount: number;
}

export const liteMove = defineCommand(liteMoveFormat, {
  summary: 'moves the position of a group in a lite topic and discards its deliveries there',
  apply: (tables, command, place): LiteMovedResult => {
    const { topic: name, group, liteTopic, queueOffset: from } = command;
    const topicNumber = tables.topics.get(name)?.number ?? 0;
    const orderKey = tables.lite.find(topicNumber, liteTopic);
    if (orderKey === null) return { kind: 'liteMoved', waitingCount: 0 };
    const key = { topicNumber, group, queueId: LITE_QUEUE_ID };
    const { min } = tables.queues.range(topicNumber, LITE_QUEUE_ID);
    const occasion = occasionOf(tables, command, command.cause ?? 'reset', place);
    const account = tables.groupAccounts.rollOver(key);
    const moved = tables.consumerOffsets.moveOrder(key, { orderKey, from }, min);
    if (account !== null) countMoved(tables, key, account, moved, occasion);
    return { kind: 'liteMoved', waitingCount: moved.waitingCount };
  },
  digest: (words, { waitingCount }) => {
    words.u32(75);
    words.u64(waitingCount);
  },
});

const liteForgetFormat = commandFormat(
  'liteForget',
  76,
  { topic: field(1, text), liteTopics: field(2, names) },
  { since: 2 },
);

export interface LiteForgottenResult {
  readonly kind: 'liteForgotten';
  readonly forgottenCount: number;
}

export const liteForget = defineCommand(liteForgetFormat, {
  summary: 'forgets lite topics that have neither a message in the log nor a subscriber',
  apply: (tables, { topic: name, liteTopics }): LiteForgottenResult => {
    const topicNumber = tables.topics.get(name)?.number ?? 0;
    const queue = { topicNumber, queueId: LITE_QUEUE_ID };
    const { min, next } = tables.queues.range(topicNumber, LITE_QUEUE_ID);
    const forgotten = liteTopics.filter(({ liteTopic }) => {
      const orderKey = tables.lite.find(topicNumber, liteTopic);
      if (orderKey === null) return false;
      const [first] = tables.order.offsets(queue, orderKey, min, next);
      return first === undefined && tables.lite.forget(topicNumber, liteTopic);
    });
    return { kind: 'liteForgotten', forgottenCount: forgotten.length };
  },
  digest: (words, { forgottenCount }) => {
    words.u32(76);
    words.u32(forgottenCount);
  },
});
