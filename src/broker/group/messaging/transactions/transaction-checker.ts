/**
 * Asks producers about transactions that they left undecided. The leader chooses the producer and the time; the node
 * with that producer's stream forwards the check, and the producer answers with an ordinary decision.
 *
 * - A check is in the log before it is sent, so none starts after a decision or under a deposed leader.
 * - Without a live producer nothing is counted, so a transaction outlives an outage of its application.
 * - Transactions without a reachable producer block no others (check-order.ts).
 * - When the checks are used up, the message is parked until an operator or a late producer decides.
 */

import { assert } from '../../../../base/assert.ts';
import { CorruptionError } from '../../../../base/errors.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { CHECK_TIMES_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { messageIdOf } from '../../../../protocol/message/message-record.ts';
import { deliveredMessageOf } from '../../../../protocol/message-contents.ts';
import type { HoldOfTopic } from '../../../../store/state/features/holds/holds-view.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import type { TransactionCheckRequest } from '../../../common/broker-api.ts';
import { Slices } from '../../../common/slices.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { holdKey } from '../../core/leader/message-locks.ts';
import { encodeHoldHandle } from '../../core/messages/hold-handle.ts';
import { readMessageAt } from '../../core/messages/message-reader.ts';
import { TRANSACTIONS } from '../../core/messages/transaction-limits.ts';
import { CheckOrder } from './check-order.ts';
import { type FoundProducers, findProducers, placesFor, sendCheck } from './producer-places.ts';

/** A transaction whose checks are used up. */
export interface TransactionParked {
  readonly topic: string;
  readonly messageId: string;
}

/** Delivery fields for a message that goes to its producer, not to a consumer. */
const NO_DELIVERY = { attempt: 1, handle: '', invisibleMs: 0 };

/** Invariant: at most one scan runs at a time. */
export class TransactionChecker implements LeaderTask {
  readonly #context: GroupContext;
  readonly #onTransactionParked: (parked: TransactionParked) => void;
  readonly #scans: PeriodicTask;
  #isChecking = false;
  readonly #order: CheckOrder;

  constructor(context: GroupContext, onTransactionParked: (parked: TransactionParked) => void) {
    this.#context = context;
    this.#onTransactionParked = onTransactionParked;
    this.#order = new CheckOrder(context.replica.state, context.clock);
    this.#scans = new PeriodicTask(context.clock, () => {
      this.scan();
      return TRANSACTIONS.scanPeriodMs;
    });
  }

  start(): void {
    this.#scans.start(TRANSACTIONS.scanPeriodMs);
  }

  stop(): void {
    this.#scans.stop();
    this.#order.clear();
  }

  scan(): void {
    const { replica, time } = this.#context;
    if (this.#isChecking || replica.state.admin.paused.includes('timers')) return;
    const nowMs = time.nowMs();
    const topics = replica.state.holds.topicsDue(HOLD_KIND.transaction, nowMs);
    this.#order.keepOnly(topics, nowMs);
    if (topics.length === 0) return;
    this.#isChecking = true;
    runInBackground(async () => {
      try {
        const rest = topics.toReversed();
        while (rest.length > 0 && this.#scans.isStarted) await this.#checkSome(rest);
      } finally {
        this.#isChecking = false;
      }
    });
  }

  /** Pops topics from `rest` until they fill one step, and checks their due transactions. */
  async #checkSome(rest: string[]): Promise<void> {
    const { clock, time } = this.#context;
    const batches: { readonly topic: string; readonly holds: readonly Hold[] }[] = [];
    for (let count = 0; rest.length > 0 && count < TRANSACTIONS.readPerStepMax;) {
      const topic = rest.pop()!; // not empty
      const again = this.#order.takeAgain(topic);
      const holds = [...this.#order.takeNew(topic, time.nowMs()), ...again];
      if (holds.length > 0) batches.push({ topic, holds });
      count += 1 + holds.length;
    }
    if (batches.length > 0) {
      const topics = batches.map(({ topic }) => topic);
      const found = await findProducers(this.#context, topics);
      const slices = new Slices(clock);
      for (const { topic, holds } of batches) {
        await this.#checkTopic(topic, holds, found);
        if (slices.isOver) await slices.pause();
      }
    }
    // Yield explicitly: without producers nothing is proposed, so nothing else would let other work run.
    if (rest.length > 0) await new Slices(clock).pause();
  }

  /** Continues past transactions without a producer until it has enough checks for one scan. */
  async #checkTopic(topic: string, first: readonly Hold[], found: FoundProducers): Promise<void> {
    let [askedCount, passedCount] = [0, 0];
    for (let holds = first; holds.length > 0;) {
      const count = await this.#checkAll(
        holds.map((hold) => ({ topic, ...hold })),
        found,
      );
      askedCount += count;
      passedCount += holds.length - count;
      if (askedCount >= TRANSACTIONS.checksPerScanMax) return;
      if (passedCount >= TRANSACTIONS.passedPerScanMax) return;
      holds = this.#order.takeNew(topic, this.#context.time.nowMs());
    }
  }

  /** @returns how many transactions had a producer */
  async #checkAll(due: readonly HoldOfTopic[], found: FoundProducers): Promise<number> {
    const isOver = ({ rounds }: Hold): boolean => rounds >= this.#context.transactions.checksMax;
    for (const hold of due.filter(isOver)) await this.#park(hold);
    const open = due.filter(
      (hold) => !isOver(hold) && (found.ofTopic.has(hold.topic) || found.ofGroup.size > 0),
    );
    let count = 0;
    for (let at = 0; at < open.length; at += TRANSACTIONS.checksOpenMax) {
      const part = open.slice(at, at + TRANSACTIONS.checksOpenMax);
      const asked = await Promise.all(part.map((hold) => this.#checkOne(hold, found)));
      count += asked.filter((isAsked) => isAsked).length;
    }
    return count;
  }

  /** @returns false if no producer could be asked; such a check is not counted */
  async #checkOne(due: HoldOfTopic, found: FoundProducers): Promise<boolean> {
    const { counters, replica } = this.#context;
    const { topic, holdId } = due;
    const message = await this.#read(due);
    if (message === null) return false;
    const { messageId } = message;
    const places = placesFor(found, message);
    if (places === undefined) return false;
    const round = await this.#countCheck(due);
    // There was no await since the check was counted, so no decision has been applied meanwhile.
    if (round === 0 || replica.leadership() === null) return true;
    // Every second check also tries producers that have never sent a transaction, since they may be able to answer.
    const proven = round % 2 === 1 ? places.filter(({ isProven }) => isProven) : [];
    const among = proven.length > 0 ? proven : places;
    const first = Math.floor(round / 2);
    const transactionId = encodeHoldHandle(replica.state, { topic, holdId, messageId });
    const onlyProven = proven.length > 0;
    const userProperties = { ...message.userProperties, [CHECK_TIMES_PROPERTY]: String(round) };
    const request: TransactionCheckRequest = {
      kind: 'transactionCheck',
      transactionId,
      onlyProven,
      message: { ...message, userProperties },
    };
    for (const [at] of among.entries()) {
      const place = among[(first + at) % among.length]?.place ?? null;
      if (!(await sendCheck(this.#context, place, request))) continue;
      counters.transactionChecks++;
      return true;
    }
    return true;
  }

  /** @returns the number of this check; 0 if a decision is in progress or made */
  async #countCheck({ topic, holdId }: HoldOfTopic): Promise<number> {
    const { locks, proposer, replica, time, transactions } = this.#context;
    const release = locks.tryLock(holdKey({ topic, holdId }));
    if (release === null) return 0;
    try {
      const held = replica.state.holds.get(topic, holdId);
      if (held?.holdKind !== HOLD_KIND.transaction) return 0;
      const dueMs = time.nowMs() + transactions.checkIntervalMs;
      const postpone = { kind: 'holdPostpone', topic, holdId, dueMs } as const;
      const result = await proposer.proposeCommand(proposer.requireTerm(), postpone);
      assert(result.kind === 'holdPostponed', 'another time has its own result');
      return result.rounds;
    } finally {
      release();
    }
  }

  async #park(due: HoldOfTopic): Promise<void> {
    const { locks, proposer, time } = this.#context;
    const { topic, holdId } = due;
    const release = locks.tryLock(holdKey(due));
    if (release === null) return;
    try {
      const park = { kind: 'holdPark', topic, holdId, atMs: time.nowMs() } as const;
      const result = await proposer.proposeCommand(proposer.requireTerm(), park);
      assert(result.kind === 'holdParked', 'a parked message has its own result');
      if (!result.isParked) return;
    } finally {
      release();
    }
    const message = await this.#read(due);
    this.#onTransactionParked({ topic, messageId: message?.messageId ?? '' });
  }

  /** @returns null if the message cannot be read here, or was decided and removed meanwhile */
  async #read({ physicalOffset }: Hold) {
    try {
      const stored = await readMessageAt(this.#context.replica.log, physicalOffset);
      if (stored === null || messageIdOf(stored) === null) return null;
      return deliveredMessageOf(stored, NO_DELIVERY);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      return null;
    }
  }
}
