/** Tables and text formatting. Widths count terminal columns; colour is added after padding. */

import { printable } from '../../base/printable.ts';
import type { Located } from '../../client/every-group.ts';
import { displayWidth } from './width.ts';

const GROUP_COLUMN: Column = { title: 'broker group', align: 'left' };

/** The broker-group column of queue tables, shown if the cluster has several broker groups. */
export function groupColumn(queues: readonly Located<object>[]): readonly Column[] {
  return queues.some(({ brokerGroup }) => brokerGroup !== undefined) ? [GROUP_COLUMN] : [];
}

export function groupCell({ brokerGroup }: Located<object>): readonly Cell[] {
  return brokerGroup === undefined ? [] : [cell(brokerGroup)];
}

export type Style = 'plain' | 'bold' | 'dim' | 'good' | 'bad' | 'accent';

export interface Cell {
  readonly text: string;
  readonly style: Style;
}

export interface Column {
  readonly title: string;
  readonly align: 'left' | 'right';
}

const CODES: Readonly<Record<Style, string>> = {
  plain: '',
  bold: '\u001b[1m',
  dim: '\u001b[2m',
  good: '\u001b[32m',
  bad: '\u001b[31m',
  accent: '\u001b[36m',
};
const RESET = '\u001b[0m';
const GAP = '  ';

/** Applies a style, if colour is enabled. */
export type Paint = (text: string, style: Style) => string;

export const plainPaint: Paint = (text) => text;
const colourPaint: Paint = (text, style) =>
  style === 'plain' || text === '' ? text : `${CODES[style]}${text}${RESET}`;

/** https://no-color.org: any value that is not empty switches colour off. */
export function paintFor(
  output: { readonly isTty: boolean },
  variables: Readonly<Record<string, string | undefined>>,
): Paint {
  const isOff = (variables['NO_COLOR'] ?? '') !== '' || variables['TERM'] === 'dumb';
  return output.isTty && !isOff ? colourPaint : plainPaint;
}

export function cell(text: string | number, style: Style = 'plain'): Cell {
  return { text: String(text), style };
}

/** A title line and one line for each row, indented by two, without trailing blanks. */
export function tableLines(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
  paint: Paint,
): readonly string[] {
  const titles = columns.map(({ title }) => cell(title, 'dim'));
  const widths = columnWidths(columns, rows);
  return [titles, ...rows].map((row) => {
    const padded = row.map(({ text, style }, i) => {
      const blanks = ' '.repeat((widths[i] ?? 0) - displayWidth(text));
      const painted = paint(text, style);
      if (columns[i]?.align === 'right') return blanks + painted;
      return i === row.length - 1 ? painted : painted + blanks;
    });
    return `${GAP}${padded.join(GAP)}`.trimEnd();
  });
}

/** Columns that a table may omit. */
export interface Omissions {
  /** Titles of columns that are always omitted. */
  readonly useless?: readonly string[];
  /** Titles of columns to drop, in this order, until the table fits. */
  readonly dispensable: readonly string[];
}

/** Like `tableLines`, but drops columns to fit `width`. */
export function fittingTable(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
  { useless = [], dispensable }: Omissions,
  width: number,
  paint: Paint,
): readonly string[] {
  for (let count = 0; ; count++) {
    const gone = [...useless, ...dispensable.slice(0, count)];
    const isKept = (_: unknown, i: number): boolean => !gone.includes(columns[i]?.title ?? '');
    const kept = columns.filter(isKept);
    const cells = rows.map((row) => row.filter(isKept));
    const isLast = count === dispensable.length;
    if (isLast || widthOf(kept, cells) <= width) return tableLines(kept, cells, paint);
  }
}

/** Width of the table's longest line. */
export function widthOf(columns: readonly Column[], rows: readonly (readonly Cell[])[]): number {
  return columnWidths(columns, rows).reduce((sum, width) => sum + GAP.length + width, 0);
}

function columnWidths(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
): readonly number[] {
  return columns.map(({ title }, i) =>
    rows.reduce((widest, row) => Math.max(widest, displayWidth(row[i]?.text ?? '')), title.length),
  );
}

export function leftColumns(...titles: readonly string[]): readonly Column[] {
  return titles.map((title) => ({ title, align: 'left' }));
}

export function rightColumns(...titles: readonly string[]): readonly Column[] {
  return titles.map((title) => ({ title, align: 'right' }));
}

const TIME_CHARACTERS = 'yyyy-mm-dd hh:mm:ss'.length;

/** Formats a time in UTC, to the second. */
export function timeText(atMs: number): string {
  return new Date(atMs).toISOString().replace('T', ' ').slice(0, TIME_CHARACTERS);
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Three significant digits: `0.19 ms`, `12.4 ms`, `1.20 s`. */
export function durationText(ms: number): string {
  if (ms >= 1000) return `${(ms / 1000).toFixed(ms >= 10_000 ? 1 : 2)} s`;
  return `${ms.toFixed(ms >= 100 ? 0 : ms >= 10 ? 1 : 2)} ms`;
}

/** The two largest units: `45s`, `3m07s`, `2h05m`, `4d03h`. */
export function ageText(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  const padded = (count: number): string => String(count).padStart(2, '0');
  if (minutes === 0) return `${seconds}s`;
  if (hours === 0) return `${minutes}m${padded(seconds % 60)}s`;
  if (hours < 24) return `${hours}h${padded(minutes % 60)}m`;
  return `${Math.floor(hours / 24)}d${padded(hours % 24)}h`;
}

export function rateText(perSecond: number): string {
  return perSecond.toFixed(perSecond > 0 && perSecond < 10 ? 1 : 0);
}

/** Wraps between words; a word longer than `width` gets its own line. */
export function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && displayWidth(line) + 1 + displayWidth(word) > width) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, line];
}

export { printable };
