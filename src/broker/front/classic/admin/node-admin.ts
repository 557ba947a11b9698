/** Request 28: a node's figures under RocketMQ's names, and in its formats. */

import { MINUTE_MS } from '../../../../base/durations.ts';
import { MIB } from '../../../../base/sizes.ts';
import { PROTOCOL_VERSION } from '../../../../protocol/remoting/codes.ts';
import type { NodeReport } from '../../../../protocol/requests/status.ts';
import { ask } from '../../../common/broker-api.ts';
import { jsonAnswer } from '../answer.ts';
import { type Environment, type Handler, within } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

const UNKNOWN = -1;

/** `rocketmq-exporter` drops all figures if one of these is missing. The parts that they measure do not exist here. */
const ALWAYS_ZERO = [
  ...['send', 'pull', 'query'].flatMap((pool) =>
    ['Size', 'Capacity', 'HeadWaitTimeMills'].map((what) => `${pool}ThreadPoolQueue${what}`),
  ),
  'dispatchMaxBuffer',
  'pageCacheLockTimeMills',
  'remainTransientStoreBufferNumbs',
  'startAcceptSendRequestTimeStamp',
  // A message is synced before it is acknowledged, and is in its queue by then.
  'dispatchBehindBytes',
];

/** The exporter needs these too. They are not measured. */
const UNMEASURED = {
  getMessageEntireTimeMax: UNKNOWN,
  putMessageEntireTimeMax: UNKNOWN,
  putMessageDistributeTime: null,
  getMissTps: `${UNKNOWN} ${UNKNOWN} ${UNKNOWN}`,
};

export const getRuntimeInfo: Handler = async (_, peer, environment) => {
  const { clock, gateway, traffic, version } = environment;
  const context = within(environment, peer, LIMITS.callMs);
  const { status } = await ask(gateway, { kind: 'status' }, context);
  const table = {
    ...Object.fromEntries(ALWAYS_ZERO.map((name) => [name, 0])),
    ...UNMEASURED,
    brokerVersion: PROTOCOL_VERSION,
    brokerVersionDesc: version,
    brokerActive: status.leader !== null,
    bootTimestamp: Math.round(traffic.startedAtMs),
    runtime: `[ ${Math.floor((clock.wallMs() - traffic.startedAtMs) / MINUTE_MS)} minutes ]`,
    ...trafficFigures(environment),
    ...logFigures(status),
  };
  const texts = Object.entries(table).map(([name, value]) => [name, String(value)]);
  return jsonAnswer({ table: Object.fromEntries(texts) });
};

function trafficFigures({ counters, traffic }: Environment): object {
  const { today, yesterday } = traffic.mornings;
  const { messageCount, sizeBytes } = counters.traffic.storedTotal;
  const received = traffic.rates('received');
  return {
    putTps: traffic.rates('sent'),
    getTransferredTps: received,
    // The spelling of RocketMQ 4.
    getTransferedTps: received,
    getTotalTps: received,
    getFoundTps: received,
    putMessageTimesTotal: counters.sent,
    putMessageSizeTotal: sizeBytes,
    putMessageAverageSize: sizeBytes / Math.max(1, messageCount),
    msgPutTotalTodayNow: counters.sent,
    msgPutTotalTodayMorning: today.sent,
    msgPutTotalYesterdayMorning: yesterday.sent,
    msgGetTotalTodayNow: counters.received,
    msgGetTotalTodayMorning: today.received,
    msgGetTotalYesterdayMorning: yesterday.received,
  };
}

function logFigures({ disk: { room }, log }: NodeReport): object {
  const { freeBytes = 0, totalBytes = 0 } = room ?? {};
  const usedShare = totalBytes === 0 ? UNKNOWN : 1 - freeBytes / totalBytes;
  const inMib = (bytes: number) => `${(bytes / MIB).toFixed(1)} MiB`;
  return {
    commitLogMinOffset: log?.startOffset ?? UNKNOWN,
    commitLogMaxOffset: log?.endOffset ?? UNKNOWN,
    earliestMessageTimeStamp: log?.oldestStoredMs ?? UNKNOWN,
    commitLogDirCapacity: `Total : ${inMib(totalBytes)}, Free : ${inMib(freeBytes)}.`,
    commitLogDiskRatio: usedShare,
    // The queues are in the same directory.
    consumeQueueDiskRatio: usedShare,
    remainHowManyDataToFlush: '0 B',
  };
}
