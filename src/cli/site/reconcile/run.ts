/** Lists the branches of a loss, asks the survivors what became of each message, and has them store those that they lack. */
import type { PhysicalOffset } from '../../../base/units.ts';
import {
  RECONCILE_LIMITS as LIMITS,
  type LostResendRequest,
  type ResendOutcome,
  type ResentMessage,
} from '../../../protocol/requests/reconcile.ts';
import { type ListOptions, listLoss } from '../../../store/offline/reconcile/list-loss.ts';
import type { LostBranch } from '../../../store/offline/reconcile/lost-branches.ts';
import type { LostItem, LostMessage } from '../../../store/offline/reconcile/lost-items.ts';

/** Items that wait for the answer about an earlier message, so that the list keeps its order. */
const WAITING_ITEMS_MAX = 4_096;

/** Two states are not resent: `imported`, which `mq-raft import` copies itself, and `consumed`, which no consumer group lacks. */
export type MessageState = ResendOutcome['outcome'] | 'imported' | 'consumed';

export interface AssessedMessage extends LostMessage {
  readonly state: MessageState;
  /** Why the message was refused. */
  readonly reason: string;
}

export type AssessedItem = Exclude<LostItem, LostMessage> | AssessedMessage;

export interface RunOptions extends Omit<ListOptions, 'onItem'> {
  readonly isResending: boolean;
  readonly allowsNewTopics: boolean;
  /** The list is incomplete, and the operator has not accepted that a recalled message may be delivered. */
  readonly mayLackRecalls: boolean;
  /** In a broker group that was declared lost, also the messages that every consumer group had finished are resent. */
  readonly withConsumed?: boolean;
  readonly ask: (request: LostResendRequest) => Promise<readonly ResendOutcome[]>;
  readonly onItem: (item: AssessedItem) => Promise<void>;
}

/** @returns where the earliest branch begins in the log */
export async function reconcileBranches(
  branches: readonly LostBranch[],
  options: RunOptions,
): Promise<PhysicalOffset | undefined> {
  let forkOffset: PhysicalOffset | undefined;
  for (const branch of branches) {
    const batch = new Batch(options);
    const at = await listLoss(branch, { ...options, onItem: (item) => batch.add(item) });
    await batch.flush();
    if (at !== null && at < (forkOffset ?? Infinity)) forkOffset = at;
  }
  return forkOffset;
}

class Batch {
  readonly #options: RunOptions;
  #items: LostItem[] = [];
  #asked: LostMessage[] = [];
  #sizeBytes = 0;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  async add(item: LostItem): Promise<void> {
    const sizeBytes = item.kind === 'message' ? item.record.length : 0;
    const isAsked = item.kind === 'message' && this.#stateOf(item) === null;
    const isFull =
      this.#items.length === WAITING_ITEMS_MAX ||
      this.#asked.length === LIMITS.messagesMax ||
      this.#sizeBytes + sizeBytes > LIMITS.sizeBytesMax;
    if (isFull || (isAsked && item.term !== (this.#asked[0] ?? item).term)) await this.flush();
    this.#items.push(item);
    this.#sizeBytes += sizeBytes;
    if (isAsked) this.#asked.push(item);
  }

  async flush(): Promise<void> {
    const { allowsNewTopics, ask, isResending, mayLackRecalls, onItem } = this.#options;
    const [items, asked] = [this.#items, this.#asked];
    [this.#items, this.#asked, this.#sizeBytes] = [[], [], 0];
    const [first] = asked;
    const outcomes =
      first === undefined
        ? []
        : await ask({
            kind: 'lostResend',
            lostTerm: first.term,
            forkOffset: first.forkOffset,
            messages: asked.map((item) => resentOf(item, mayLackRecalls)),
            isDryRun: !isResending,
            allowsNewTopics,
          });
    let next = 0;
    for (const item of items) {
      if (item.kind !== 'message') await onItem(item);
      else {
        const known = this.#stateOf(item);
        const { outcome, reason } = known ? { outcome: known, reason: '' } : outcomes[next++]!; // one for each
        await onItem({ ...item, state: outcome, reason });
      }
    }
  }

  /** null: the survivors are asked. */
  #stateOf({ found, isConsumed }: LostMessage): MessageState | null {
    if (found.role === 'imported') return 'imported';
    return isConsumed === true && this.#options.withConsumed !== true ? 'consumed' : null;
  }
}

function resentOf(item: LostMessage, mayLackRecalls: boolean): ResentMessage {
  const { coveredFrom, found, hasEquals, outcome, record } = item;
  const isRecallable = found.form === 'delayed' && found.role === 'sent' && outcome === null;
  return {
    record,
    coveredFrom,
    form: formOf(item),
    dueMs: found.dueMs,
    hasEquals,
    ...(hasEquals && item.isOnlyOfTry && { isOnlyOfTry: true }),
    isRecent: false,
    isUncommitted: false,
    mayBeRecalled: mayLackRecalls && isRecallable,
  };
}

function formOf({ found, outcome }: LostMessage): ResentMessage['form'] {
  if (outcome === 'rolled back' || outcome === 'recalled') return 'withdrawn';
  return outcome === 'committed' ? outcome : found.form;
}
