/** The comparison as a table, and the aims that refer to RocketMQ. */
import { aimLine } from '../aim-line.ts';
import { type Comparison, SYSTEM_NAMES, SYSTEMS, type SystemName } from './compare.ts';
import { type ConsumingWay, IN_FLIGHT } from './peer.ts';

const CONSUMING_AIMS: readonly (readonly [ConsumingWay, number])[] = [
  ['push', 1],
  ['pull', 1],
  ['simple', 5],
];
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
  return [rowOf(`${IN_FLIGHT} in flight`, HEADS), ...rows, ...aimsOf(comparison)].join('\n');
}

function aimsOf(comparison: Comparison): readonly string[] {
  const [own, peer] = [measuredOf(comparison, 'ownClassic'), measuredOf(comparison, 'rocketMq')];
  if (own === null || peer === null) return [];
  const [ownMs, peerMs] = [own.sending.oneInFlightP50Ms, peer.sending.oneInFlightP50Ms];
  const consuming = CONSUMING_AIMS.map(([way, aim]) => {
    const [rate, peerRate] = [own.consuming![way]!, peer.consuming![way]!]; // both systems measure all ways
    const rates = `${rate.toFixed(0)}/s, RocketMQ ${peerRate.toFixed(0)}/s`;
    const ratio = rate / peerRate;
    return aimLine(ratio >= aim, `${way} consumer: ${rates}, ${ratio.toFixed(2)} x; aim ${aim}`);
  });
  const single = `one in flight: p50 ${ownMs.toFixed(2)} ms; aim RocketMQ's ${peerMs.toFixed(2)} ms`;
  const [limit, proxy] = [own.simpleLimit!, peer.consuming!.simple!]; // measured with the consumers
  const canned = `limit  simple consumer of a server that does no work: ${limit.toFixed(0)}/s, ${(limit / proxy).toFixed(2)} x`;
  return ['', aimLine(ownMs <= peerMs, single), ...consuming, canned];
}

function measuredOf(comparison: Comparison, name: SystemName) {
  const measured = comparison[name];
  return typeof measured === 'object' ? measured : null;
}

function rowOf(title: string, cells: readonly string[]): string {
  return title.padEnd(TITLE_WIDTH) + cells.map((cell) => cell.padStart(COLUMN_WIDTH)).join('');
}
