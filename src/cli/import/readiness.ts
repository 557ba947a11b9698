/** What will not work here as it does at RocketMQ, and what to do about it. */

import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import {
  ConsumerCensus,
  HEARTBEAT_TOPIC,
  type SourceClient,
} from '../../client/rocketmq/consumers.ts';
import { unknownFlags } from '../../client/rocketmq/known-forms.ts';
import { hiddenBy } from '../../client/rocketmq/pending-counts.ts';
import { PROXY_CLIENT_ID, producersAt } from '../../client/rocketmq/producers.ts';
import { nameOf } from '../../client/rocketmq/queue-messages.ts';
import { IMPORT_GROUP, REMEDY } from '../../client/rocketmq/refusals.ts';
import type {
  SourceCluster,
  SourceGroup,
  SourceQueue,
  SourceTopic,
} from '../../client/rocketmq/source-cluster.ts';
import { FIXED_WORDS } from '../../config/rocketmq/fixed-keys.ts';
import type { Clock } from '../../io/clock.ts';
import { CLUSTER_SETTINGS } from '../../protocol/cluster-settings.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { QUEUE_COUNT_MAX } from '../../protocol/new-topic.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import { type CarriedSetting, carriedSettings } from './carried-settings.ts';
import { type ImportPlan, MAY_READ, type SourceBroker } from './plan.ts';
import { isForeignRetry } from './retry-owners.ts';

/** The broker's limit (docs/limits.md). */
/** RocketMQ's ordinal of version 5.0.0. */
const VERSION_5 = 413;
const DAY_SECONDS = 86_400;

export interface Finding {
  /** Such as `topic orders`. */
  readonly subject: string;
  readonly problem: string;
  readonly todo: string;
  /** The import refuses to start. */
  readonly isBlocking?: true;
  /** The topic that the finding concerns. */
  readonly topic?: string;
}

type Remark = Omit<Finding, 'subject'>;

export const findingText = ({ subject, problem, todo }: Finding): string =>
  `${subject}: ${problem}; ${todo}`;

export function blockerError({ subject, problem, todo }: Finding): CliError {
  const what = `import: ${subject} at RocketMQ`;
  return new CliError({ exit: CLI_EXIT.refused, what, why: problem, todo });
}

/** Findings about topics and consumer groups. */
export function configFindings(
  brokers: readonly SourceBroker[],
  plan: ImportPlan,
): readonly Finding[] {
  const imported = new Set(plan.topics.flatMap(({ queues }) => queues.map(({ topic }) => topic)));
  const groups = new Set(plan.groups.map(({ group }) => group));
  const ofTopic = (topic: string) => (remark: Remark) => ({
    subject: `topic ${topic}`,
    topic,
    ...remark,
  });
  const ofBrokers = brokers.flatMap((broker) => [
    ...broker.topics
      .filter(({ topic }) => imported.has(topic))
      .flatMap((each) => topicRemarks(each).map(ofTopic(each.topic))),
    ...broker.groups
      .filter(({ group }) => groups.has(group))
      .flatMap((each) =>
        groupRemarks(each).map((remark) => ({ subject: `group ${each.group}`, ...remark })),
      ),
  ]);
  const tooWide = plan.topics
    .filter(({ queueCount }) => queueCount > QUEUE_COUNT_MAX)
    .map(({ topic, queueCount }) =>
      ofTopic(topic)({
        problem: `it has ${queueCount} queues, and a topic here has at most ${QUEUE_COUNT_MAX}`,
        todo: `lower its write queues there, or add --without-topic ${topic}`,
        isBlocking: true,
      }),
    );
  return distinct([...doubtFindings(plan), ...ofBrokers, ...tooWide]);
}

/** These name no `topic`, so they stop an import that has begun the topic too. */
export function doubtFindings({ doubts }: ImportPlan): readonly Finding[] {
  return [...doubts].map(([topic, problem]) => ({
    subject: `topic ${topic}`,
    problem,
    todo: leaveOut(topic),
    isBlocking: true,
  }));
}

const leaveOut = (topic: string): string =>
  `add --without-topic ${topic}, and let its consumers finish there`;

/** @param retriesOf the group whose retries the queue holds @throws CliError if a copy would be a guess */
export function requireUnderstood(
  queue: SourceQueue,
  retriesOf: string | null,
  message: StoredMessage,
): void {
  const flags = unknownFlags(message);
  const isForeign = retriesOf !== null && isForeignRetry(message, retriesOf);
  if (flags.length === 0 && !isForeign) return;
  const problem = isForeign
    ? `is not a retry of ${retriesOf}, but of a consumer group whose retry topic has the same name`
    : `has the flag ${flags.join(', ')}, which the import does not know`;
  throw blockerError({
    subject: `topic ${queue.topic}`,
    problem: `the message at ${message.queueOffset} of ${nameOf(queue)} ${problem}`,
    todo: leaveOut(queue.topic),
  });
}

function topicRemarks(config: SourceTopic): readonly Remark[] {
  const { topic, readQueueCount, writeQueueCount } = config;
  return [
    (config.permission & MAY_READ) === 0 && {
      problem: 'it may not be read',
      todo: REMEDY.topic(topic),
      isBlocking: true as const,
    },
    config.isStatic && {
      problem: 'it is a static topic, whose queues cannot be imported',
      todo: `add --without-topic ${topic}, let its consumers finish there, and create it here: mq-raft topic create ${topic} --fixed --queues N`,
      isBlocking: true as const,
    },
    config.isCompacted && {
      problem:
        'it is compacted, and mq-raft keeps every message until retention removes it, the last one of a key too',
      todo: `keep its table elsewhere, or give it a long retention: mq-raft topic set ${topic} --min-retention TIME`,
    },
    Number(config.attributes.get('reserve.time')) > 0 && {
      problem: 'its reserve.time is not carried over',
      todo: `run mq-raft topic set ${topic} --min-retention TIME`,
    },
    config.messageType === 'LITE' && {
      problem:
        'its messages are imported without their lite topics, and without the offsets in those',
      todo: `let its consumers finish there, and add --without-topic ${topic}`,
    },
    config.messageType === 'PRIORITY' && {
      problem: 'its imported messages are delivered without regard to their priority',
      todo: 'let its consumers catch up before they move',
    },
    readQueueCount > writeQueueCount && {
      problem: `it has ${readQueueCount} read and ${writeQueueCount} write queues; only the write queues exist here, and take the messages of the others`,
      todo: 'change consumers that are assigned queues by number',
    },
    writeQueueCount > readQueueCount && {
      problem: `it has ${writeQueueCount} write and ${readQueueCount} read queues, and the import stops at the first message that it cannot read`,
      todo: REMEDY.queues(topic),
    },
  ].filter((each) => each !== false);
}

function groupRemarks({ group, hasOddDelays, hasForbiddenTopics }: SourceGroup): readonly Remark[] {
  return [
    hasOddDelays && {
      problem: "its retry policy cannot be carried over, so it gets RocketMQ's default ones",
      todo: `run mq-raft group set ${group} --backoff FIRST,SECOND,...`,
    },
    hasForbiddenTopics && {
      problem: 'it is barred from some topics, which is not carried over',
      todo: `deny them by a rule of its user, or pause it: mq-raft group pause ${group}`,
    },
  ].filter((each) => each !== undefined);
}

/** The settings of the brokers that an import carries over, and findings about the others. */
export async function surveySettings(
  source: SourceCluster,
  brokers: readonly SourceBroker[],
): Promise<{ readonly findings: readonly Finding[]; readonly carried: readonly CarriedSetting[] }> {
  const known: ReadonlyMap<string, string>[] = [];
  const lists = brokers.map(async ({ broker, groups }) => {
    const subject = `broker ${broker}`;
    const settings = await orUnknown(subject, 'its settings', () => source.settings(broker));
    if ('subject' in settings) return [settings];
    known.push(settings);
    const own = groups.find(({ group }) => group === IMPORT_GROUP);
    const remarks = [...brokerBlockers(settings, own), ...settingRemarks(settings)];
    return remarks.map((remark) => ({ subject, ...remark }));
  });
  const findings: Finding[] = (await Promise.all(lists)).flat();
  const carried = carriedSettings(known);
  const hasLevels = known.some((each) => each.has('messageDelayLevel'));
  if (hasLevels && !carried.some(({ key }) => key === 'delay-levels')) {
    findings.push({
      subject: 'brokers',
      problem:
        'messageDelayLevel differs among them or is not valid here, so it is not carried over',
      todo: 'run mq-raft cluster settings set delay-levels LIST',
    });
  }
  return { findings, carried };
}

function brokerBlockers(
  settings: ReadonlyMap<string, string>,
  own: SourceGroup | undefined,
): readonly Remark[] {
  const createsNone = settings.get('autoCreateSubscriptionGroup') === 'false';
  return [
    (own?.isPaused ?? createsNone) && {
      problem: `the import reads as consumer group ${IMPORT_GROUP}, which ${own === undefined ? 'it does not create (autoCreateSubscriptionGroup=false)' : 'is paused'}`,
      todo: REMEDY.group,
    },
    (Number(settings.get('brokerPermission') ?? MAY_READ) & MAY_READ) === 0 && {
      problem: 'it may not be read',
      todo: REMEDY.broker,
    },
  ]
    .filter((each) => each !== false)
    .map((each) => ({ ...each, isBlocking: true }));
}

function settingRemarks(settings: ReadonlyMap<string, string>): readonly Remark[] {
  const isOn = (key: string): boolean => settings.get(key) === 'true';
  const larger = (
    [
      ['fileReservedTime', 'retention-hours', 1],
      ['timerMaxDelaySec', 'delay-days-max', DAY_SECONDS],
    ] as const
  ).flatMap(([key, setting, unit]) => {
    const value = Math.ceil(Number(settings.get(key)) / unit);
    const { standard, max } = CLUSTER_SETTINGS[setting];
    if (!(value > standard)) return [];
    const beyond = value > max ? ', and change the applications that need more' : '';
    return {
      problem: `${key} is ${settings.get(key)}, and ${setting} is ${standard} here by default`,
      todo: `if that is needed, run mq-raft cluster settings set ${setting} ${Math.min(value, max)}${beyond}`,
    };
  });
  const assessed = ['rejectTransactionMessage', 'rejectPullConsumerEnable']
    .map((key) => ({ key, value: settings.get(key) }))
    .flatMap(({ key, value }) => {
      const verdict = value === undefined ? undefined : FIXED_WORDS[key]?.(value);
      if (verdict?.isWarning !== true) return [];
      return { problem: `${key} is ${value}`, todo: `note that here ${verdict.says}` };
    });
  const sizeBytesMax = CLUSTER_SETTINGS['body-size-bytes-max'].max;
  const others = [
    Number(settings.get('maxMessageSize')) > sizeBytesMax && {
      problem: `maxMessageSize is ${settings.get('maxMessageSize')}, and a body here has at most ${sizeBytesMax} bytes`,
      todo: 'change the applications that need more',
    },
    isOn('enableLmq') && {
      problem: 'light message queues (LMQ) are not imported, and sends to them are refused here',
      todo: 'let their consumers finish there, and change the applications to lite topics. MQTT cannot move',
    },
    (isOn('aclEnable') || isOn('authenticationEnabled')) && {
      problem: 'it has access control, and its users are not imported with the messages',
      todo: 'run mq-raft import --users, or mq-raft config import plain_acl.yml',
    },
  ].filter((each) => each !== false);
  const hidden = hiddenBy(settings).map((what) => ({
    problem: `the import cannot count its ${what}, so it will not say that nothing is left`,
    todo: 'after the last client has moved, wait for the longest timer, transaction and invisible time',
  }));
  return [...larger, ...assessed, ...others, ...hidden];
}

/** Findings about the clients that are connected now. */
export async function clientFindings(
  source: SourceCluster,
  clock: Clock,
  brokers: readonly SourceBroker[],
  plan: ImportPlan,
): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  const add = (
    role: string,
    found: ReadonlyMap<string, readonly SourceClient[]> | Finding,
    remarksOf: (client: SourceClient) => readonly Remark[],
  ): void => {
    if ('subject' in found) findings.push(found);
    else {
      for (const [group, clients] of found)
        findings.push(
          ...clients.flatMap(remarksOf).map((each) => ({ subject: `${role} ${group}`, ...each })),
        );
    }
  };
  const census = () => new ConsumerCensus(source, clock).take(brokers, plan.groups);
  add('consumers of', await orUnknown('consumers', 'they', census), consumerRemarks);
  for (const { broker } of brokers) {
    const subject = `producers at ${broker}`;
    const found = await orUnknown(subject, 'they', () => producersAt(source, broker));
    add(
      'producers of',
      found ?? unknown(subject, 'they', 'it is too old to list them'),
      producerRemarks,
    );
  }
  if (brokers.some(({ topics }) => topics.some(({ topic }) => HEARTBEAT_TOPIC.test(topic))))
    findings.push(unknown('producers behind the proxy', 'they', 'a proxy does not show them'));
  return distinct(findings);
}

/** What docs/protocol/remoting.md says about each client at a failover. */
function producerRemarks({ clientId, language, version }: SourceClient): readonly Remark[] {
  if (clientId === PROXY_CLIENT_ID) return [];
  if (language === 'JAVA') {
    const problem =
      'with the Java client 4, sends in flight at a leader election can time out without a retry';
    return version >= VERSION_5
      ? []
      : [{ problem, todo: 'upgrade it to version 5, or repeat failed sends' }];
  }
  if (language === 'GO') {
    const problem = 'with the Go client, some sends fail at a leader election';
    return [{ problem, todo: 'set producer.WithRetry(16)' }];
  }
  if (language === 'CPP') {
    const problem =
      'with the C++ client, and those built on it, some sends fail at a leader election';
    return [{ problem, todo: 'repeat failed sends; a repeated send can be stored twice' }];
  }
  return [untried(language)];
}

function consumerRemarks({ language, isGrpc, isBroadcasting }: SourceClient): readonly Remark[] {
  const tried = isGrpc ? ['JAVA', 'GO', 'PYTHON', 'RUST', 'NODE_JS'] : ['JAVA', 'GO', 'CPP'];
  return [
    isBroadcasting && {
      problem: "they broadcast, and keep RocketMQ's offsets in local files",
      todo: 'start them here without those files',
    },
    language !== '' && !tried.includes(language) && untried(language),
  ].filter((each) => each !== false);
}

const untried = (language: string): Remark => ({
  problem: `their client (${language}) has not been tried with mq-raft`,
  todo: 'try it against mq-raft dev first',
});

const unknown = (subject: string, what: string, why: string): Finding => ({
  subject,
  problem: `${what} are unknown (${why})`,
  todo: 'compare them yourself with docs/migration.md',
});

async function orUnknown<T>(
  subject: string,
  what: string,
  read: () => Promise<T>,
): Promise<T | Finding> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    return unknown(subject, what, error.message);
  }
}

/** Brokers, and the members of a group, are mostly alike. */
const distinct = (findings: readonly Finding[]): readonly Finding[] => [
  ...new Map(findings.map((each) => [findingText(each), each])).values(),
];
