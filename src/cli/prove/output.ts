/** The result of `prove` for the terminal and as JSON. The report uses the same sentences. */
import { countText } from '../../base/count-text.ts';
import { FINDING_KINDS, type FindingKind } from '../../client/load/ledger.ts';
import { jsonLine } from '../output/json.ts';
import { durationText, type Paint, printable, type Style, wrap } from '../output/text.ts';
import { type FaultRecord, faultName } from './faults/fault.ts';
import type { OverloadPoint } from './load/overload.ts';
import type { RateFound } from './load/rate-search.ts';
import { type ProvePlan, typesOf } from './plan.ts';
import { FINDING_LABELS, type ProveResult, totalOf, type Verdict } from './verdict.ts';

const STYLES: Readonly<Record<Verdict['word'], Style>> = {
  passed: 'good',
  failed: 'bad',
  inconclusive: 'accent',
};

export function rateSentence(found: RateFound, p99MsMax: number, processCount: number): string {
  const { highest, isClientLimit } = found;
  const from = processCount > 1 ? `, from ${processCount} processes` : '';
  const rate =
    highest === null
      ? `no rate held a p99 of ${p99MsMax} ms`
      : `highest rate: ${countText(highest.perSecond)} sends a second with a p99 of ${durationText(highest.p99Ms)}${from}`;
  return isClientLimit ? `${rate}\nthis client was the limit, so the cluster may do more` : rate;
}

export function overloadSentence(points: readonly OverloadPoint[]): string {
  const last = points.at(-1);
  if (last === undefined) return '';
  const text = `overload: ${countText(last.goodput)} of ${countText(last.offered)} sends a second were answered in time`;
  return last.isClientLimit ? `${text}\nthis client was the limit of the overload` : text;
}

export function faultMeasuresText({ gapMs, slowestSendMs }: FaultRecord): string {
  const slowest = slowestSendMs === null ? '' : `, slowest send ${durationText(slowestSendMs)}`;
  return `longest gap ${durationText(gapMs)}${slowest}`;
}

export interface CheckRow {
  readonly label: string;
  /** null: the run cannot tell. */
  readonly count: number | null;
  readonly among: string;
}

/** Each check, with the number of messages that put it to the test. */
export function checkRows(result: ProveResult): readonly CheckRow[] {
  const { findingCounts, isDrained, repeatCount, topics } = result;
  const of = (type: string) => topics.filter((topic) => topic.type === type);
  const all = (name: Parameters<typeof totalOf>[1]) => countText(totalOf(topics, name));
  const retryCopies = totalOf(topics, 'retryCopies');
  const repeats = result.plan.isForeign ? '' : `, ${countText(repeatCount)} repeated keys`;
  const excused =
    retryCopies === 0 ? '' : `; not counted: ${countText(retryCopies)} copies made by retries`;
  const among: Partial<Record<FindingKind, string>> = {
    lost: `of ${all('acknowledged')} acknowledged${result.isDrained ? '' : `; ${all('owed')} had not arrived`}`,
    ...(result.plan.hasBundles && {
      partial: `of ${countText(totalOf(of('bundled'), 'delivered'))} bundled`,
    }),
    storedTwice: `with ${all('retried')} retried sends${repeats}${excused}`,
    reordered: `of ${countText(totalOf(of('ordered'), 'delivered'))} ordered`,
    early: `of ${countText(totalOf(of('delayed'), 'delivered'))} delayed`,
    rolledBack: `of ${all('aborted')} rolled back`,
    redelivered: `of ${all('confirmed')} consumed`,
  };
  return FINDING_KINDS.filter((kind) => kind in among || findingCounts[kind] > 0).map((kind) => ({
    label: FINDING_LABELS[kind],
    count: kind === 'lost' && !isDrained ? null : findingCounts[kind],
    among: among[kind] ?? '',
  }));
}

export function resultText(
  result: ProveResult,
  { reasons, word }: Verdict,
  { columns, paint }: { readonly columns: number; readonly paint: Paint },
): string {
  const rows = result.topics.length === 0 ? [] : checkRows(result);
  const labelWidth = Math.max(0, ...rows.map(({ label }) => label.length));
  const countWidth = Math.max(0, ...rows.map(({ count }) => countText(count ?? 0).length));
  const checks = rows.map(({ among, count, label }) => {
    const shown = (count === null ? '?' : countText(count)).padStart(countWidth);
    const style = count === null ? 'accent' : count === 0 ? 'good' : 'bad';
    return `  ${label.padEnd(labelWidth)}  ${paint(shown, style)}  ${paint(among, 'dim')}`;
  });
  const audits = result.audits.map(({ name, outcome, text }) => {
    const shown = outcome === 'agrees' ? paint(text, 'good') : paint(outcome, 'bad');
    return `  ${name.padEnd(labelWidth)}  ${shown}`;
  });
  const head = `${word.toUpperCase()}: `;
  const verdict = reasons
    .flatMap((reason) => wrap(printable(reason), columns - head.length))
    .map((line, at) => (at === 0 ? paint(head, STYLES[word]) : ' '.repeat(head.length)) + line);
  const table = rows.length === 0 ? [] : ['', ...checks, ...audits];
  return [...table, '', ...verdict, `report: ${result.plan.reportPath}`, ''].join('\n');
}

function planObject(plan: ProvePlan): object {
  return {
    types: typesOf(plan),
    bodySizeBytes: String(plan.sizeBytes),
    p99Ms: plan.p99Ms,
    rate: plan.perSecond,
    faults: plan.faults.map(faultName),
    watchedCount: plan.watchedCount,
    holdMs: plan.holdMs,
    durationMs: plan.durationMs,
    allowed: plan.allowed,
  };
}

export function planJson(plan: ProvePlan): string {
  return jsonLine({ kind: 'provePlan', ...planObject(plan) });
}

export function resultJson(result: ProveResult, { reasons, word }: Verdict): string {
  const { audits, examples, findingCounts, isDrained, plan, rate, topics } = result;
  const names = [
    'sent',
    'acknowledged',
    'aborted',
    'unknown',
    'retried',
    'retryCopies',
    'delivered',
    'confirmed',
  ] as const;
  const rounded = (ms: number | null) => (ms === null ? null : Math.round(ms));
  return jsonLine({
    kind: 'prove',
    verdict: word,
    reasons,
    plan: planObject(plan),
    startedAt: new Date(result.startedAtMs).toISOString(),
    tookMs: Math.round(result.tookMs),
    highestRate: rate?.highest?.perSecond ?? null,
    highestRateP99Ms: rounded(rate?.highest?.p99Ms ?? null),
    isClientLimit: rate?.isClientLimit ?? null,
    overload: result.overload,
    rate: result.perSecond,
    processCount: result.processCount,
    messages: Object.fromEntries(names.map((name) => [name, totalOf(topics, name)])),
    findings: { ...findingCounts, lost: isDrained ? findingCounts.lost : null },
    examples: examples.map(({ what }) => what),
    faults: result.faults.map(({ beginMs, doubt, endMs, gapMs, name, slowestSendMs, targets }) => ({
      name,
      targets,
      beginMs: rounded(beginMs),
      endMs: rounded(endMs),
      gapMs: rounded(gapMs),
      slowestSendMs: rounded(slowestSendMs),
      doubt,
    })),
    audits,
    report: plan.reportPath,
  });
}
