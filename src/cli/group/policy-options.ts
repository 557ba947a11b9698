/** The options of `group create` and `group set`, and their parsers. */

import { type Command, Option } from 'commander';
import { type DelayFields, delaysProblem, listedDelays } from '../../protocol/group-policy.ts';
import { usageError } from '../invocation/cli-error.ts';
import { parseCount, parseDurationMs } from '../invocation/invocation.ts';

export interface PolicyOptions {
  readonly dryRun?: true;
  readonly attempts?: number;
  readonly backoff?: DelayFields;
  readonly deadLetterTopic?: string;
  readonly liteModel?: LiteModel;
  readonly onDeadLetter?: (typeof ON_DEAD_LETTER)[number];
}

export const ON_DEAD_LETTER = ['continue', 'hold'] as const;

export const LITE_MODELS = ['shared', 'exclusive', 'wildcard'] as const;
type LiteModel = (typeof LITE_MODELS)[number];

export function liteChoicesOf(model: string) {
  return { isExclusive: model === 'exclusive', isWildcard: model === 'wildcard' };
}

export const ATTEMPTS_MAX = 1_000;
/** RocketMQ's own delays. */
const DEFAULT_DELAYS: DelayFields = { firstDelayMs: 0, lastDelayMs: 0 };

export function withPolicy(command: Command): Command {
  return command
    .argument('<group>', 'consumer group')
    .option(
      '--attempts <n>',
      'deliveries of a message before it becomes a dead letter',
      parseCount('--attempts', 1, ATTEMPTS_MAX),
    )
    .option(
      '--backoff <delay>',
      'retry delay of push consumers: 10s, 5s..2h, 1s,1m,1h or default',
      parseDelays,
    )
    .option('--dead-letter-topic <topic>', 'where its dead letters go (default: %DLQ%<group>)')
    .addOption(
      new Option(
        '--on-dead-letter <action>',
        'whether later messages of its message group continue, or wait until it is replayed and consumed, or discarded',
      ).choices(ON_DEAD_LETTER),
    )
    .option('--dry-run', 'check and print the result, and change nothing')
    .addOption(
      new Option(
        '--lite-model <model>',
        'consumers of a lite topic: shared for any number, exclusive for the last one, wildcard for all without subscribing',
      ).choices(LITE_MODELS),
    );
}

/** `10s` each time; `5s..2h` doubles from the first to the last; `1s,1m,1h` lists them. */
export function parseDelays(text: string): DelayFields {
  const word = text.trim().toLowerCase();
  if (word === 'default' || word === 'rocketmq') return DEFAULT_DELAYS;
  if (word.includes(',') && !word.includes('..')) return parseDelayList(text);
  const [first = '', last = first, ...more] = word.split(/\s*\.\.\.?\s*/);
  if (more.length > 0) throw usageError(`--backoff '${text}' has too many parts`, BACKOFF_FORMS);
  const [firstDelayMs, lastDelayMs] = [parseDurationMs(first), parseDurationMs(last)];
  if (firstDelayMs <= lastDelayMs) return { firstDelayMs, lastDelayMs };
  throw usageError(
    `--backoff '${text}' ends with a shorter delay than it starts with`,
    BACKOFF_FORMS,
  );
}

function parseDelayList(text: string): DelayFields {
  const words = text.toLowerCase().split(',');
  // In many locales, `1,5s` means 1.5 s.
  if (words.some((word) => !/[a-z]/.test(word)))
    throw usageError(`--backoff '${text}' has a delay without a unit`, BACKOFF_FORMS);
  const delays = listedDelays(words.map((word) => parseDurationMs(word)));
  const problem = delaysProblem(delays);
  if (problem === null) return delays;
  throw usageError(`--backoff '${text}' is out of range`, problem);
}

const BACKOFF_FORMS =
  '10s for the same wait each time, 5s..2h to double it, a list such as 1s,1m,1h, or default';

const POLICY_HELP = `
Push consumers wait for the backoff; a simple consumer chooses how long a
message stays invisible. By default there are 17 attempts, with RocketMQ's
delays: 1s 5s 10s 30s, 1 to 10 minutes, 20m 30m 1h 2h. The last delay of a list
repeats.`;

export const CREATE_HELP = `${POLICY_HELP}

Examples:
  mq-raft group create billing
  mq-raft group create billing --attempts 5 --backoff 10s..10m`;

export const SET_HELP = `${POLICY_HELP}
Running consumers pick up a change within seconds.

Examples:
  mq-raft group set billing --attempts 5
  mq-raft group set billing --backoff 30s --dead-letter-topic failed
  mq-raft group set billing --backoff 15s,15s,3m,1h
  mq-raft group set billing --on-dead-letter hold
  mq-raft group set billing --backoff default`;
