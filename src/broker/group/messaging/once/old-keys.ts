/**
 * Checks the once keys of already accepted messages that are replayed or forwarded to a topic with an idempotency
 * window.
 */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { addresseeOf } from '../../../../protocol/message/addressee.ts';
import {
  decodeMessageRecord,
  isHeld,
  type StoredMessage,
  SYS_FLAG,
} from '../../../../protocol/message/message-record.ts';
import { onceKeyOf } from '../../../../protocol/message/once-key.ts';
import { contentsOf } from '../../../../protocol/message-contents.ts';
import type { KeyHolder } from '../../../../protocol/requests/once-keys.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import type { Differences } from './contents.ts';
import type { KeyRegister, KeyUse } from './key-register.ts';
import { periodMsOf } from './period.ts';

export interface Storing {
  readonly stored: Promise<unknown>;
}

/** The key belongs to another record. */
export interface Taken {
  readonly key: string;
  readonly holder: KeyHolder;
  readonly isEqual: boolean;
  readonly differences: Differences;
}

export interface OldKeyed {
  readonly message: StoredMessage;
  /** An equal message that was purged does not count. */
  readonly replacesPurged: boolean;
  /** Begins to store the message, which has its key by then. */
  readonly store: (message: StoredMessage) => Promise<Storing>;
}

/** The `store` of a dry run. */
export async function storeNothing(): Promise<Storing> {
  return { stored: Promise.resolve() };
}

export function needsKey(state: DerivedState, message: StoredMessage): boolean {
  return onceKeyOf(message) !== null && periodMsOf(state, message.topic) > 0;
}

/**
 * Two messages with the same key are duplicates if they were stored less than one idempotency window apart.
 * @throws BrokerError
 */
export async function storeUnlessTaken(
  { state, time }: GroupContext,
  keys: KeyRegister,
  { message, replacesPurged, store }: OldKeyed,
): Promise<Storing | Taken> {
  const [key, periodMs] = [onceKeyOf(message), periodMsOf(state, message.topic)];
  if (key === null || periodMs === 0) return store(message);
  const use: KeyUse = {
    key,
    message: contentsOf(message),
    search: null,
    finding: null,
    replaces: replacesPurged ? 'purged' : null,
  };
  const afterMs = Math.min(message.storeTimestampMs, time.nowMs()) - periodMs;
  const waitOf = () => keys.waitOf(keys.ownershipOf(message.topic), use, afterMs);
  for (let wait = waitOf(); wait !== null; wait = waitOf()) await wait;
  const untilMs = isHeld(message) ? Number.POSITIVE_INFINITY : message.storeTimestampMs + periodMs;
  const { holder = null, isEqual = false, differences = [] } = use.finding ?? {};
  if (holder !== null && holder.storedMs < untilMs) {
    requireDecided(use);
    return { key, holder, isEqual, differences };
  }
  // Store the message without its key if a later message holds the key, if its idempotency window has ended, or if the
  // copy is for one consumer group only.
  if (holder !== null || untilMs <= time.nowMs() || addresseeOf(message) !== null)
    return store({ ...message, sysFlag: message.sysFlag & ~SYS_FLAG.keyed });
  const begun = store(message);
  claimDuring(
    keys,
    use,
    begun.then(({ stored }) => stored),
  );
  return begun;
}

/**
 * Stores the held messages that an earlier owner forwards. After a restore or a site failover it may forward one twice,
 * so duplicates are dropped. A message with the same key and other contents was acknowledged too, and is stored.
 * @throws BrokerError
 */
export async function storeArriving(
  { state, time }: GroupContext,
  keys: KeyRegister,
  { records, topic }: { readonly records: readonly Uint8Array[]; readonly topic: string },
  store: (records: readonly Uint8Array[]) => Promise<unknown>,
): Promise<unknown> {
  const periodMs = periodMsOf(state, topic);
  if (periodMs === 0) return store(records);
  const uses = records.map((record): KeyUse | null => {
    const message = decodeMessageRecord(record);
    const key = onceKeyOf(message);
    return key === null
      ? null
      : { key, message: contentsOf(message), search: null, finding: null, replaces: 'outbound' };
  });
  const waitsOf = () => {
    const ownership = keys.ownershipOf(topic);
    return uses.flatMap(
      (use) => (use && keys.waitOf(ownership, use, time.nowMs() - periodMs)) ?? [],
    );
  };
  for (let waits = waitsOf(); waits.length > 0; waits = waitsOf()) await Promise.all(waits);
  const isRepeat = ({ finding }: KeyUse) => finding?.isEqual && finding.holder !== null;
  for (const use of uses) if (use !== null) requireDecided(use);
  const stored = store(records.filter((_, at) => !(uses[at] && isRepeat(uses[at]))));
  for (const use of uses) if (use !== null && !use.finding?.holder) claimDuring(keys, use, stored);
  return stored;
}

/** @throws BrokerError */
function requireDecided({ finding, key }: KeyUse): void {
  if (finding?.holder?.stage !== 'undecided') return;
  throw brokerError('onceUndecided', { key: quoted(key), messageId: finding.holder.messageId });
}

function claimDuring(keys: KeyRegister, use: KeyUse, stored: Promise<unknown>): void {
  keys.claim(
    use,
    Promise.allSettled([stored]).then(() => keys.release(use)),
  );
}
