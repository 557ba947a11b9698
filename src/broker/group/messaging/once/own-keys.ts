/**
 * Finds the message that holds a once key in this broker group's log. A queued message holds its key for the
 * idempotency window, even after a purge. A held message holds it while it waits; the key then passes to the queued
 * record, or a rollback or recall frees it. After a recall, the key still blocks repeats of the recalled message.
 */
import { viewOf } from '../../../../base/bytes.ts';
import { CorruptionError } from '../../../../base/errors.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  holdIdIn,
  isHeld,
  messageIdOf,
  messageLayoutAt,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import { contentsOf } from '../../../../protocol/message-contents.ts';
import type { KeyHolder, SoughtTimer } from '../../../../protocol/requests/once-keys.ts';
import { PURGED } from '../../../../store/state/features/holds/commands.ts';
import { isPassedOn } from '../../../../store/state/features/holds/outbound.ts';
import { ViewRevoked } from '../../../../store/state/kv/kv-store.ts';
import { heldMessages } from '../../../../store/state/tables/holds/hold-forms.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import type { Depth } from '../../../../store/state/tables/messages/once-keys.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import { originOf, withoutEntryMark } from '../../../common/message-identity.ts';
import { quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { heldPlaceOf } from '../../core/messages/hold-records.ts';
import { readRecordAt } from '../../core/messages/message-reader.ts';
import { describeContents, differencesOf } from './contents.ts';
import { ONCE } from './limits.ts';
import { repeatsRecalled } from './recalled-keys.ts';

export interface SoughtKey {
  readonly key: string;
  /** A message that was stored at or before this time counts only while it is held. */
  readonly afterMs: number;
  readonly timer?: SoughtTimer | undefined;
}

interface Found {
  /** Its physical offset is the local one. */
  readonly holder: KeyHolder | null;
  /**
   * Physical offset of the newest record with the key; -1 if none. The result is valid until a newer record appears.
   */
  readonly newestOffset: number;
}

type HoldRow = Omit<Hold, 'physicalOffset'>;

/** Invariant: at most `searchesMax` searches run at a time. */
export class OwnKeys {
  readonly #context: GroupContext;
  /** Each search waits for the one that began `searchesMax` before it. */
  readonly #running: Promise<unknown>[] = [];
  #searchCount = 0;

  constructor(context: GroupContext) {
    this.#context = context;
    // Followers load the filter too, so that it is ready when they become leader.
    context.replica.onApplied(() => {
      if (context.state.tables.onceKeys.awaitsLoad) this.#loadFilter();
    });
  }

  /** @throws BrokerError if it cannot be known */
  async find(topic: string, sought: SoughtKey): Promise<Found> {
    const slot = this.#searchCount++ % ONCE.searchesMax;
    const search = Promise.resolve(this.#running[slot]).then(() =>
      this.#search(topic, sought, 'newest'),
    );
    this.#running[slot] = Promise.allSettled([search]);
    try {
      return await search;
    } catch (error) {
      if (error instanceof ViewRevoked) throw new LeadershipLost();
      if (!(error instanceof CorruptionError)) throw error;
      throw brokerError('onceRecordDamaged', { key: quoted(sought.key) }, { cause: error });
    }
  }

  /** Newest first. Call this only soon after `find`, which has brought the pages into memory. @throws BrokerError */
  offsetsOf(topic: string, key: string, depth: Depth = 'all'): readonly PhysicalOffset[] {
    const { state } = this.#context;
    const offsets = state.tables.onceKeys.offsetsOf(state.topicNumber(topic), key, depth);
    if (offsets === null) throw brokerError('onceKeyCrowded', { key: quoted(key) });
    return offsets;
  }

  async #isAlike(holder: KeyHolder, message: StoredMessage): Promise<boolean> {
    return (await differencesOf(this.#context, holder, contentsOf(message))).length === 0;
  }

  #loadFilter(): void {
    const { onceKeys } = this.#context.state.tables;
    runInBackground(() =>
      onceKeys.load().catch((error: unknown) => {
        // The node is stopping, or has switched to another database, which has its own filter.
        if (!(error instanceof ViewRevoked)) throw error;
      }),
    );
  }

  /** The newest record nearly always decides, so the older ones are searched only if it does not. */
  async #search(topic: string, sought: SoughtKey, depth: Depth): Promise<Found> {
    const { afterMs, key, timer } = sought;
    const { proposer, replica, state } = this.#context;
    proposer.requireTerm();
    const topicNumber = state.topicNumber(topic);
    const holds = state.tables.of(heldMessages);
    this.#loadFilter();
    await state.tables.onceKeys.warm(topicNumber, key, depth);
    const offsets = this.offsetsOf(topic, key, depth);
    const newestOffset = offsets[0] ?? -1;
    let leaving: KeyHolder | null = null;
    for (const physicalOffset of offsets) {
      const record = await readRecordAt(replica.log, physicalOffset);
      if (record === null) break;
      const message = decodeMessageRecord(record);
      if (isHeld(message)) await holds.warm({ topicNumber, physicalOffset });
      const hold = isHeld(message) ? holds.get({ topicNumber, physicalOffset }) : null;
      const isWaiting = hold !== null && hold.holdKind !== HOLD_KIND.ended;
      const isRepeated = timer && (await repeatsRecalled(this.#context, timer, message, hold));
      const stage = isRepeated ? 'purged' : stageOf(this.#context, message, hold);
      if (stage === null || (!isWaiting && message.storeTimestampMs <= afterMs)) continue;
      const holdId = holdIdIn(viewOf(record), messageLayoutAt(viewOf(record), 0)) || hold?.holdId;
      const tries =
        stage === 'undecided' && hold !== null ? triesOf(this.#context, message, hold) : [];
      // No spreads: V8 builds such a literal on a slow path.
      const holder = Object.assign(
        receiptOf(this.#context, message, holdId),
        { stage, storedMs: message.storeTimestampMs, tries },
        await describeContents(this.#context, contentsOf(message)),
      );
      // A restored broker group may have forwarded a message a second time. A queued copy here then takes precedence.
      if (stage === 'outbound' || stage === 'passed') leaving ??= holder;
      else if (leaving === null || (!isHeld(message) && (await this.#isAlike(leaving, message))))
        return { holder, newestOffset };
    }
    if (depth === 'newest') return this.#search(topic, sought, 'all');
    if (leaving !== null) return { holder: leaving, newestOffset };
    // A held message may have been delivered or carried forward during the reads.
    const isOutdated = offsets.length > 0 && (this.offsetsOf(topic, key)[0] ?? -1) > newestOffset;
    return isOutdated ? this.#search(topic, sought, depth) : { holder: null, newestOffset };
  }
}

/** @returns null if this record does not have the key any more */
function stageOf(
  { state }: GroupContext,
  message: StoredMessage,
  hold: HoldRow | null,
): KeyHolder['stage'] | null {
  const { queueId, queueOffset, topic } = message;
  if (!isHeld(message))
    return queueOffset < state.queueRange(topic, queueId).min ? 'purged' : 'stored';
  if (hold === null) return null;
  const { holdKind, outcome } = hold;
  if (holdKind === HOLD_KIND.transaction || holdKind === HOLD_KIND.parked) return 'undecided';
  if (holdKind === HOLD_KIND.outbound) return 'outbound';
  if (holdKind !== HOLD_KIND.ended) return 'stored';
  if (isPassedOn(outcome)) return 'passed';
  return outcome === PURGED ? 'purged' : null;
}

function receiptOf({ state }: GroupContext, message: StoredMessage, holdId: number | undefined) {
  const { physicalOffset, queueId, topic } = message;
  const messageId = messageIdOf(message) ?? '';
  const name = { topic, messageId, holdId: PhysicalOffset(holdId ?? physicalOffset) };
  const held = heldPlaceOf(state, name, queueId);
  if (holdId !== undefined) return { ...held, messageId, duplicate: true };
  const queueOffset = state.shownQueue(topic, queueId).shown(message.queueOffset);
  const transactionId = held.recallHandle;
  return { queueId, queueOffset, physicalOffset, messageId, duplicate: true, transactionId };
}

/** The name of one request, and that of one `send` call of a gRPC client, whose retries keep its id. */
export function tryNamesOf(message: OutgoingMessage, sender: string | null) {
  const request = `${message.messageId} ${sender} ${originOf(message)}`;
  return {
    request,
    call: sender === null ? request : `${message.messageId} ${withoutEntryMark(sender)}`,
  };
}

/**
 * The tries that may take over this half message. A retry of the call may do so only well before the first check: its
 * local transaction starts after our answer, and a check before that ends would roll the message back.
 */
function triesOf(
  { time, transactions }: GroupContext,
  message: StoredMessage,
  hold: HoldRow,
): readonly string[] {
  const sender = message.properties.get(MESSAGE_PROPERTY.sender) ?? null;
  const { call, request } = tryNamesOf(contentsOf(message), sender);
  const isEarly = hold.rounds === 0 && hold.dueMs - time.nowMs() >= transactions.firstCheckMs / 2;
  return isEarly ? [request, call] : [request];
}
