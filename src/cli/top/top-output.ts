/** One screen of `mq-raft top`. */

import { sizeText } from '../../base/size-text.ts';
import { lagOf, leaderOf, shownState } from '../../client/node-state.ts';
import { jsonLine } from '../output/json.ts';
import { lagText } from '../output/lag-text.ts';
import {
  ageText,
  type Cell,
  type Column,
  cell,
  durationText,
  leftColumns,
  type Paint,
  printable,
  rateText,
  rightColumns,
  tableLines,
  timeText,
  widthOf,
} from '../output/text.ts';
import { shortened } from '../output/width.ts';
import type { Frame, TopicRates } from './sample.ts';

export type View = 'all' | 'nodes' | 'topics' | 'groups';

export interface Screen {
  readonly columns: number;
  readonly rows: number;
  readonly view: View;
  readonly paint: Paint;
}

interface Section {
  readonly name: View;
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
}

/** Lines above each section: a blank line and the titles. */
const SECTION_HEAD_LINES = 2;
const NAME_WIDTH_MIN = 8;
/** Numbers get a fixed width, so that columns stay in place from frame to frame. */
const NUMBER_WIDTH = 8;

export function topLines(frame: Frame, atMs: number, screen: Screen): readonly string[] {
  const { columns, paint, rows, view } = screen;
  const head = [
    paint(shortened(`${timeText(atMs)} UTC  ${totalsText(frame)}`.trimEnd(), columns), 'bold'),
    ...frame.problems.map((problem) => paint(shortened(printable(problem), columns), 'bad')),
  ];
  const sections = sectionsOf(frame).filter(
    (each) => each.rows.length > 0 && (view === 'all' || view === each.name),
  );
  // Short sections leave the lines that they do not need to the longer ones.
  let leftCount = rows - head.length - SECTION_HEAD_LINES * sections.length;
  const shares = new Map<Section, number>();
  for (const section of sections.toSorted((a, b) => a.rows.length - b.rows.length)) {
    const fair = Math.max(1, Math.floor(leftCount / (sections.length - shares.size)));
    const share = Math.min(section.rows.length, fair);
    shares.set(section, share);
    leftCount -= share;
  }
  return [
    ...head,
    ...sections.flatMap((each) => sectionLines(each, shares.get(each) ?? 0, screen)),
  ].slice(0, rows);
}

function totalsText({ groups: consumerGroups, hasRates, problems, topics }: Frame): string {
  if (!hasRates) return problems.length > 0 ? '' : 'measuring ...';
  const total = (field: Exclude<keyof TopicRates, 'topic'>): number =>
    topics.reduce((sum, topic) => sum + topic[field], 0);
  const lag = consumerGroups.reduce((sum, consumerGroup) => sum + consumerGroup.lag, 0);
  const bytes = sizeText(Math.round(total('bytesInPerSecond')));
  return `in ${rateText(total('inPerSecond'))}/s (${bytes}/s)  out ${rateText(total('outPerSecond'))}/s  lag ${lagText(
    lag,
    consumerGroups.some(({ isFiltered }) => isFiltered),
  )}`;
}

function sectionsOf(frame: Frame): readonly Section[] {
  const rate = (perSecond: number): Cell => cell(frame.hasRates ? rateText(perSecond) : '-');
  const numbers = (...titles: string[]) =>
    rightColumns(...titles.map((title) => title.padStart(NUMBER_WIDTH)));
  const nodes = nodesOf(frame).map((node) => [
    cell(frame.brokerGroups.length > 1 ? `${node.brokerGroup}/${node.id}` : node.id),
    cell(node.role ?? '-', node.role === 'leader' ? 'accent' : 'plain'),
    cell(node.state, node.role === null ? 'bad' : 'plain'),
    cell(node.lag ?? '-'),
    cell(node.syncMsP99 === null ? '-' : durationText(node.syncMsP99)),
    cell(node.freeBytes === null ? '-' : sizeText(node.freeBytes)),
  ]);
  const topics = frame.topics.map((topic) => [
    cell(topic.topic),
    rate(topic.inPerSecond),
    cell(frame.hasRates ? sizeText(Math.round(topic.bytesInPerSecond)) : '-'),
    rate(topic.outPerSecond),
  ]);
  const consumerGroups = frame.groups.map((consumerGroup) => [
    consumerGroup.isPaused
      ? cell(`${consumerGroup.group} (paused)`, 'bad')
      : cell(consumerGroup.group),
    cell(
      consumerGroup.memberCount,
      consumerGroup.memberCount === 0 && consumerGroup.lag > 0 ? 'bad' : 'plain',
    ),
    rate(consumerGroup.outPerSecond),
    cell(consumerGroup.inFlightCount),
    cell(lagText(consumerGroup.lag, consumerGroup.isFiltered)),
    cell(consumerGroup.lag === 0 ? '-' : ageText(consumerGroup.lagMs)),
  ]);
  return [
    {
      name: 'nodes',
      rows: nodes,
      columns: [
        ...leftColumns('node', 'role', 'state'),
        ...numbers('behind', 'fsync p99', 'disk free'),
      ],
    },
    {
      name: 'topics',
      rows: topics,
      columns: [...leftColumns('topic'), ...numbers('in/s', 'bytes in/s', 'out/s')],
    },
    {
      name: 'groups',
      rows: consumerGroups,
      columns: [
        ...leftColumns('group'),
        ...rightColumns('members'),
        ...numbers('out/s', 'in flight', 'lag', 'oldest'),
      ],
    },
  ];
}

function sectionLines(
  { columns, name, rows }: Section,
  lineCount: number,
  screen: Screen,
): readonly string[] {
  const shown = rows.length <= lineCount ? rows : rows.slice(0, lineCount - 1);
  const restWidth = widthOf(
    columns.slice(1),
    shown.map((row) => row.slice(1)),
  );
  const nameWidth = Math.max(NAME_WIDTH_MIN, screen.columns - restWidth - '  '.length);
  const fitted = shown.map((row) =>
    row.with(0, cell(shortened(printable(row[0]?.text ?? ''), nameWidth))),
  );
  const more = screen.paint(`  and ${rows.length - shown.length} more ${name}`, 'dim');
  return ['', ...tableLines(columns, fitted, screen.paint), ...(shown === rows ? [] : [more])];
}

function nodesOf({ brokerGroups }: Frame) {
  return brokerGroups.flatMap((brokerGroup) =>
    brokerGroup.nodes.map((node) => ({
      brokerGroup: brokerGroup.group,
      id: node.nodeId,
      role: node.report?.role ?? null,
      state: shownState(node, leaderOf(brokerGroup)),
      lag: lagOf(node.report, leaderOf(brokerGroup)),
      syncMsP99: node.report?.disk.syncMsP99 ?? null,
      freeBytes: node.report?.disk.room?.freeBytes ?? null,
    })),
  );
}

export function topJson(frame: Frame, atMs: number): string {
  const rate = (perSecond: number): number | null =>
    frame.hasRates ? Number(perSecond.toFixed(1)) : null;
  return jsonLine({
    kind: 'top',
    sampledAt: new Date(atMs).toISOString(),
    problems: frame.problems,
    nodes: nodesOf(frame).map((node) => ({
      ...node,
      lag: node.lag?.toString() ?? null,
      freeBytes: node.freeBytes?.toString() ?? null,
    })),
    topics: frame.topics.map((topic) => ({
      name: topic.topic,
      inPerSecond: rate(topic.inPerSecond),
      bytesInPerSecond: rate(topic.bytesInPerSecond),
      outPerSecond: rate(topic.outPerSecond),
    })),
    groups: frame.groups.map(
      ({
        group: consumerGroup,
        inFlightCount,
        isPaused,
        lag,
        lagMs,
        memberCount,
        outPerSecond,
      }) => ({
        name: consumerGroup,
        isPaused: isPaused === true,
        memberCount,
        outPerSecond: rate(outPerSecond),
        inFlightCount,
        lag: String(lag),
        lagMs,
      }),
    ),
  });
}
