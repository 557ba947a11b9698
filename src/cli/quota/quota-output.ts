/** Quotas as text and as JSON. */
import { sizeText } from '../../base/size-text.ts';
import type { Located } from '../../client/every-group.ts';
import type { QuotaDescription } from '../../protocol/broker-api.ts';
import type { Quota, QuotaMeasure } from '../../protocol/quota.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  fittingTable,
  groupCell,
  groupColumn,
  type Paint,
  tableLines,
} from '../output/text.ts';

export interface QuotaChange extends Pick<Quota, 'scope' | 'name'> {
  readonly isDryRun: boolean;
  /** A value of 0 means no limit. */
  readonly changes: readonly {
    readonly measure: QuotaMeasure;
    readonly before: number;
    readonly after: number;
  }[];
}

const LIST_COLUMNS: readonly Column[] = [
  { title: 'scope', align: 'left' },
  { title: 'name', align: 'left' },
  { title: 'quota', align: 'left' },
  { title: 'limit', align: 'right' },
  { title: 'throttled', align: 'right' },
];
const CHANGE_COLUMNS: readonly Column[] = [
  { title: 'quota', align: 'left' },
  { title: 'before', align: 'right' },
  { title: 'after', align: 'right' },
];

export function quotaListText(
  quotas: readonly Located<QuotaDescription>[],
  width: number,
  paint: Paint,
): string {
  const rows = quotas.map((quota) => [
    ...groupCell(quota),
    ...[quota.scope, quota.name, quota.measure].map((text) => cell(text)),
    cell(limitText(quota.measure, quota.limit)),
    cell(quota.throttledCount),
  ]);
  return `${fittingTable([...groupColumn(quotas), ...LIST_COLUMNS], rows, { dispensable: ['throttled'] }, width, paint).join('\n')}\n`;
}

export function quotaListJson(quotas: readonly Located<QuotaDescription>[]): string {
  return jsonLine({
    kind: 'quotaList',
    quotas: quotas.map((quota) => ({
      ...quota,
      limit: String(quota.limit),
      throttledCount: String(quota.throttledCount),
    })),
  });
}

export function quotaChangeText(
  { scope, name, isDryRun, changes }: QuotaChange,
  paint: Paint,
): string {
  if (changes.length === 0) return `${scope} ${name} has no such quota\n`;
  const rows = changes.map(({ measure, before, after }) => [
    cell(measure),
    cell(limitText(measure, before)),
    cell(limitText(measure, after)),
  ]);
  const head = `quotas of ${scope} ${name}${isDryRun ? ': dry run, nothing was changed' : ''}`;
  return `${[head, ...tableLines(CHANGE_COLUMNS, rows, paint)].join('\n')}\n`;
}

export function quotaChangeJson({ changes, ...change }: QuotaChange): string {
  const limitOf = (limit: number): string | null => (limit === 0 ? null : String(limit));
  return jsonLine({
    kind: 'quotaChanged',
    ...change,
    changes: changes.map(({ measure, before, after }) => ({
      measure,
      before: limitOf(before),
      after: limitOf(after),
    })),
  });
}

function limitText(measure: QuotaMeasure, limit: number): string {
  if (limit === 0) return 'none';
  if (measure === 'connections') return `${limit}/node`;
  return `${measure.endsWith('bytes') ? sizeText(limit) : limit}/s`;
}
