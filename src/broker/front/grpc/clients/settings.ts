/**
 * The settings returned to a client: its own, with the server's part filled in. Clients are strict: a producer without
 * exponential backoff crashes the Node process, a consumer without a batch size requests nothing, and two languages understand
 * only one kind of backoff each.
 */

import { delayListOf } from '../../../../protocol/group-policy.ts';
import { CLIENT_TYPE, LANGUAGE } from '../../../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../../../protocol/grpc-v2/time.ts';
import type {
  BackoffPolicy,
  Publishing,
  Settings,
  Subscription,
  WireTime,
} from '../../../../protocol/grpc-v2/types.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { MESSAGE_LIMITS } from '../../../common/limits/messages.ts';
import { DEFAULT_MAX_ATTEMPTS, LITE_LIMITS } from '../../../common/limits/metadata.ts';
import type { ConsumerGroupView } from '../../../common/views.ts';
import { LONG_POLL_MS_MAX, PRODUCER_ATTEMPTS } from '../limits.ts';

/** What the settings of a consumer depend on. */
export type GroupTraits = Pick<ConsumerGroupView, 'maxAttempts' | 'fifo' | 'retry'>;

export const DEFAULT_GROUP_TRAITS: GroupTraits = {
  maxAttempts: DEFAULT_MAX_ATTEMPTS,
  fifo: false,
  retry: null,
};

const PRODUCER_BACKOFF = { initialMs: 10, maxMs: 1_000 };
const MULTIPLIER = 2;
const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;

/** RocketMQ's delays between deliveries; the last one repeats. */
const CONSUMER_DELAYS_MS = [
  ...[1, 5, 10, 30].map((seconds) => seconds * SECOND_MS),
  ...[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2].map((hours) => hours * HOUR_MS),
];
/** The Node client accepts no list, so its backoff doubles from the first delay to the last. */
const NODE_CONSUMER_BACKOFF = { firstMs: SECOND_MS, lastMs: 2 * HOUR_MS };

/** @returns null when the settings belong to neither a producer nor a consumer */
export function answerSettings(
  settings: Settings,
  group: GroupTraits,
  maxBodySize: number = MESSAGE_LIMITS.bodySizeBytesMax,
): Settings | null {
  const base = { ...settings, metric: { on: false } };
  if (settings.publishing !== null) {
    const publishing = filled(settings.publishing, maxBodySize);
    return { ...base, backoffPolicy: producerBackoff(), publishing };
  }
  if (settings.subscription === null) return null;
  return {
    ...base,
    backoffPolicy: consumerBackoff(languageOf(settings), group),
    subscription: filledSubscription(settings, settings.subscription, group),
  };
}

/** Takes the language from the settings, because the Node client sends HTTP as its language in the headers. */
export function languageOf(settings: Settings): number {
  return settings.userAgent?.language ?? 0;
}

/** Client-side type checks give a misleading error; the broker's own refusal says what to change. */
function filled(publishing: Publishing, maxBodySize: number): Publishing {
  return { ...publishing, maxBodySize, validateMessageType: false };
}

function filledSubscription(
  settings: Settings,
  subscription: Subscription,
  group: GroupTraits,
): Subscription {
  return {
    ...subscription,
    fifo: group.fifo,
    receiveBatchSize: CONSUME_LIMITS.usualBatchSize,
    longPollingTimeout: msToWireTime(LONG_POLL_MS_MAX),
    ...(isLiteClient(settings) === true && {
      // Each lite topic is ordered for every consumer group. With this set, clients retry failures locally and send `suspend`
      // only when the application asks for it.
      fifo: true,
      liteSubscriptionQuota: LITE_LIMITS.subscriptionsPerClientMax,
      maxLiteTopicSize: LITE_LIMITS.nameSizeBytesMax,
    }),
  };
}

function producerBackoff(): BackoffPolicy {
  return {
    maxAttempts: PRODUCER_ATTEMPTS,
    exponentialBackoff: {
      initial: msToWireTime(PRODUCER_BACKOFF.initialMs),
      max: msToWireTime(PRODUCER_BACKOFF.maxMs),
      multiplier: MULTIPLIER,
    },
  };
}

function consumerBackoff(language: number, { maxAttempts, retry }: GroupTraits): BackoffPolicy {
  if (language !== LANGUAGE.nodeJs) {
    // All other clients understand a list, and Python understands nothing else.
    const delaysMs = retry === null ? CONSUMER_DELAYS_MS : delayListOf(retry);
    return { maxAttempts, customizedBackoff: { next: delaysMs.map(msToWireTime) } };
  }
  const { firstMs, lastMs } = retry ?? NODE_CONSUMER_BACKOFF;
  const [initial, max] = [msAsSeconds(firstMs), msAsSeconds(lastMs)];
  return { maxAttempts, exponentialBackoff: { initial, max, multiplier: MULTIPLIER } };
}

/** The Node client reads the seconds of its backoff as milliseconds. */
function msAsSeconds(ms: number): WireTime {
  return { seconds: ms, nanos: 0 };
}

/** null: the client has not sent its settings to this node. */
export function isLiteClient(settings: Settings | null): boolean | null {
  return settings === null ? null : isLiteType(settings.clientType);
}

export function isLiteType(clientType: number): boolean {
  return (
    clientType === CLIENT_TYPE.litePushConsumer || clientType === CLIENT_TYPE.liteSimpleConsumer
  );
}
