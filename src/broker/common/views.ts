/** What the front knows without asking the leader, and the update that keeps it current. */

import type * as groups from '../../protocol/requests/consumer-groups.ts';
import type { quotaFields } from '../../protocol/requests/quotas.ts';
import type { liveNode } from '../../protocol/requests/routing.ts';
import type { settingRow } from '../../protocol/requests/settings.ts';
import type * as topics from '../../protocol/requests/topics.ts';
import type { ValueOf } from '../../protocol/wire/record-fields.ts';

export type TopicView = Pick<
  ValueOf<typeof topics.topic>,
  | 'queueCount'
  | 'permission'
  | 'messageTypes'
  | 'isFixed'
  | 'ownedQueueIds'
  | 'isClosed'
  | 'isUnused'
  | 'hasOrder'
>;
export type ConsumerGroupView = Pick<
  ValueOf<typeof groups.group>,
  'group' | 'maxAttempts' | 'fifo' | 'retry' | 'deadLetterTopic'
>;

export interface AccessRule {
  readonly user: string;
  readonly resource: number;
  /** A name, or a prefix that ends in `*`. */
  readonly pattern: string;
  readonly isDenied: boolean;
  /** Networks, separated by commas; empty: any. */
  readonly sources: string;
  /** A bit for each action. */
  readonly actions: number;
}

interface OldSecret {
  readonly sealedSecret: string;
  readonly validUntilMs: number;
}

/** Every change makes a new object, so a user can be the key of a cache. */
export interface User {
  readonly user: string;
  readonly sealedSecret: string;
  readonly isSuper: boolean;
  readonly isEnabled: boolean;
  readonly rules: readonly AccessRule[];
  /** Oldest first; some may have expired. */
  readonly oldSecrets?: readonly OldSecret[] | undefined;
}

/** A null value deletes. */
export type Rows<T> = readonly { readonly name: string; readonly value: T | null }[];

/** An update from a node to its own front. */
export interface StateUpdate {
  /** The update replaces the whole copy. Otherwise it names only what has changed. */
  readonly isWhole: boolean;
  readonly topics: Rows<TopicView>;
  readonly consumerGroups: Rows<ConsumerGroupView>;
  readonly users: Rows<User>;
  /** A limit of 0 deletes. */
  readonly quotas: readonly ValueOf<typeof quotaFields>[];
  /** All settings, or none if none has changed. */
  readonly settings: readonly ValueOf<typeof settingRow>[];
  readonly liveNodes: readonly ValueOf<typeof liveNode>[];
  readonly isLeaving: boolean;
  readonly hasLeader: boolean;
}

export interface UsersView {
  user(name: string): User | null;
  all?(): Iterable<User>;
  isEmpty?(): boolean;
  /** The listener runs after users have changed. */
  watch?(listener: () => void): void;
}

export function validOldSecrets({ oldSecrets = [] }: User, nowMs: number) {
  return oldSecrets.filter(({ validUntilMs }) => validUntilMs > nowMs);
}
