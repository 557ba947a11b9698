/** Counts the messages that a RocketMQ broker has accepted and not yet put into a queue. */
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import {
  decodeMessageRecords,
  type StoredMessage,
  tagOf,
} from '../../protocol/message/message-record.ts';
import { REQUEST_CODE } from '../../protocol/remoting/codes.ts';
import { mapIn, mapsIn, numberIn, numbersIn, textIn } from './java-json.ts';
import {
  jsonOf,
  type SourceCluster,
  type SourceQueue,
  type SourceTopic,
  TOOLS_PULL,
} from './source-cluster.ts';

/** Request codes that only RocketMQ's tools use. */
const ASK = { delayOffsets: 45, timerMetrics: 61 } as const;
const TOPIC = {
  delays: 'SCHEDULE_TOPIC_XXXX',
  halves: 'RMQ_SYS_TRANS_HALF_TOPIC',
  decisions: 'RMQ_SYS_TRANS_OP_HALF_TOPIC',
  abandoned: 'TRANS_CHECK_MAX_TIME_TOPIC',
  revivePrefix: 'rmq_sys_REVIVE_LOG_',
} as const;
const GROUP = { checks: 'CID_RMQ_SYS_TRANS', revive: 'CID_RMQ_SYS_REVIVE_GROUP' } as const;
/** RocketMQ's default number of delay levels. */
const DELAY_LEVELS = 18;
/** Most pulls from each system queue for one count. Messages beyond them count as waiting. */
const PULLS_MAX = 8;
/** With each of these settings, a broker keeps the named messages in a database that no request reads. */
const HIDING_SETTINGS = {
  transRocksDBEnable: 'open transactions',
  timerRocksDBEnable: 'timer messages',
  popConsumerKVServiceEnable: 'unacknowledged messages',
} as const;

export interface Waiting {
  /** Messages that wait for their delay level, including retries of classic consumers. */
  readonly delayedCount: number;
  readonly timerCount: number;
  /** An upper bound: RocketMQ 4 shows that a transaction has ended only at its next round of checks. */
  readonly transactionCount: number;
  /** Producer groups of those transactions, as far as they were read. */
  readonly transactionGroups: readonly string[];
  /** Transactions that RocketMQ has stopped asking about. */
  readonly abandonedCount: number;
  /** Records of deliveries to gRPC and POP consumers. Each can end in a retry until its invisible time is over. */
  readonly deliveryCount: number;
  /** What cannot be counted, in words. */
  readonly hidden: readonly string[];
  /** Changes when the broker restarts. */
  readonly bootedAt: string;
}

/** Offsets that are out of date only make the counts too high. */
interface Surveyed {
  readonly broker: string;
  readonly topics: readonly SourceTopic[];
  readonly offsets: ReadonlyMap<string, ReadonlyMap<number, number>>;
}

/**
 * Reads in the order in which a message can pass these places, so that each message is seen in one of them or in its queue.
 * @throws SourceError
 */
export async function waitingAt(source: SourceCluster, surveyed: Surveyed): Promise<Waiting> {
  const { broker } = surveyed;
  const settings = await source.settings(broker);
  const hidden = hiddenBy(settings).map((what) => `${what} at ${broker}`);
  const transactions = await transactionsAt(source, surveyed);
  const abandoned = { broker, topic: TOPIC.abandoned, queueId: 0 };
  const abandonedCount = has(surveyed, TOPIC.abandoned)
    ? (await source.end(abandoned)) - (await source.first(abandoned))
    : 0;
  const levelCount = settings.get('messageDelayLevel')?.split(' ').length ?? DELAY_LEVELS;
  const delayedCount = await delayedAt(source, broker, levelCount);
  const timers = await timersAt(source, broker);
  const deliveryCount = timers.deliveryCount + (await dueDeliveriesAt(source, surveyed));
  return { ...transactions, ...timers, abandonedCount, delayedCount, deliveryCount, hidden };
}

/** What a broker with these settings does not show. */
export function hiddenBy(settings: ReadonlyMap<string, string>): readonly string[] {
  const hiding = Object.entries(HIDING_SETTINGS).filter(([key]) => settings.get(key) === 'true');
  return hiding.map(([key, what]) => `${what} (${key})`);
}

/** The check service moves its offset past each half message that has ended, and writes an open one again. */
async function transactionsAt(
  source: SourceCluster,
  surveyed: Surveyed,
): Promise<Pick<Waiting, 'transactionCount' | 'transactionGroups'>> {
  const decisions = await unread(source, surveyed, TOPIC.decisions, GROUP.checks);
  const halves = await unread(source, surveyed, TOPIC.halves, GROUP.checks);
  const ended = new Set(
    decisions.messages.flatMap(({ body }) => Buffer.from(body).toString().split(',')),
  );
  // When a half message was written again, only its last copy is ever decided.
  const latest = new Map(halves.messages.map((each) => [idOf(each), each]));
  const open = [...latest.values()].filter(({ queueOffset }) => !ended.has(String(queueOffset)));
  const groups = open.flatMap(
    ({ properties }) => properties.get(MESSAGE_PROPERTY.producerGroup) ?? [],
  );
  return {
    transactionCount: open.length + halves.restCount,
    transactionGroups: [...new Set(groups)],
  };
}

const idOf = ({ properties, bornTimestampMs, queueOffset }: StoredMessage): string =>
  `${properties.get(MESSAGE_PROPERTY.uniqueKey) ?? queueOffset} ${bornTimestampMs}`;

async function delayedAt(source: SourceCluster, broker: string, levels: number): Promise<number> {
  const json = await jsonOf(source.connection(broker), ASK.delayOffsets, {});
  const offsets = numbersIn(json, 'offsetTable');
  const counts = Array.from({ length: levels }, async (_, queueId) => {
    const end = await source.end({ broker, topic: TOPIC.delays, queueId });
    // A level from which nothing was delivered has no offset.
    return Math.max(0, end - (offsets.get(queueId + 1) ?? 0));
  });
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
}

/** RocketMQ 4 has no timers. The timer wheel has the true total; the counts by topic can drift after a crash. */
async function timersAt(
  source: SourceCluster,
  broker: string,
): Promise<Pick<Waiting, 'timerCount' | 'deliveryCount' | 'bootedAt'>> {
  const connection = source.connection(broker);
  const runtime = mapIn(await jsonOf(connection, REQUEST_CODE.getBrokerRuntimeInfo, {}), 'table');
  const figure = (name: string): number => Math.max(0, Number(textIn(runtime, name)) || 0);
  const total = figure('timerOffsetBehind') + figure('timerCongestNum');
  const metrics = total === 0 ? {} : await jsonOf(connection, ASK.timerMetrics, {});
  let [timers, deliveries] = [0, 0];
  for (const [topic, metric] of mapsIn(metrics, 'timingCount')) {
    const count = Math.max(0, numberIn(metric, 'count', 0));
    if (topic.startsWith(TOPIC.revivePrefix)) deliveries += count;
    else timers += count;
  }
  // Records of deliveries are timers too, and come and go between the two requests.
  const timerCount = deliveries > 0 ? Math.min(total, timers) : total;
  const bootedAt = textIn(runtime, 'bootTimestamp');
  return { timerCount, deliveryCount: total - timerCount, bootedAt };
}

/** The revive log has checkpoints of deliveries, and acknowledgements. Its offset is that of the last checkpoint handled. */
async function dueDeliveriesAt(source: SourceCluster, surveyed: Surveyed): Promise<number> {
  const log = surveyed.topics.find(({ topic }) => topic.startsWith(TOPIC.revivePrefix));
  if (log === undefined) return 0;
  const counts = Array.from({ length: log.readQueueCount }, async (_, queueId) => {
    const handled = surveyed.offsets.get(`${log.topic}@${GROUP.revive}`)?.get(queueId) ?? -1;
    const queue = { broker: surveyed.broker, topic: log.topic, queueId };
    const { messages, restCount } = await readFrom(source, queue, handled + 1, PULLS_MAX);
    return messages.filter((each) => tagOf(each) === 'ck').length + restCount;
  });
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
}

function unread(source: SourceCluster, surveyed: Surveyed, topic: string, group: string) {
  const offset = surveyed.offsets.get(`${topic}@${group}`)?.get(0) ?? 0;
  const queue = { broker: surveyed.broker, topic, queueId: 0 };
  // RocketMQ 4 allows a pull from a system queue only if the queue's topic happens to exist.
  return readFrom(source, queue, Math.max(0, offset), has(surveyed, topic) ? PULLS_MAX : 0);
}

/** @returns the first messages, and how many follow them */
async function readFrom(
  source: SourceCluster,
  queue: SourceQueue,
  from: number,
  pullsMax: number,
): Promise<{ readonly messages: readonly StoredMessage[]; readonly restCount: number }> {
  const end = await source.end(queue);
  const messages: StoredMessage[] = [];
  let offset = from;
  for (let pull = 0; pull < pullsMax && offset < end; pull++) {
    const { records, next } = await source.pull(queue, offset, 0, TOOLS_PULL);
    messages.push(...decodeMessageRecords(records));
    offset = next;
  }
  return { messages, restCount: Math.max(0, end - offset) };
}

const has = ({ topics }: Surveyed, name: string): boolean =>
  topics.some(({ topic }) => topic === name);
