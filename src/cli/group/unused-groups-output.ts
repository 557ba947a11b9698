/** Unused consumer groups, as text and as JSON. */
import type { GroupUsage, UseVerdict } from '../../protocol/requests/unused-groups.ts';
import { jsonLine } from '../output/json.ts';
import { lagText } from '../output/lag-text.ts';
import {
  ageText,
  cell,
  fittingTable,
  leftColumns,
  type Paint,
  plural,
  rightColumns,
} from '../output/text.ts';

const COLUMNS = [
  ...leftColumns('group', 'created'),
  ...rightColumns('unused for', 'backlog'),
  ...leftColumns('in topics', 'kept for'),
];
const NAMED_TOPICS_MAX = 3;

const KEPT_FOR: Partial<Record<UseVerdict, string>> = {
  inFlight: 'messages in flight',
  deadLetters: 'dead letters',
  backlog: 'its backlog',
};

export function unusedText(groups: readonly GroupUsage[], width: number, paint: Paint): string {
  const rows = groups.map((usage) => [
    cell(usage.group),
    cell(usage.isAutomatic ? 'automatically' : 'unknown'),
    cell(ageText(usage.unusedMs)),
    cell(lagText(lagOf(usage), usage.isFiltered)),
    cell(topicsText(usage)),
    cell(KEPT_FOR[usage.verdict] ?? '-'),
  ]);
  const useless = groups.every(({ verdict }) => verdict === 'unused') ? ['kept for'] : [];
  return `${fittingTable(COLUMNS, rows, { useless, dispensable: ['in topics'] }, width, paint).join('\n')}\n`;
}

function topicsText({ backlog }: GroupUsage): string {
  const named = backlog.slice(0, NAMED_TOPICS_MAX).map(({ topic }) => topic);
  const moreCount = backlog.length - named.length;
  return (named.join(', ') || '-') + (moreCount > 0 ? ` and ${moreCount} more` : '');
}

/** Continues a sentence about the groups. */
export function lossText(groups: readonly GroupUsage[]): string {
  const lag = groups.reduce((sum, usage) => sum + lagOf(usage), 0);
  const bound = groups.some((usage) => usage.isFiltered && lagOf(usage) > 0) ? 'up to ' : '';
  return groups.length === 0 ? '' : `, giving up a backlog of ${bound}${plural(lag, 'message')}`;
}

export function unusedJson(groups: readonly GroupUsage[]): string {
  return jsonLine({ kind: 'unusedGroups', groups: groups.map(usageObject) });
}

export function prunedJson(groups: readonly GroupUsage[], isDryRun: boolean): string {
  return jsonLine({ kind: 'groupsPruned', isDryRun, groups: groups.map(usageObject) });
}

function usageObject(usage: GroupUsage): object {
  return {
    name: usage.group,
    origin: usage.isAutomatic ? 'automatic' : 'unknown',
    unusedMs: usage.unusedMs,
    keptFor: usage.verdict === 'unused' ? null : usage.verdict,
    lag: String(lagOf(usage)),
    isFiltered: usage.isFiltered,
    backlog: usage.backlog.map(({ topic, lag }) => ({ topic, lag: String(lag) })),
  };
}

function lagOf({ backlog }: GroupUsage): number {
  return backlog.reduce((sum, { lag }) => sum + lag, 0);
}
