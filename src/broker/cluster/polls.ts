/** Takes a poll to the broker groups that may have messages for it. */

import type { Clock } from '../../io/clock.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import { deliveriesIn, type LogEnd } from '../../protocol/requests/consume.ts';
import { isFixed } from '../../protocol/topic-layout.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerErrorCode,
  type CallContext,
  type LocalView,
  type ReceiveRequest,
  type TopicDescription,
} from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';
import { withNewerEnds } from '../common/log-ends.ts';
import { type HolderOptions, pollableGroups } from './holders.ts';
import type { PollRotation } from './poll-rotation.ts';

type Received = AnswerTo<ReceiveRequest>;

export interface PollOptions extends HolderOptions {
  readonly clock: Clock;
  readonly pollRotation: PollRotation;
  readonly local: Pick<LocalView<TopicDescription>, 'topic'>;
  readonly ask: (group: string, request: ReceiveRequest, context: CallContext) => Promise<Received>;
}

/** A poll skips a broker group that fails with one of these, and tries the next. */
const SKIPPED: readonly BrokerErrorCode[] = ['timeout', 'busy', 'quotaExceeded', 'topicNotFound'];

/**
 * A push consumer polls every node that its assignments name, and a classic one every broker name of the route. Other
 * consumers may poll one node at a time, and would wait there while their messages are in another broker group.
 */
export async function pollHolders(
  options: PollOptions,
  request: ReceiveRequest,
  context: CallContext,
): Promise<Received> {
  const { ask, clock, groupId, layout, local, pollRotation } = options;
  const { topic } = request;
  if (isForThisGroup(options, request)) return ask(groupId, request, context);
  let holders = await pollableGroups(options, topic, local.topic(topic));
  if (holders.length < 2 && layout(topic) === null)
    return ask(holders[0] ?? groupId, request, context);
  const start = pollRotation.next(request);
  const attemptId = request.attemptId || `${groupId}.${clock.wallMs()}.${start.pollNumber}`;
  const endMs = Math.min(clock.monotonicMs() + request.waitMs, context.deadlineAtMonotonicMs);
  let logEnds: readonly LogEnd[] = [];
  const withEnds = (found: Received) => (logEnds.length === 0 ? found : { ...found, logEnds });
  for (let isFirst = true; ; isFirst = false) {
    const ordered = holders.length === 0 ? [groupId] : start.order(holders);
    const eachMs = isFirst ? 0 : OTHER_GROUPS.pollMs;
    const waitMs = ordered.length === 1 ? OTHER_GROUPS.lonePollMs : eachMs;
    const roundAtMs = clock.monotonicMs();
    const failures: BrokerError[] = [];
    let isStopped = false;
    for (const brokerGroup of ordered) {
      const leftMs = Math.max(0, endMs - clock.monotonicMs());
      const poll = { ...request, attemptId, waitMs: Math.min(waitMs, leftMs) };
      const found = await (ordered.length === 1
        ? ask(brokerGroup, poll, context)
        : pollOne(options, brokerGroup, poll, context));
      start.onAnswer(brokerGroup, found instanceof BrokerError ? 0 : deliveriesIn(found).length);
      if (found instanceof BrokerError) {
        failures.push(found);
        continue;
      }
      if (found.logEnds !== undefined) logEnds = withNewerEnds(logEnds, found.logEnds);
      if (deliveriesIn(found).length > 0) return withEnds(found);
      isStopped ||= found.isStopped === true;
    }
    const [failure] = failures;
    if (failure !== undefined && failures.length === ordered.length) throw failure;
    // A broker group answers early when the deadline is near, or the caller has gone.
    const isCut = ordered.length === 1 && clock.monotonicMs() - roundAtMs < waitMs / 2;
    if (isCut || isStopped || clock.monotonicMs() >= endMs || context.signal.aborted)
      return withEnds({ kind: 'received', messages: [] });
    holders = await pollableGroups(options, topic, local.topic(topic));
  }
}

/**
 * Whether the poll asks only this node's broker group. A classic poll of a fixed topic cannot, because its route shows
 * all queues under one broker name.
 */
function isForThisGroup(
  options: PollOptions,
  { autoRenew, isClassic, isForOneGroup, topic }: ReceiveRequest,
): boolean {
  const layout = options.layout(topic);
  if (!autoRenew && isForOneGroup !== true && (isClassic !== true || isFixed(layout))) return false;
  const here = options.local.topic(topic);
  return here !== null && (isClassic === true || here.isUnused !== true);
}

/** @returns the error, if the poll should go on with the next broker group */
async function pollOne(
  { ask, clock }: PollOptions,
  brokerGroup: string,
  request: ReceiveRequest,
  { deadlineAtMonotonicMs, authorizedUsers, signal }: CallContext,
): Promise<Received | BrokerError> {
  const untilMs = clock.monotonicMs() + request.waitMs + OTHER_GROUPS.pollSlackMs;
  const context = {
    signal,
    authorizedUsers,
    deadlineAtMonotonicMs: Math.min(deadlineAtMonotonicMs, untilMs),
  };
  try {
    return await ask(brokerGroup, request, context);
  } catch (error) {
    // RocketMQ's tools pause a consumer group in one broker group at a time.
    const isSkipped =
      error instanceof BrokerError &&
      (SKIPPED.includes(error.code) || hasReason(error, 'groupPaused'));
    if (!isSkipped || signal.aborted) throw error;
    return error;
  }
}
