/**
 * One call to one broker group: tries its nodes in rounds, the leader first, until one answers or the deadline passes.
 * Routes are refreshed after each round. The call must be safe to repeat, because an unanswered attempt may have taken
 * effect.
 */

import type { Clock } from '../io/clock.ts';
import { delay } from '../io/pause.ts';
import { joined, type Worded, worded } from '../protocol/failures/reasons.ts';
import { RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN } from './limits.ts';
import {
  type KnownGroup,
  type KnownNode,
  type NodeDirectory,
  NoNodesKnown,
} from './node-directory.ts';

/** `trouble`: a failure that a retry may fix. */
export type AttemptOutcome<Answer, RoundError> =
  | { readonly kind: 'answer'; readonly answer: Answer }
  | { readonly kind: 'trouble'; readonly problem: RoundError };

export interface RoundsOptions<Answer, RoundError> {
  readonly directory: Pick<NodeDirectory, 'forget'>;
  readonly clock: Clock;
  /** Timeout of all rounds together. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** @throws NoNodesKnown, which is retried; any other error ends the call */
  readonly findGroup: () => Promise<KnownGroup>;
  /** Rejects if a retry cannot help. */
  readonly attempt: (node: KnownNode, how: Attempt) => Promise<AttemptOutcome<Answer, RoundError>>;
  /** Returns a wait after which the same node is asked again with a new deadline, or null to continue as usual. */
  readonly waitOut?: (problem: RoundError) => Promise<void> | null;
}

export interface Attempt {
  /** Time left until the deadline of the whole call. */
  readonly leftMs: number;
  /** An earlier attempt of this call may have had its effect. */
  readonly isRetry: boolean;
}

/** A failed attempt, kept for the final error message. */
export interface FailedAttempt<RoundError> {
  readonly node: string;
  readonly problem: RoundError;
}

export type RoundsOutcome<Answer, RoundError> =
  | { readonly kind: 'answer'; readonly answer: Answer }
  /** `attempts` is in the order in which they were made. */
  | { readonly kind: 'unanswered'; readonly attempts: readonly FailedAttempt<RoundError>[] };

/** @throws NoNodesKnown if no node was ever found; the call then had no effect */
export async function inRounds<Answer, RoundError>(
  options: RoundsOptions<Answer, RoundError>,
): Promise<RoundsOutcome<Answer, RoundError>> {
  const { directory, clock, timeoutMs, signal } = options;
  let deadlineAtMs = clock.monotonicMs() + timeoutMs;
  const attempts: FailedAttempt<RoundError>[] = [];
  let pauseMs = RETRY_DELAY_MS_MIN;
  // The loop ends at the deadline; each round takes at least its pause.
  for (;;) {
    const group = await groupOrNone(options.findGroup);
    for (const node of group instanceof NoNodesKnown ? [] : leaderFirst(group)) {
      const leftMs = deadlineAtMs - clock.monotonicMs();
      if (leftMs <= 0) break;
      const { outcome, renewedAtMs } = await attemptWithWaits(options, node, {
        leftMs,
        isRetry: attempts.length > 0,
      });
      deadlineAtMs = Math.max(deadlineAtMs, renewedAtMs + timeoutMs);
      if (outcome.kind === 'answer') return outcome;
      signal.throwIfAborted();
      attempts.push({ node: nameOf(node), problem: outcome.problem });
    }
    directory.forget();
    const leftMs = deadlineAtMs - clock.monotonicMs();
    if (leftMs <= 0) {
      if (attempts.length === 0 && group instanceof NoNodesKnown) throw group;
      return { kind: 'unanswered', attempts };
    }
    await delay(clock, Math.min(pauseMs, leftMs), signal);
    pauseMs = Math.min(pauseMs * 2, RETRY_DELAY_MS_MAX);
  }
}

async function attemptWithWaits<Answer, RoundError>(
  { attempt, clock, timeoutMs, waitOut }: RoundsOptions<Answer, RoundError>,
  node: KnownNode,
  how: Attempt,
) {
  let outcome = await attempt(node, how);
  let renewedAtMs = -Infinity;
  while (outcome.kind === 'trouble') {
    const wait = waitOut?.(outcome.problem) ?? null;
    if (wait === null) break;
    await wait;
    renewedAtMs = clock.monotonicMs();
    outcome = await attempt(node, { leftMs: timeoutMs, isRetry: true });
  }
  return { outcome, renewedAtMs };
}

/** The last failure of each node: `n1 (h:1): REASON; n2 (h:2): REASON`. */
export function attemptsPhrase(attempts: readonly FailedAttempt<Worded>[]): Worded {
  const last = new Map<string, Worded>();
  for (const { node, problem } of attempts) {
    // The last attempt may have had only milliseconds; an earlier one knows the cause.
    const isCutShort = last.has(node) && problem.message.includes('Deadline exceeded');
    if (!isCutShort) last.set(node, problem);
  }
  return joined(
    'clauses',
    [...last].map(([label, detail]) => worded('labelled', { label, detail })),
  );
}

async function groupOrNone(find: () => Promise<KnownGroup>): Promise<KnownGroup | NoNodesKnown> {
  try {
    return await find();
  } catch (error) {
    if (!(error instanceof NoNodesKnown)) throw error;
    return error;
  }
}

/** Asking the leader first saves forwarding. */
function leaderFirst({ master, nodes }: KnownGroup): readonly KnownNode[] {
  const isMaster = ({ nodeId }: KnownNode): boolean => nodeId !== null && nodeId === master;
  return [...nodes.filter(isMaster), ...nodes.filter((node) => !isMaster(node))];
}

function nameOf({ nodeId, raft }: KnownNode): string {
  return nodeId === null ? raft : `${nodeId} (${raft})`;
}
