/**
 * Carries out a failover. The command keeps no state: whatever an interruption leaves is found by the next survey, and
 * either finished or begun again under a higher incarnation.
 */
import { delay } from '../../../io/pause.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../../protocol/broker-api.ts';
import type { FailOverFinishRequest } from '../../../protocol/requests/fail-over.ts';
import { successorOf } from '../../../raft/incarnation.ts';
import { incarnationAfter } from '../../../store/state/features/forks/seats.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import type { FinishPlan, ForcePlan } from './plan.ts';
import { nodeAt, type SurveyedNode } from './survey.ts';

const STEP_TIMEOUT_MS = 10_000;
const FINISH_PAUSE_MS = 250;

export type Finished = AnswerTo<FailOverFinishRequest>;

/**
 * Forces all survivors or none: without one of them, more could be lost than the operator has agreed to.
 * @param incarnationMax the highest of all broker groups, because queues carry their offsets from one group to another
 * @returns why the members were not forced; null on success
 */
export async function force(
  invocation: Invocation,
  { name: brokerGroup, survivors: nodes, loss }: ForcePlan,
  to: string,
  incarnationMax: number,
): Promise<BrokerError | null> {
  const { environment } = invocation;
  const incarnation = incarnationAfter(
    incarnationMax,
    nodes.map(({ seat }) => seat),
  );
  const step = { brokerGroup, to, incarnation };
  const fence = { kind: 'failOverFence', ...step, actor: environment.actor, loss } as const;
  const answers = await Promise.all(
    nodes.map((node) => ask(invocation, node, { ...fence, nodeId: node.nodeId })),
  );
  const survivors = [];
  for (const answer of answers) {
    if (answer instanceof BrokerError) return answer;
    survivors.push(answer.survivor);
  }
  const successorId = successorOf(survivors)?.nodeId;
  const successor = nodes.find(({ nodeId }) => nodeId === successorId);
  if (successor === undefined) return new BrokerError('internal', 'No fenced node can take over.');
  const request = { ...step, nodeId: successor.nodeId, id: environment.newId(), survivors, loss };
  const forced = await ask(invocation, successor, { kind: 'failOverForce', ...request });
  return forced instanceof BrokerError ? forced : null;
}

/** Waits for the new leader, and for the other broker groups that it must hear from. @returns the last error on a timeout */
export async function finish(
  invocation: Invocation,
  { survivors, loss }: ForcePlan | FinishPlan,
  to: string,
  untilMs: number,
): Promise<Finished | BrokerError> {
  const { actor, clock } = invocation.environment;
  for (let rotation = 0; ; rotation++) {
    const node = survivors[rotation % survivors.length]!; // a plan has survivors
    const answer = await ask(invocation, node, { kind: 'failOverFinish', to, actor, loss });
    if (!(answer instanceof BrokerError) || clock.monotonicMs() >= untilMs) return answer;
    if (answer.code !== 'busy' && answer.code !== 'timeout') return answer;
    await delay(clock, FINISH_PAUSE_MS, invocation.signal);
  }
}

/** A failure in one broker group must not hide what has happened in the others. */
async function ask<R extends BrokerRequest>(
  { client, signal }: Invocation,
  node: SurveyedNode,
  request: R,
): Promise<AnswerTo<R> | BrokerError> {
  const named = ({ code, message }: BrokerError) =>
    new BrokerError(code, `${node.nodeId}: ${message}`);
  try {
    const answer = await client().askNode(nodeAt(node), request, signal, STEP_TIMEOUT_MS);
    return answer instanceof BrokerError ? named(answer) : answer;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return named(error);
  }
}
