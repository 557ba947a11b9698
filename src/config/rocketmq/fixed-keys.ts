/** RocketMQ keys whose behaviour is fixed in mq-raft. Their value decides whether clients see a difference. */

export interface Assessment {
  readonly says: string;
  readonly isWarning: boolean;
}

const isTrue = (value: string): boolean => value.toLowerCase() === 'true';

function warnedIf(isWarning: boolean, says: string): Assessment {
  return { says, isWarning };
}

/** In a broker's file, a true value is converted to `access-mode` instead. */
const accessOf = (value: string): Assessment =>
  warnedIf(isTrue(value), 'callers need no credentials; see docs/access.md');

export const FIXED_WORDS: Readonly<Record<string, (value: string) => Assessment>> = {
  aclEnable: accessOf,
  authenticationEnabled: accessOf,
  authorizationEnabled: accessOf,
  autoCreateSubscriptionGroup: (value) =>
    warnedIf(!isTrue(value), 'a consumer group is created when it is first used'),
  rejectTransactionMessage: (value) => warnedIf(isTrue(value), 'transactions are accepted'),
  rejectPullConsumerEnable: (value) => warnedIf(isTrue(value), 'pull consumers are served'),
  priorityOrderAsc: (value) =>
    warnedIf(!isTrue(value), 'the highest priority number is delivered first'),
  traceTopicEnable: () =>
    warnedIf(false, 'message traces: see docs/protocol/remoting.md for what is supported'),
  msgTraceTopicName: (value) =>
    warnedIf(value !== 'RMQ_SYS_TRACE_TOPIC', 'the trace topic cannot be renamed'),
  traceOn: () => warnedIf(false, 'clients decide whether they send traces'),
};
