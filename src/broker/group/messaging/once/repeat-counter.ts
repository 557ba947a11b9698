/**
 * Writes the numbers of repeats and conflicts to the log, one proposal at a time. No answer waits for that, so a leader that
 * fails loses what it has counted since its last commit.
 */
import type { KeyRepeats } from '../../../../store/state/features/account/key-repeats.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';

/**
 * Invariant: at most one proposal is in flight. A count leaves `#unwritten` before it is proposed, so none is written
 * twice.
 */
export class RepeatCounter {
  readonly #context: GroupContext;
  /** By topic number, so that a later topic with the same name inherits nothing. */
  readonly #unwritten = new Map<number, KeyRepeats>();
  #isWriting = false;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  add(topic: string, kind: keyof KeyRepeats, count: number): void {
    if (count === 0) return;
    const topicNumber = this.#context.state.topicNumber(topic);
    const counts = this.#unwritten.get(topicNumber) ?? { repeats: 0, conflicts: 0 };
    counts[kind] += count;
    this.#unwritten.set(topicNumber, counts);
    if (!this.#isWriting) runInBackground(() => this.#write());
  }

  async #write(): Promise<void> {
    const { gate, proposer, state, time } = this.#context;
    this.#isWriting = true;
    try {
      // The loop also visits what is added during a proposal.
      for (const [topicNumber, counts] of this.#unwritten) {
        // The reserve of a full disk is for consumers. The counts then wait for the next repeat.
        gate.requireRoom();
        this.#unwritten.delete(topicNumber);
        const topic = state.tables.topics.byNumber(topicNumber)?.config.topic;
        if (topic === undefined) continue;
        const command = {
          kind: 'repeatsAdd',
          topic,
          ...counts,
          atMs: Math.floor(time.nowMs()),
        } as const;
        await proposer.proposeCommand(proposer.requireTerm(), command);
      }
    } finally {
      this.#isWriting = false;
    }
  }
}
