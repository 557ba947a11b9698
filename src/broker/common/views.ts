/** What the front reads of the replicated state without asking the leader. Plain data, so that a copy can be sent to it. */

export interface ConsumerGroupView {
  readonly group: string;
  readonly maxAttempts: number;
  readonly fifo: boolean;
  /** null: RocketMQ's own delays. */
  readonly retry: RetryDelays | null;
  /** null: the default, named after the consumer group. */
  readonly deadLetterTopic: string | null;
}

/** The delay before the second delivery, which doubles for each further one up to `lastMs`. */
export interface RetryDelays {
  readonly firstMs: number;
  readonly lastMs: number;
}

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

export interface OldSecret {
  readonly sealedSecret: string;
  readonly validUntilMs: number;
}

/** Every change makes a new object, so it can be the key of a cache. */
export interface User {
  readonly user: string;
  readonly sealedSecret: string;
  readonly isSuper: boolean;
  readonly isEnabled: boolean;
  readonly rules: readonly AccessRule[];
  /** Oldest first; some may have expired. */
  readonly oldSecrets?: readonly OldSecret[];
}

export interface UsersView {
  user(name: string): User | null;
}

export function validOldSecrets({ oldSecrets = [] }: User, nowMs: number): readonly OldSecret[] {
  return oldSecrets.filter(({ validUntilMs }) => validUntilMs > nowMs);
}
