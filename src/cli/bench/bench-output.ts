/** Plan and result of `mq-raft bench`. */
import { sizeText } from '../../base/size-text.ts';
import { jsonLine } from '../output/json.ts';
import {
  cell,
  durationText,
  leftColumns,
  type Paint,
  plural,
  rateText,
  rightColumns,
  tableLines,
} from '../output/text.ts';
import type { LoadPlan, LoadResult } from './load.ts';
import type { Measurement } from './meter.ts';

export interface BenchPlan extends LoadPlan {
  readonly mode: 'produce' | 'consume' | 'end-to-end';
  readonly isTopicTemporary: boolean;
}

const COLUMNS = [
  ...leftColumns(''),
  ...rightColumns('messages', 'msg/s', 'bytes/s', 'p50', 'p99', 'p99.9', 'max'),
];

export function benchPlanText(plan: BenchPlan): string {
  const { batchSize, count, durationMs, inFlight, isTopicTemporary, mode, perSecond } = plan;
  const limits = [
    ...(Number.isFinite(count) ? [plural(count, 'message')] : []),
    ...(Number.isFinite(durationMs) ? [durationText(durationMs)] : []),
  ];
  const pace = perSecond === null ? 'full speed' : `${perSecond} msg/s`;
  const sends = `${sizeText(plan.sizeBytes)} each, ${batchSize} per request, ${inFlight} in flight, ${pace}`;
  const lines = [
    `bench ${mode}: ${limits.join(' or ')}`,
    `  topic      ${plan.topic}${isTopicTemporary ? ' (temporary)' : ''}`,
    ...(mode !== 'consume' || isTopicTemporary ? [`  messages   ${sends}`] : []),
    ...(mode === 'produce'
      ? []
      : [`  consumers  ${plan.consumerCount}, in a temporary consumer group`]),
  ];
  return `${lines.join('\n')}\n`;
}

export function benchResultText(
  { produced, consumed, delivery }: LoadResult,
  paint: Paint,
): string {
  const rows = Object.entries({ sent: produced, received: consumed }).flatMap(([name, side]) => {
    if (side === null) return [];
    const rates = [
      rateText(rateOf(side.messageCount, side)),
      sizeText(Math.round(rateOf(side.sizeBytes, side))),
    ];
    const latencies = Object.values(side.latencyMs ?? {}).map(durationText);
    return [[name, side.messageCount, ...rates, ...latencies].map((fact) => cell(fact))];
  });
  const table = `\n${tableLines(COLUMNS, rows, paint).join('\n')}\n`;
  if (delivery === null) return table;
  const { missingCount, duplicateCount } = delivery;
  const verdict = `${missingCount} missing, ${duplicateCount} delivered again`;
  return `${table}\n${paint(verdict, missingCount === 0 ? 'good' : 'bad')}\n`;
}

/** @param result null for a dry run */
export function benchJson(plan: BenchPlan, result: LoadResult | null): string {
  const { batchSize, consumerCount, inFlight, isTopicTemporary, mode, perSecond, topic } = plan;
  return jsonLine({
    kind: 'bench',
    isDryRun: result === null,
    mode,
    topic,
    isTopicTemporary,
    batchSize,
    inFlight,
    consumerCount,
    rate: perSecond,
    bodySizeBytes: String(plan.sizeBytes),
    produced: sideObject(result?.produced ?? null),
    consumed: sideObject(result?.consumed ?? null),
    missingCount: result?.delivery?.missingCount.toString() ?? null,
    duplicateCount: result?.delivery?.duplicateCount.toString() ?? null,
  });
}

function sideObject(side: Measurement | null): object | null {
  if (side === null) return null;
  return {
    messageCount: String(side.messageCount),
    tookMs: Math.round(side.tookMs),
    messagesPerSecond: Math.round(rateOf(side.messageCount, side)),
    bytesPerSecond: Math.round(rateOf(side.sizeBytes, side)),
    latencyMs: side.latencyMs,
  };
}

function rateOf(amount: number, { tookMs }: Measurement): number {
  return tookMs === 0 ? 0 : (1_000 * amount) / tookMs;
}
