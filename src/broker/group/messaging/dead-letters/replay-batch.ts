/**
 * The replays of one request that share a commit. The redeliveries are one proposal, and so are the copies for one queue.
 * A refusal therefore never lets a later letter overtake an earlier one.
 */

import { assert } from '../../../../base/assert.ts';
import type { Term } from '../../../../base/units.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import type { RedeliverCommand } from '../../../../store/state/features/dead-letters/commands.ts';
import type { ReplayOutcome } from '../../../common/broker-api.ts';
import { APPENDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import { allEnded } from '../produce/proposed-sends.ts';
import type { OldMessage, PutBack } from '../put-back/put-back.ts';

type Discard = Extract<Command, { kind: 'letterEnd' }>;

const OUTCOMES = { ok: 'replayed', held: 'held', gone: 'originalGone' } as const;

/**
 * Invariant: each queued command or copy is proposed at most once, because `commit` takes it before its first await.
 */
export class ReplayBatch {
  /** The outcomes of committed redeliveries, by the offset of the dead letter. */
  readonly outcomes = new Map<number, ReplayOutcome>();
  readonly term: Term;
  readonly #context: GroupContext;
  readonly #putBack: PutBack;
  #redeliveries: RedeliverCommand[] = [];
  readonly #discards: Discard[] = [];
  #copies: OldMessage[] = [];
  #sizeBytes = 0;

  constructor(context: GroupContext, putBack: PutBack) {
    this.term = context.proposer.requireTerm();
    this.#context = context;
    this.#putBack = putBack;
  }

  redeliver(command: RedeliverCommand): void {
    this.#redeliveries.push(command);
  }

  discard(command: Discard): void {
    this.#discards.push(command);
  }

  /** @param copy for a topic that this broker group stores, and not for a lite topic */
  async copy(copy: OldMessage): Promise<void> {
    const sizeBytes = roughSizeOf(copy.message);
    if (this.#sizeBytes + sizeBytes > APPENDS.jointSizeBytesMax) await this.commit();
    await this.#putBack.prepare(copy);
    this.#copies.push(copy);
    this.#sizeBytes += sizeBytes;
  }

  async commit(): Promise<void> {
    const [redeliveries, copies] = [this.#redeliveries, this.#copies];
    [this.#redeliveries, this.#copies, this.#sizeBytes] = [[], [], 0];
    const discarding = this.#discard(this.#discards.splice(0));
    await allEnded([discarding, this.#redeliver(redeliveries), this.#putBack.storeAll(copies)]);
  }

  async #discard(commands: readonly Discard[]): Promise<void> {
    if (commands.length === 0) return;
    const { proposer, wake } = this.#context;
    await proposer.propose(this.term, commands.map(commandRecord));
    for (const { group, topic } of commands) wake(group, topic);
  }

  async #redeliver(commands: readonly RedeliverCommand[]): Promise<void> {
    if (commands.length === 0) return;
    const { proposer, wake } = this.#context;
    const results = await proposer.propose(this.term, commands.map(commandRecord));
    for (const [at, { group, letterOffset, topic }] of commands.entries()) {
      const result = results[at];
      assert(result?.kind === 'redelivered', 'a redelivery has its own result');
      this.outcomes.set(letterOffset, OUTCOMES[result.outcome]);
      if (result.outcome === 'ok') wake(group, topic);
    }
  }
}
