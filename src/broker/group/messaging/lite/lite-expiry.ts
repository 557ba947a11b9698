/**
 * Expires idle lite topics: consumer groups skip their messages, so that retention by size can remove them. Without a
 * configured expiry, only lite topics without subscribers expire. None does if the topic keeps what is unconsumed: a
 * subscription ends soon after its consumer, so its absence does not show that nobody is owed the messages.
 *
 * A lite topic with a message in flight does not expire.
 */

import type { QueueOffset } from '../../../../base/units.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { liteExpiries } from '../../../../store/state/features/lite/lite-choices.ts';
import {
  LITE_QUEUE_ID,
  liteGroups,
  liteTopics,
} from '../../../../store/state/tables/lite/lite-topics.ts';
import { LITE_LIMITS as LIMITS } from '../../../common/limits/metadata.ts';
import { topicOfLiteHome } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { reasonFields } from '../../core/leader/account-fields.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { firstStoredFrom } from '../../core/messages/queues.ts';

export class LiteExpiry {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Examines one sweep's worth of lite topics, in name order. */
  async lookAt(home: string, fromName: string): Promise<void> {
    const { passAll, proposer, state } = this.#context;
    const rows = state.rows(liteGroups).rows({ topicNumber: state.topicNumber(home) });
    const groups = [...rows].flatMap(({ group }) => (state.group(group) === null ? [] : group));
    const { min } = state.queueRange(home, LITE_QUEUE_ID);
    if (groups.length === 0 || this.#quietFrom(home).queueOffset === min) return;
    if (this.#isKept(home)) return;
    for (const group of groups) {
      // A consumer group can be positioned in a lite topic only within the messages that it has scanned.
      const { nextOffset } = state.inFlightOf(group, home, LITE_QUEUE_ID);
      if (nextOffset < this.#quietFrom(home).queueOffset) await passAll(group, home);
    }
    const moves = this.#movesOf(home, fromName, groups);
    for (let at = 0; at < moves.length; at += LIMITS.movesPerEntryMax) {
      if (this.#isKept(home)) return;
      const part = moves.slice(at, at + LIMITS.movesPerEntryMax);
      await proposer.propose(proposer.requireTerm(), part.map(commandRecord));
    }
  }

  #isKept(home: string): boolean {
    const cause = this.#quietFrom(home).isChosen ? 'topicAge' : 'age';
    return new Needs(this.#context.state.tables, cause).keeps(home);
  }

  /** The offset from which messages are too recent to expire. */
  #quietFrom(home: string): { readonly queueOffset: QueueOffset; readonly isChosen: boolean } {
    const { state, time } = this.#context;
    const topicNumber = state.topicNumber(topicOfLiteHome(home) ?? '');
    const chosenMs = state.rows(liteExpiries).get({ topicNumber })?.expiryMs;
    const beforeMs = time.nowMs() - (chosenMs ?? LIMITS.unwantedMsMax);
    const queueOffset = firstStoredFrom(state, home, LITE_QUEUE_ID, beforeMs);
    return { queueOffset, isChosen: chosenMs !== undefined };
  }

  #movesOf(home: string, fromName: string, groups: readonly string[]): readonly Command[] {
    const { state } = this.#context;
    const { queueOffset, isChosen } = this.#quietFrom(home);
    const topicNumber = state.topicNumber(home);
    const why = reasonFields(this.#context, { cause: 'topicAge' });
    const moves: Command[] = [];
    let lookedAtCount = 0;
    const rows = state.rows(liteTopics).rows({ topicNumber }, { topicNumber, liteTopic: fromName });
    for (const { liteTopic, orderKey, subscriberCount } of rows) {
      if (lookedAtCount++ === LIMITS.lookedAtPerSweepMax) break;
      if (subscriberCount > 0 && !isChosen) continue;
      if (state.nextInOrder(home, LITE_QUEUE_ID, orderKey, queueOffset) !== null) continue;
      for (const group of groups) {
        // A wildcard group subscribes to every lite topic.
        if (!isChosen && state.group(group)?.isWildcard) continue;
        if (!this.#isWaiting(group, home, orderKey)) continue;
        moves.push({ kind: 'liteMove', topic: home, group, liteTopic, queueOffset, ...why });
      }
    }
    return moves;
  }

  /** The consumer group has unconsumed messages in the lite topic, and none in flight. */
  #isWaiting(group: string, home: string, orderKey: number): boolean {
    const { state, time } = this.#context;
    const { deliveries, order } = state.inFlightOf(group, home, LITE_QUEUE_ID);
    const inFlight = order.inFlight(orderKey);
    const nowMs = time.nowMs();
    const isHeld = inFlight.some((at) => (deliveries.at(at)?.invisibleUntilMs ?? 0) > nowMs);
    return !isHeld && (inFlight.length > 0 || order.waiting(orderKey) !== null);
  }
}
