/** RocketMQ keys whose behaviour is fixed in mq-raft. Their value decides whether clients see a difference. */

export interface Assessment {
  readonly says: string;
  readonly isWarning: boolean;
}

const MESSAGE_SIZE_BYTES_MAX = 4 * 1024 * 1024;
const DELAY_LEVELS = '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h';

const isTrue = (value: string): boolean => value.toLowerCase() === 'true';

function warnedIf(isWarning: boolean, says: string): Assessment {
  return { says, isWarning };
}

/** In a broker's file, a true value is converted to `access-mode` instead. */
const accessOf = (value: string): Assessment =>
  warnedIf(isTrue(value), 'callers need no credentials; see docs/access.md');

export const FIXED_WORDS: Readonly<Record<string, (value: string) => Assessment>> = {
  maxMessageSize: (value) =>
    warnedIf(
      Number(value) > MESSAGE_SIZE_BYTES_MAX,
      'a body has at most 4 MiB - 64 KiB; `body-size-bytes-max` allows up to 6 MiB',
    ),
  messageDelayLevel: (value) =>
    value.split(/\s+/).join(' ') === DELAY_LEVELS
      ? warnedIf(false, 'the levels are the same')
      : warnedIf(
          true,
          `the levels are ${DELAY_LEVELS}: producers that rely on other levels must set the delay directly (setDelayTimeMs)`,
        ),
  aclEnable: accessOf,
  authenticationEnabled: accessOf,
  authorizationEnabled: accessOf,
  autoCreateSubscriptionGroup: (value) =>
    warnedIf(!isTrue(value), 'a consumer group is created when it is first used'),
  rejectTransactionMessage: (value) => warnedIf(isTrue(value), 'transactions are accepted'),
  rejectPullConsumerEnable: (value) => warnedIf(isTrue(value), 'consumers that pull are served'),
  priorityOrderAsc: (value) =>
    warnedIf(!isTrue(value), 'of several priorities the highest number comes first'),
  traceTopicEnable: () =>
    warnedIf(false, 'traces of messages: see docs/protocol/remoting.md for what is served'),
  msgTraceTopicName: (value) =>
    warnedIf(value !== 'RMQ_SYS_TRACE_TOPIC', 'the topic of traces cannot be renamed'),
  traceOn: () => warnedIf(false, 'clients decide whether they send traces'),
};
