/** The report of `prove`: one HTML file, with the verdict first. */
import { countText } from '../../../base/count-text.ts';
import { SECOND_MS } from '../../../base/durations.ts';
import { sizeText } from '../../../base/size-text.ts';
import type { CliEnvironment } from '../../invocation/environment.ts';
import { ageText, durationText, timeText } from '../../output/text.ts';
import type { Window } from '../load/fleet.ts';
import { checkRows, rateSentence } from '../output.ts';
import { planRows } from '../plan.ts';
import type { ProveResult, Verdict } from '../verdict.ts';
import { type Cell, escaped, figure, legend, page, table } from './html.ts';
import {
  axisTo,
  COLORS,
  drawAgainstOffered,
  drawLatencies,
  drawRates,
  latencyY,
  line,
  type Series,
} from './plots.ts';

const LABEL_ROOM = 64;
const FAULTS_SHOWN_MAX = 100;
const KINDS = { passed: 'good', failed: 'bad', inconclusive: 'open' } as const;

export const UNFINISHED_REPORT = page(
  'mq-raft prove',
  '<h1>No verdict</h1><p>This run of <code>mq-raft prove</code> is under way, or has crashed.</p>',
);

export function reportOf(
  result: ProveResult,
  { reasons, word }: Verdict,
  environment: Pick<CliEnvironment, 'version' | 'processes'>,
): string {
  const { examples, plan, startedAtMs, tookMs } = result;
  const sentences = reasons.map((reason) => escaped(reason)).join('<br>');
  const parts = [
    `<header class="${KINDS[word]}"><h1>${word}</h1><p>${sentences}</p></header>`,
    `<p class="note">mq-raft prove: ${escaped(plan.where)}. ${timeText(startedAtMs)} UTC, ${ageText(tookMs)}.</p>`,
    tiles(result),
    ...plots(result),
    overloadPlot(result),
    section('Faults', faultTable(result)),
    section(
      'Examples of what was found',
      examples.map(({ what }) => `<code>${escaped(what)}</code>`).join('<br>'),
    ),
    section('Machines', machineTable(result)),
    section('The run', factTable(result, environment)),
  ];
  return page(`${word}: mq-raft prove`, parts.join('\n'));
}

function section(title: string, content: string): string {
  return content === '' ? '' : `<h2>${title}</h2><figure>${content}</figure>`;
}

function tiles(result: ProveResult): string {
  const each = checkRows(result).map(({ among, count, label }) => {
    const kind = count === null ? 'open' : count === 0 ? 'good' : 'bad';
    return `<div><b class="${kind}">${count === null ? '?' : countText(count)}</b>${label}<small>${among}</small></div>`;
  });
  return `<div class="tiles">${each.join('')}</div>`;
}

function plots({ faults, timeline }: ProveResult): readonly string[] {
  const points = timeline.slice(
    0,
    timeline.findLastIndex(({ sample }) => sample.deliveryCount > 0) + 2,
  );
  const endMs = points.at(-1)?.endMs ?? 0;
  if (points.length < 2) return [];
  const axis = axisTo(endMs, LABEL_ROOM);
  const shaded = faults.map((fault) => ({ ...fault, caption: fault.name }));
  const series = (color: string, value: (point: Window) => number | null): Series => ({
    color,
    points: points.map((point) => [(point.beginMs + point.endMs) / 2, value(point)]),
  });
  const rates = [
    series(COLORS.line, (point) => point.perSecond('acknowledgedCount')),
    series(COLORS.ok, (point) => point.perSecond('deliveryCount')),
  ];
  const latencies = [
    series(COLORS.slow, (point) => point.latencyMs(0.99)),
    series(COLORS.line, (point) => point.latencyMs(0.5)),
  ].map((each) => line(each, axis, latencyY));
  const fault = ['a fault, until all is healthy again', COLORS.down] as const;
  return [
    figure(
      'Throughput',
      drawRates(rates, shaded, axis),
      legend([['sends acknowledged', COLORS.line], ['messages delivered', COLORS.ok], fault]),
    ),
    figure(
      'Latency of sends',
      drawLatencies(latencies.join(''), shaded, axis),
      legend([
        ['median', COLORS.line],
        ['p99', COLORS.slow],
      ]),
    ),
  ];
}

function overloadPlot({ overload }: ProveResult): string {
  const last = overload.at(-1);
  if (last === undefined) return '';
  const series = (color: string, name: 'begun' | 'goodput'): Series => ({
    color,
    points: overload.map((point) => [point.offered, point[name]]),
  });
  const limit = overload.find(({ isClientLimit }) => isClientLimit);
  return figure(
    'Goodput against offered load',
    drawAgainstOffered(
      [series(COLORS.slow, 'begun'), series(COLORS.line, 'goodput')],
      axisTo(last.offered, LABEL_ROOM),
    ),
    legend([
      ['acknowledged within 3 s', COLORS.line],
      ['sends that this client could begin', COLORS.slow],
    ]) +
      (limit === undefined ? '' : `This client had no CPU left at ${countText(limit.offered)}/s.`),
  );
}

function faultTable({ faults }: ProveResult): string {
  if (faults.length === 0) return '';
  const number = (ms: number | null): Cell => ({
    text: ms === null ? '' : durationText(ms),
    kind: 'number',
  });
  const rows = faults
    .toSorted((a, b) => Number(b.doubt !== null) - Number(a.doubt !== null) || b.gapMs - a.gapMs)
    .slice(0, FAULTS_SHOWN_MAX)
    .sort((a, b) => a.beginMs - b.beginMs)
    .map(({ beginMs, doubt, endMs, gapMs, slowestSendMs, what }): readonly Cell[] => [
      { text: `${Math.round(beginMs / SECOND_MS)} s`, kind: 'number' },
      { text: what },
      number(gapMs),
      number(slowestSendMs),
      number(endMs - beginMs),
      doubt === null ? { text: 'yes', kind: 'good' } : { text: doubt, kind: 'open' },
    ]);
  const cut = faults.length > rows.length ? ` These are the worst of ${faults.length} faults.` : '';
  return (
    table(['At', 'Fault', 'Longest gap', 'Slowest send', 'Healthy after', 'Seen'], rows) +
    `<figcaption>A gap is a time without any acknowledged send. A send to a silent node is retried after 3 s.${cut}</figcaption>`
  );
}

function machineTable({ nodes }: ProveResult): string {
  if (nodes.length === 0) return '';
  const rows = nodes.map(({ group, health, host, isLeader, node, state, status: { report } }) => {
    const { disk, machine } = report ?? {};
    return [
      node,
      group,
      host,
      isLeader ? 'leader' : state,
      health?.version ?? '',
      machine === undefined ? '' : `${machine.coreCount} cores, ${sizeText(machine.memoryBytes)}`,
      disk?.room == null ? '' : `${sizeText(disk.room.freeBytes)} free`,
      disk?.syncMsP50 == null ? '' : durationText(disk.syncMsP50),
    ].map((text) => ({ text }));
  });
  return table(
    ['Node', 'Broker group', 'Host', 'At the start', 'Version', 'Machine', 'Disk', 'Median sync'],
    rows,
  );
}

function factTable(
  { audits, perSecond, plan, processCount, rate, settings }: ProveResult,
  { processes, version }: Pick<CliEnvironment, 'version' | 'processes'>,
): string {
  const facts: readonly (readonly [string, string])[] = [
    ...audits.map(({ name, text }) => [name, text] as const),
    ...(rate === null
      ? []
      : [['search', rateSentence(rate, plan.p99Ms, processCount).replace('\n', '; ')] as const]),
    ['held', rate === null || perSecond === null ? '' : `${countText(perSecond)} sends a second`],
    ...planRows(plan),
    ['allowed', plan.allowed.join(', ')],
    ['client', `mq-raft ${version.mqRaft}, Node.js ${version.node}, ${processes.coreCount} cores`],
    ['settings', settings.join('; ')],
  ];
  const rows = facts.flatMap(([name, text]) => (text === '' ? [] : [[{ text: name }, { text }]]));
  return table([], rows);
}
