/** What the front knows without asking the leader, and the message that brings it there. */

import { optional, orNull } from '../../protocol/requests/call-fields.ts';
import { answer, type MessageOf } from '../../protocol/requests/define-request.ts';
import * as metadata from '../../protocol/requests/metadata.ts';
import { quotaFields } from '../../protocol/requests/quotas.ts';
import { liveNode } from '../../protocol/requests/routing.ts';
import { settingRow } from '../../protocol/requests/settings.ts';
import type { ValueOf } from '../../protocol/wire/record-fields.ts';
import { field, flag, list, message, text, u32, u64 } from '../../protocol/wire/record-fields.ts';

const { queueCount, permission, messageTypes, isFixed, ownedQueueIds, isClosed, isUnused } =
  metadata.topic;
const topic = { queueCount, permission, messageTypes, isFixed, ownedQueueIds, isClosed, isUnused };
const { group, maxAttempts, fifo, retry, deadLetterTopic } = metadata.group;
const consumerGroup = { group, maxAttempts, fifo, retry, deadLetterTopic };

const rule = {
  user: field(1, text),
  resource: field(2, u32),
  /** A name, or a prefix that ends in `*`. */
  pattern: field(3, text),
  isDenied: field(4, flag),
  /** Networks, separated by commas; empty: any. */
  sources: field(5, text),
  /** A bit for each action. */
  actions: field(6, u32),
};

const oldSecret = { sealedSecret: field(1, text), validUntilMs: field(2, u64) };
const user = {
  user: field(1, text),
  sealedSecret: field(2, text),
  isSuper: field(3, flag),
  isEnabled: field(4, flag),
  rules: field(5, list(rule)),
  /** Oldest first; some may have expired. */
  oldSecrets: field(6, optional(list(oldSecret))),
};

const name = field(1, text);

/** An update from a node to its own front. It holds sealed secrets: never add it to the requests or answers of a port. */
export const stateUpdate = answer('stateUpdate', 1, {
  /** The update replaces the whole copy. Otherwise it names only what has changed; a null value or a limit of 0 deletes. */
  isWhole: field(1, flag),
  topics: field(2, list({ name, value: field(2, orNull(message(topic))) })),
  consumerGroups: field(3, list({ name, value: field(2, orNull(message(consumerGroup))) })),
  users: field(4, list({ name, value: field(2, orNull(message(user))) })),
  quotas: field(5, list(quotaFields)),
  liveNodes: field(6, list(liveNode)),
  isLeaving: field(7, flag),
  hasLeader: field(8, flag),
  featureLevel: field(15, u32),
  /** All settings, or none if none has changed. */
  settings: field(20, list(settingRow)),
});

export type StateUpdate = MessageOf<typeof stateUpdate>;
export type TopicView = ValueOf<typeof topic>;
export type ConsumerGroupView = ValueOf<typeof consumerGroup>;
export type RetryDelays = NonNullable<ConsumerGroupView['retry']>;
export type AccessRule = ValueOf<typeof rule>;
/** Every change makes a new object, so a user can be the key of a cache. */
export type User = ValueOf<typeof user>;

export interface UsersView {
  user(name: string): User | null;
  /** The listener runs after users have changed. */
  watch?(listener: () => void): void;
}

export function validOldSecrets({ oldSecrets = [] }: User, nowMs: number) {
  return oldSecrets.filter(({ validUntilMs }) => validUntilMs > nowMs);
}
