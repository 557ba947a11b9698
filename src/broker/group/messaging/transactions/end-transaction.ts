/**
 * Commits or rolls back a transaction, for its producer or an operator. The first decision stands: it is one log entry,
 * which for a commit also holds the queued message. The outcome is kept for a while, so a repeated decision gets the
 * same answer and a contradicting one is refused.
 */

import { assert } from '../../../../base/assert.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { verbatim, worded } from '../../../../protocol/failures/reasons.ts';
import {
  CHECK_TIMES_PROPERTY,
  TRANSACTION_ID_PROPERTY,
} from '../../../../protocol/message/message-properties.ts';
import {
  encodeMessageRecord,
  isHeld,
  messageIdOf,
  type StoredMessage,
  withHoldId,
} from '../../../../protocol/message/message-record.ts';
import { onceKeyOf } from '../../../../protocol/message/once-key.ts';
import type { TopicConfig } from '../../../../store/state/derived-state.ts';
import {
  KEY_OF_LOG,
  restorePoints,
} from '../../../../store/state/features/consumers/restore-points.ts';
import { ROLLED_BACK } from '../../../../store/state/features/holds/commands.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import { keyOfHoldId } from '../../../../store/state/tables/messages/index-terms.ts';
import type { BrokerError, Decision, TransactionEndRequest } from '../../../common/broker-api.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import { isBundleTopic } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import type { ServeContext } from '../../core/leader/handlers.ts';
import { holdKey } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { type JoinedJob, sizeBytesOfJoined } from '../../core/leader/queue-appender.ts';
import {
  decodeHoldHandle,
  type HoldName,
  isNamedBy,
  mayBeNamedBy,
} from '../../core/messages/hold-handle.ts';
import { queueOfHeld } from '../../core/messages/hold-records.ts';
import { findMessageAt, readMessageAt } from '../../core/messages/message-reader.ts';
import { nearQueueOf } from '../../core/messages/queue-choice.ts';
import { shownPhysicalOf } from '../../core/messages/shown-message.ts';
import { readKeyPage, warmHold } from '../../core/messages/warm-reads.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { periodMsOf } from '../once/period.ts';
import { appendReleased } from '../once/released-keys.ts';

/** These values are stored in the log, so they must never change. */
export const OUTCOMES: Readonly<Record<Decision, string>> = {
  commit: 'committed',
  rollback: ROLLED_BACK,
};
const OUTCOME_PHRASES = { commit: 'committed', rollback: 'rolledBack' } as const;

const NO_TRANSACTIONS: readonly number[] = [HOLD_KIND.delivery, HOLD_KIND.outbound];

/** The extra work of a commit whose message is a bundle (bundles/bundles.ts). */
export interface BundleCommits {
  /** @param store proposes the committed message with the jobs, in this turn */
  commit(
    half: StoredMessage,
    call: ServeContext,
    store: (queued: StoredMessage, joined: readonly JoinedJob[]) => Promise<unknown>,
  ): Promise<void>;
  /** The first commit may have ended before its parts had arrived. */
  allArrived(call: ServeContext): Promise<void>;
}

export class EndTransaction {
  readonly #context: GroupContext;
  readonly #bundles: BundleCommits;
  #nextQueue = 0;

  constructor(context: GroupContext, bundles: BundleCommits) {
    this.#bundles = bundles;
    this.#context = context;
  }

  /**
   * @returns whether the same decision was made before
   * @throws BrokerError invalidTransaction
   */
  async end(
    request: TransactionEndRequest,
    call: ServeContext,
  ): Promise<{ readonly repeated: boolean }> {
    const { topic, transactionId, decision } = request;
    const name = decodeHoldHandle(this.#context.state, topic, transactionId);
    if (name === null) throw unknown(request);
    const { locks, replica, state } = this.#context;
    // A restore reuses offsets, so this may be the decision about a lost message. The next check asks by id.
    if (request.isByOffsetAlone && state.rows(restorePoints).get(KEY_OF_LOG) !== null)
      throw unknown(request);
    return locks.withLock(holdKey(name), async () => {
      // A duplicate of a once key can name a message of any age, so load its hold from disk first.
      if (state.topic(topic) !== null && periodMsOf(state, topic) > 0)
        await warmHold(state, topic, name.holdId);
      const config = replica.state.topic(topic);
      if (config === null) throw topicNotFound(topic);
      const held = replica.state.holds.get(topic, name.holdId);
      const outcome =
        held === null || NO_TRANSACTIONS.includes(held.holdKind)
          ? await this.#outcomeForRepeat(name, held !== null, request)
          : await this.#decide(config, name, held, request, call);
      if (outcome === null) return { repeated: false };
      if (outcome === OUTCOMES[decision]) {
        if (decision === 'commit' && isBundleTopic(topic)) await this.#bundles.allArrived(call);
        return { repeated: true };
      }
      const first = decision === 'commit' ? 'rollback' : 'commit';
      const before =
        outcome === OUTCOMES[first] ? worded(OUTCOME_PHRASES[first]) : verbatim(outcome);
      throw brokerError('transactionDecided', {
        messageId: name.messageId,
        outcome: before,
        decision: worded(decision),
      });
    });
  }

  /**
   * A half message that repeats a once key gets the receipt of the first message, however long ago that was committed, and even if
   * it had no transaction.
   * @throws BrokerError unless the name is that of such a message
   */
  async #outcomeForRepeat(
    { holdId, messageId, topic }: HoldName,
    isWaiting: boolean,
    request: TransactionEndRequest,
  ): Promise<string> {
    const { replica, state } = this.#context;
    if (periodMsOf(state, topic) === 0) throw unknown(request);
    const [released = holdId] = await readKeyPage(state, {
      topic,
      key: keyOfHoldId(holdId),
      countMax: 1,
    });
    const first = await findMessageAt(replica, shownPhysicalOf(state, released));
    const isNamed =
      first?.topic === topic && messageIdOf(first) === messageId && onceKeyOf(first) !== null;
    if (!isNamed || (isHeld(first) && released === holdId && !isWaiting)) throw unknown(request);
    return OUTCOMES.commit;
  }

  /** @returns null if this decision took effect, otherwise the earlier one */
  async #decide(
    config: TopicConfig,
    name: HoldName,
    { holdId, holdKind, outcome, physicalOffset, rounds, sizeBytes }: Hold,
    request: TransactionEndRequest,
    call: ServeContext,
  ): Promise<string | null> {
    const { counters, gate, proposer, replica, storeHost } = this.#context;
    const { decision, transactionId } = request;
    const term = proposer.requireTerm();
    const end = this.#endOf(config.topic, holdId, decision);
    if (holdKind === HOLD_KIND.ended || decision === 'rollback') {
      if (!(await mayBeNamedBy(name, replica.log, physicalOffset))) throw unknown(request);
      if (holdKind === HOLD_KIND.ended) return outcome;
      const result = await proposer.proposeCommand(term, end);
      assert(result.kind === 'holdsEnded', 'the end of a hold has its own result');
      counters.rolledBack++;
      return result.before[0] ?? null;
    }
    // A commit stores the message a second time.
    gate.requireRoomForCopy(sizeBytes);
    const message = await readMessageAt(replica.log, physicalOffset);
    assert(message !== null, 'the log does not lose a message that is held');
    if (!isNamedBy(name, message)) throw unknown(request);
    const layout = this.#context.state.layout(config.topic);
    const queueId = queueOfHeld(config, message) ?? nearQueueOf(config, layout, this.#nextQueue++);
    const release = { topic: config.topic, queueId, holds: end.holds };
    const store = async (queued: StoredMessage, joined?: readonly JoinedJob[]): Promise<void> => {
      const record = encodeMessageRecord(
        committed({ ...queued, storeHost }, transactionId, rounds),
      );
      const { others } = await appendReleased(this.#context, release, {
        term,
        joined,
        sizeBytes: record.length + sizeBytesOfJoined(joined),
        commands: [commandRecord(end)],
        messages: [withHoldId(record, holdId)],
      });
      const [result] = others;
      assert(result?.kind === 'holdsEnded', 'the end of a hold has its own result');
      assert(result.before[0] === null, 'nobody else decides about a locked transaction');
      counters.committed++;
    };
    await (isBundleTopic(config.topic)
      ? this.#bundles.commit(message, call, store)
      : store(message));
    return null;
  }

  #endOf(topic: string, holdId: PhysicalOffset, decision: Decision) {
    const knownUntilMs = this.#context.time.nowMs() + HOLDS.outcomeKnownMs;
    const outcome = OUTCOMES[decision];
    // A commit needs no time field, because its message has a store time.
    const when = decision === 'rollback' && { atMs: this.#context.time.nowMs() };
    return { kind: 'holdEnd', topic, holds: [{ holdId }], outcome, knownUntilMs, ...when } as const;
  }
}

function committed(
  message: StoredMessage,
  transactionId: string,
  checkCount: number,
): StoredMessage {
  const properties = new Map(message.properties);
  properties.set(TRANSACTION_ID_PROPERTY, transactionId);
  if (checkCount > 0) properties.set(CHECK_TIMES_PROPERTY, String(checkCount));
  return { ...message, properties };
}

function unknown({ topic, transactionId }: TransactionEndRequest): BrokerError {
  const knownMinutes = HOLDS.outcomeKnownMs / 60_000;
  return transactionId === ''
    ? brokerError('transactionIdEmpty', { knownMinutes })
    : brokerError('noSuchTransaction', { topic, knownMinutes });
}
