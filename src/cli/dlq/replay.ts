/**
 * `mq-raft dlq replay|discard`: settles dead letters oldest first, at a limited rate. The broker records what was replayed, so
 * an interrupted run can be repeated.
 */
import type { DeadLetter, ReplayOutcome } from '../../protocol/broker-api.ts';
import { usageError } from '../invocation/cli-error.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Pace } from '../invocation/pace.ts';
import { Progress } from '../invocation/progress.ts';
import { amongLetters, type LetterChoice, lettersOf, parseLetters } from './dead-letters.ts';
import { lettersText, type ReplaySummary, replayJson, replayText } from './dlq-output.ts';

export interface ReplayOptions {
  readonly all?: true;
  readonly again?: true;
  readonly copyTo?: string;
  readonly rate: number;
  readonly dryRun?: true;
  readonly isDiscard?: true;
}

/** The rate limit is spread over this many requests per second. */
const BATCHES_PER_SECOND = 5;
const BATCH_MAX = 64;

export async function replay(
  invocation: Invocation,
  consumerGroup: string,
  words: readonly string[],
  options: ReplayOptions,
): Promise<CliExit> {
  const choice = parseLetters(words);
  if (choice.isEmpty === (options.all !== true)) {
    throw usageError('Which dead letters?', 'give either numbers or ids, or --all');
  }
  const run = new ReplayRun(invocation, consumerGroup, options);
  const progress = run.showProgress();
  let isInterrupted = false;
  try {
    await run.run(choice);
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
    isInterrupted = true;
  } finally {
    progress.stop();
  }
  const summary = run.summary();
  invocation.print(invocation.output === 'json' ? replayJson(summary) : replayText(summary));
  if (isInterrupted) {
    invocation.note('interrupted: rerun the command to replay the rest');
    return CLI_EXIT.interrupted;
  }
  return summary.tally.originalGone + summary.tally.gone > 0 ? CLI_EXIT.failure : CLI_EXIT.ok;
}

class ReplayRun {
  readonly #invocation: Invocation;
  readonly #consumerGroup: string;
  readonly #options: ReplayOptions;
  readonly #runId: string;
  readonly #tally: Record<ReplayOutcome, number> = {
    replayed: 0,
    before: 0,
    held: 0,
    originalGone: 0,
    gone: 0,
  };
  readonly #pace: Pace;

  constructor(invocation: Invocation, consumerGroup: string, options: ReplayOptions) {
    this.#invocation = invocation;
    this.#consumerGroup = consumerGroup;
    this.#options = options;
    this.#runId = invocation.environment.newId();
    this.#pace = new Pace(invocation, options.rate);
  }

  showProgress(): Progress {
    const { stderr, clock } = this.#invocation.environment;
    return new Progress(stderr, clock, () => `${this.#tally.replayed} replayed ...`);
  }

  summary(): ReplaySummary {
    const { copyTo = null, dryRun = false, isDiscard = false } = this.#options;
    return { group: this.#consumerGroup, copyTo, isDiscard, isDryRun: dryRun, tally: this.#tally };
  }

  async run(choice: LetterChoice): Promise<void> {
    const missing = new Set(choice.names);
    await amongLetters(this.#invocation, choice, async (one) => {
      await this.#runIn(one, choice, missing);
      return CLI_EXIT.ok;
    });
    // A silent broker group may have the missing dead letters.
    if (this.#invocation.silentGroups.size === 0) this.#tally.gone += missing.size;
  }

  async #runIn(one: Invocation, choice: LetterChoice, missing: Set<string>): Promise<void> {
    const { rate, dryRun = false } = this.#options;
    const batchSize = Math.max(1, Math.min(BATCH_MAX, Math.floor(rate / BATCHES_PER_SECOND)));
    const chosen = choice.isEmpty ? undefined : choice;
    // A replay needs the leader, so it accepts no list from a node without a leader.
    const invocation = { ...one, reading: { signal: one.signal } };
    const pages = lettersOf(invocation, this.#consumerGroup, chosen?.ranges, chosen?.ids);
    for await (const page of pages) {
      for (const { letterOffset, messageId } of page) {
        missing.delete(String(letterOffset));
        missing.delete(messageId);
      }
      const letters = page.filter((letter) => this.#isDue(letter));
      if (dryRun) {
        this.#preview(one, letters);
        continue;
      }
      for (let at = 0; at < letters.length; at += batchSize) {
        await this.#replay(one, letters.slice(at, at + batchSize));
      }
    }
  }

  #isDue({ isHolding, replayedAtMs }: DeadLetter): boolean {
    if (replayedAtMs === null || this.#options.again === true) return true;
    if (isHolding && this.#options.copyTo === undefined) return true;
    this.#tally.before++;
    return false;
  }

  #preview(
    { environment, output, paint, print }: Invocation,
    letters: readonly DeadLetter[],
  ): void {
    this.#tally.replayed += letters.length;
    if (output === 'table' && letters.length > 0) {
      print(lettersText(letters, environment.stdout.columns, paint));
    }
  }

  async #replay(
    { brokerGroup, signal }: Invocation,
    letters: readonly DeadLetter[],
  ): Promise<void> {
    await this.#pace.take(letters.length);
    const { copyTo = null, again: isRepeated = false, isDiscard } = this.#options;
    const offsets = letters.map(({ letterOffset }) => letterOffset);
    const order = { group: this.#consumerGroup, offsets, copyTo, isRepeated, runId: this.#runId };
    const asked = { ...order, ...brokerGroup, ...(isDiscard && { isDiscard }) };
    const outcomes = await this.#invocation.client().replay(asked, { signal });
    for (const outcome of outcomes) this.#tally[outcome]++;
  }
}
