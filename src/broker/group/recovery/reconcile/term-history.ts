/** The extent of the terms of this log: recorded after a failover or while a member is away, and read from the log for the time since. */
import { assert } from '../../../../base/assert.ts';
import { LogIndex, type Term } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import { decodeEntryHeader } from '../../../../protocol/log/entry-codec.ts';
import { RECONCILE_LIMITS, type TermRun } from '../../../../protocol/requests/reconcile.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import { type CommitLog, EntriesGone } from '../../../../store/log/commit-log.ts';
import { recordedRuns, termRuns } from '../../../../store/state/features/reconcile/term-runs.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';

const RETRY_MS = 1_000;

type Sources = Pick<GroupContext, 'replica' | 'state'>;

/** @throws BrokerError busy */
export async function termRunsOf(sources: Sources): Promise<readonly TermRun[]> {
  const recorded = recordedRuns(sources.state.rows(termRuns));
  const later = await laterRuns(sources, recorded.at(-1));
  return [...recorded.filter(({ term }) => term !== later[0]?.term), ...later];
}

/**
 * Records the terms up to this incarnation, long before retention can have removed their entries.
 *
 * Invariant: the retry timer is armed only while this incarnation is not recorded, and `stop` cancels it.
 */
export class TermRecorder implements LeaderTask {
  readonly #context: GroupContext;
  #timer: Timer | null = null;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  start(): void {
    this.stop();
    const { clock, state } = this.#context;
    const incarnation = incarnationOf(state.appliedTerm);
    if (incarnation === 0) return;
    const last = recordedRuns(state.rows(termRuns)).at(-1);
    if (last !== undefined && incarnationOf(last.term) === incarnation) return;
    this.#timer = clock.setTimer(RETRY_MS, () => this.start());
    runInBackground(() => recordTerms(this.#context));
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}

/** Records the terms up to the leader's own, once in each term. */
export async function recordTerms(context: Sources & Pick<GroupContext, 'proposer'>) {
  const { proposer, state } = context;
  const [term, last] = [proposer.requireTerm(), recordedRuns(state.rows(termRuns)).at(-1)];
  if (last?.term === term) return;
  await proposer.proposeCommand(term, {
    kind: 'termRunsPut',
    runs: await laterRuns(context, last),
  });
}

/** The newest terms, back to the term of `known` at most, which may have continued since it was recorded. */
async function laterRuns(
  { replica: { log }, state }: Sources,
  known: TermRun | undefined,
): Promise<readonly TermRun[]> {
  const runs: TermRun[] = [];
  const lowest = Math.max(1, log.base.desc?.last.index ?? 0);
  try {
    for (let index = state.appliedIndex; index >= lowest;) {
      const last = await markAt(log, index);
      const { term, committedIndex } = last;
      const end = { term, committedIndex, lastIndex: index, lastCrc: last.headerCrc };
      if (term === known?.term) return [{ ...known, ...end }, ...runs];
      const first = await firstOfTerm(log, lowest, last);
      runs.unshift({ ...end, firstIndex: first.index, firstCrc: first.headerCrc });
      if (runs.length === RECONCILE_LIMITS.termsMax) break;
      index = LogIndex(first.index - 1);
    }
  } catch (error) {
    if (!(error instanceof EntriesGone)) throw error;
    throw new BrokerError('busy', 'Retention is removing old entries. Try again in a moment.');
  }
  return runs;
}

interface Mark {
  readonly index: LogIndex;
  readonly term: Term;
  readonly headerCrc: number;
  readonly committedIndex: LogIndex;
}

async function firstOfTerm(log: CommitLog, lowest: number, last: Mark): Promise<Mark> {
  let first = last;
  for (let low = lowest; low < first.index;) {
    const middle = await markAt(log, LogIndex(Math.floor((low + first.index) / 2)));
    if (middle.term === last.term) first = middle;
    else low = middle.index + 1;
  }
  return first;
}

/** @param index the index of an entry or of the base */
async function markAt(log: CommitLog, index: LogIndex): Promise<Mark> {
  const { desc, headerCrc } = log.base;
  if (desc?.last.index === index) return { ...desc.last, headerCrc, committedIndex: index };
  const [entry] = await log.readEntries(index, index, 1);
  const decoded = entry === undefined ? null : decodeEntryHeader(entry.bytes);
  assert(decoded?.kind === 'header', 'an entry that was read has a valid header');
  const { header } = decoded;
  const committedIndex = header.leaderCommit;
  return { index, term: header.desc.term, headerCrc: header.headerCrc, committedIndex };
}
