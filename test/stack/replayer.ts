/**
 * An operator who gives dead letters to their group again. A run that gets no answer asks again, at any node; a new run
 * begins with what the list says.
 *
 * The law: each letter is replayed once. So a message comes for the first time once, and once more for each of its deaths.
 */

import { QueueOffset } from '../../src/base/units.ts';
import type {
  BrokerRequest,
  BrokerResponse,
  DeadLetter,
  DeliveredMessage,
} from '../../src/broker/common/broker-api.ts';
import type { Prng } from '../prng.ts';
import type { StackWorld } from './stack-world.ts';

const PAUSE_MS_MAX = 400;
/** Long enough for a consumer to be done with what it got meanwhile. */
const RETRY_PAUSE_MS_MAX = 1_500;
const PER_REPLAY_MAX = 8;
/** Of 10 letters that were replayed before, so many are asked for again. */
const REPEATED_PER_10 = 2;

export interface ReplayerOptions {
  readonly world: StackWorld;
  readonly group: string;
  readonly random: Prng;
  /** null: no answer, or a refusal that passes. */
  readonly ask: (request: BrokerRequest) => Promise<BrokerResponse | null>;
  readonly isOver: () => boolean;
}

export class Replayer {
  readonly #options: ReplayerOptions;
  /** By message: its first attempts, as consumers have seen them. */
  readonly #handles = new Map<string, Set<string>>();
  replayedCount = 0;

  constructor(options: ReplayerOptions) {
    this.#options = options;
  }

  delivered({ messageId, handle, attempt }: DeliveredMessage): void {
    if (attempt > 1) return;
    const handles = this.#handles.get(messageId) ?? new Set();
    this.#handles.set(messageId, handles.add(handle));
  }

  /** @param letterIds the messages of all dead letters in the log */
  check(letterIds: readonly string[]): void {
    const { observer } = this.#options.world;
    const deaths = new Map<string, number>();
    for (const id of letterIds) deaths.set(id, (deaths.get(id) ?? 0) + 1);
    for (const [messageId, { size }] of this.#handles) {
      observer.checkCount++;
      const count = deaths.get(messageId) ?? 0;
      if (size <= count + 1) continue;
      const sentence = `${messageId} died ${count} times, and came ${size} times as if for the first time`;
      observer.violation('A10', sentence);
    }
  }

  async run(): Promise<void> {
    const { world, random, group, isOver } = this.#options;
    await this.#untilAnswered({ kind: 'groupPut', group, maxAttempts: 1 });
    for (let run = 1; !isOver(); run++) {
      await world.sleep(random.below(PAUSE_MS_MAX));
      const due = (await this.#letters()).filter(({ replayedAtMs }) => {
        return replayedAtMs === null || random.chance(REPEATED_PER_10, 10);
      });
      for (let at = 0; at < due.length; at += PER_REPLAY_MAX) {
        const offsets = due.slice(at, at + PER_REPLAY_MAX).map(({ letterOffset }) => letterOffset);
        const order = { group, offsets, copyTo: null, isRepeated: false, runId: `run-${run}` };
        const answer = await this.#untilAnswered({ kind: 'deadLetterReplay', ...order });
        if (answer?.kind !== 'deadLettersReplayed') return;
        this.replayedCount += answer.outcomes.filter((outcome) => outcome === 'replayed').length;
      }
    }
  }

  async #letters(): Promise<readonly DeadLetter[]> {
    const { group } = this.#options;
    const letters: DeadLetter[] = [];
    let [from, end] = [QueueOffset(0), QueueOffset(1)];
    while (from < end) {
      const page = await this.#untilAnswered({ kind: 'deadLetterList', group, from, countMax: 50 });
      if (page?.kind !== 'deadLetters') break;
      letters.push(...page.letters);
      [from, end] = [page.next, page.end];
    }
    return letters;
  }

  async #untilAnswered(request: BrokerRequest): Promise<BrokerResponse | null> {
    const { world, random, ask, isOver } = this.#options;
    for (;;) {
      const answer = await ask(request);
      if (answer !== null || isOver()) return answer;
      await world.sleep(random.below(RETRY_PAUSE_MS_MAX));
    }
  }
}
