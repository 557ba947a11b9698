/** The settings of the cluster, and the plan of a change, as text and as JSON. */
import { sizeText } from '../../../base/size-text.ts';
import type { SettingDescription, SettingPlan } from '../../../protocol/requests/settings.ts';
import { jsonLine } from '../../output/json.ts';
import { type Column, cell, fittingTable, type Paint, plural, wrap } from '../../output/text.ts';

export interface SettingChange {
  readonly key: string;
  /** Empty: the topic returns to the cluster's value. */
  readonly value: string;
  readonly topic: string | undefined;
  readonly plans: readonly SettingPlan[];
  readonly isDryRun: boolean;
  readonly deletesMore: boolean;
}

type Row = Omit<SettingDescription, 'brokerGroup'> & { readonly brokerGroups: string[] };

const COLUMNS: readonly Column[] = ['setting', 'value', 'source'].map((title) => ({
  title,
  align: 'left',
}));

/** One row for the broker groups that agree. */
function rowsOf(settings: readonly SettingDescription[]): readonly Row[] {
  const rows = new Map<string, Row>();
  for (const { brokerGroup, ...setting } of settings) {
    const id = [setting.key, setting.topic, setting.value, setting.isRecorded].join(' ');
    const row = rows.get(id) ?? { ...setting, brokerGroups: [] };
    row.brokerGroups.push(brokerGroup);
    rows.set(id, row);
  }
  return [...rows.values()].sort((a, b) => a.key.localeCompare(b.key, 'en'));
}

/** A list of words continues on further lines, so that the table fits 80 columns. */
const VALUE_LINE = /\S.{0,23}(?= |$)|\S+/g;

export function listText(settings: readonly SettingDescription[], width: number, paint: Paint) {
  const groupCount = new Set(settings.map(({ brokerGroup }) => brokerGroup)).size;
  const cells = rowsOf(settings).flatMap(({ key, value, topic, isRecorded, brokerGroups }) => {
    const source = isRecorded ? 'cluster' : "leader's own";
    const where = brokerGroups.length < groupCount ? ` in ${brokerGroups.join(', ')}` : '';
    const [first = '', ...rest] = value.match(VALUE_LINE) ?? [];
    const head = [key, first, topic === '' ? source + where : `topic ${topic}`];
    return [head, ...rest.map((line) => ['', line, ''])].map((row) =>
      row.map((text) => cell(text)),
    );
  });
  return `${fittingTable(COLUMNS, cells, { dispensable: [] }, width, paint).join('\n')}\n`;
}

export function listJson(settings: readonly SettingDescription[]): string {
  const rows = rowsOf(settings).map((row) => ({ ...row, topic: row.topic || null }));
  return jsonLine({ kind: 'clusterSettings', settings: rows });
}

export function planText(change: SettingChange, width: number): string {
  const { key, value, topic, plans, deletesMore } = change;
  const before = [...new Set(plans.map((plan) => plan.before))].join(' or ');
  const of = topic === undefined ? '' : ` of topic ${topic}`;
  const lines = [`${key}${of}: ${before} -> ${value || "the cluster's value"}`];
  const deleting = plans.filter(({ deletedBytes }) => deletedBytes > 0);
  lines.push(...deleting.flatMap(deletionLines));
  if (deletesMore && deleting.length === 0) {
    lines.push('deletes nothing yet: retention deletes whole segments of the log');
  }
  const broken = lines.flatMap((line) => (line.length > width ? wrap(line, width) : line));
  return `${broken.join('\n')}\n`;
}

function deletionLines(plan: SettingPlan): readonly string[] {
  const { brokerGroup, deletedBytes, deletedCount, deletions, deletionCount } = plan;
  const moreCount = deletionCount - deletions.length;
  return [
    `${brokerGroup}: deletes ${plural(deletedCount, 'message')} at once, ${sizeText(deletedBytes)} of log`,
    ...deletions.map(({ topic, group, messageCount }) => {
      const unconsumed = group === '' ? '' : ` that consumer group ${group} has not consumed`;
      return `  topic ${topic}: ${plural(messageCount, 'message')}${unconsumed}`;
    }),
    ...(moreCount > 0 ? [`  and ${moreCount} more`] : []),
  ];
}

export function changeJson({ key, value, topic, plans, isDryRun }: SettingChange): string {
  return jsonLine({
    kind: 'settingChanged',
    isDryRun,
    key,
    value: value || null,
    topic: topic ?? null,
    brokerGroups: plans.map((plan) => ({
      ...plan,
      planned: undefined,
      deletedBytes: String(plan.deletedBytes),
      deletedCount: String(plan.deletedCount),
      deletions: plan.deletions.map(({ topic: name, group, messageCount }) => ({
        topic: name,
        group: group || null,
        messageCount: String(messageCount),
      })),
    })),
  });
}
