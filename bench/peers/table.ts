/** The comparison as two tables: sends of all systems, and consumers beside RocketMQ's. */
import { type Comparison, SYSTEM_NAMES, SYSTEMS, type SystemName } from './compare.ts';
import { type ConsumingWay, IN_FLIGHT } from './peer.ts';

const CONSUMING_WAYS: readonly ConsumingWay[] = ['push', 'pull', 'simple'];
const HEADS = [
  'disks',
  'msg/s',
  'ratio',
  'p50 ms',
  'p99 ms',
  'p99.9 ms',
  'CPU us',
  'refused',
  'one, ms',
];
const TITLE_WIDTH = 27;
const COLUMN_WIDTH = 9;

export function comparisonTable(comparison: Comparison): string {
  const base = measuredOf(comparison, 'natsSync')?.sending.messagesPerSecond;
  const rows = SYSTEM_NAMES.flatMap((name) => {
    const { title, waitsForDisks } = SYSTEMS[name];
    const measured = comparison[name];
    if (measured === undefined) return [];
    if (typeof measured === 'string') return [`${title.padEnd(TITLE_WIDTH)}skipped: ${measured}`];
    const { sending } = measured;
    return rowOf(title, [
      waitsForDisks ? 'yes' : 'no',
      sending.messagesPerSecond.toFixed(0),
      base === undefined ? '-' : (sending.messagesPerSecond / base).toFixed(2),
      ...[sending.p50Ms, sending.p99Ms, sending.p999Ms].map((ms) => ms.toFixed(1)),
      sending.cpuMicrosPerMessage.toFixed(0),
      String(sending.refused),
      sending.oneInFlightP50Ms.toFixed(2),
    ]);
  });
  return [rowOf(`${IN_FLIGHT} in flight`, HEADS), ...rows, ...consumerRows(comparison)].join('\n');
}

function consumerRows(comparison: Comparison): readonly string[] {
  const own = measuredOf(comparison, 'ownClassic')?.consuming;
  const peer = measuredOf(comparison, 'rocketMq')?.consuming;
  if (own === undefined || peer === undefined) return [];
  const rows = CONSUMING_WAYS.map((way) => {
    const [rate, peerRate] = [own[way]!, peer[way]!]; // both systems measure all ways
    const ratio = (rate / peerRate).toFixed(2);
    return rowOf(`${way} consumer`, [rate.toFixed(0), peerRate.toFixed(0), ratio]);
  });
  return ['', rowOf('consumed msg/s', ['mq-raft', 'RocketMQ', 'ratio']), ...rows];
}

function measuredOf(comparison: Comparison, name: SystemName) {
  const measured = comparison[name];
  return typeof measured === 'object' ? measured : null;
}

function rowOf(title: string, cells: readonly string[]): string {
  return title.padEnd(TITLE_WIDTH) + cells.map((cell) => cell.padStart(COLUMN_WIDTH)).join('');
}
