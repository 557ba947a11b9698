/** Tables of results, and their place in the manual. */
import { readFileSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';

/** What replaces the first table below a heading. */
export interface Section {
  /** From the root of the repository. */
  readonly page: string;
  readonly heading: string;
  readonly table: string;
  /** The paragraph after the table. It begins with "Measured on". */
  readonly caption?: string;
}

/** @param rows the first is the head. All columns but the first `textCount` hold figures */
export function tableOf(rows: readonly (readonly string[])[], textCount = 1): string {
  const [head = [], ...body] = rows;
  const lineOf = (cells: readonly string[]) =>
    `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|`;
  const rule = `|${head.map((_, at) => (at < textCount ? '---' : '---:')).join('|')}|`;
  return [lineOf(head), rule, ...body.map(lineOf)].join('\n');
}

/** Three significant digits, and at most one decimal. An absent figure gives an empty cell. */
export function cellOf(figure: number | undefined): string {
  if (figure === undefined) return '';
  return figure < 9.95
    ? figure.toFixed(1)
    : Math.round(Number(figure.toPrecision(3))).toLocaleString('en-US');
}

/** @param refusedCount sends that failed in the measured rounds */
export function captionOf(method: string, refusedCount = 0): string {
  const machine = `${cpus().length} cores of ${cpus()[0]?.model.replaceAll(/\((R|TM)\)/g, '')}`;
  const refused = refusedCount === 0 ? '' : ` Sends that failed: ${refusedCount}.`;
  return `Measured on ${machine} with Node.js ${process.versions.node}: ${method}.${refused}`;
}

export function withSection(text: string, { page, heading, table, caption }: Section): string {
  const blocks = text.trimEnd().split('\n\n');
  const headingAt = blocks.indexOf(heading);
  const at = blocks.findIndex((block, each) => each > headingAt && /^[|#]/.test(block));
  if (headingAt < 0 || !blocks[at]?.startsWith('|'))
    throw new Error(`${page} has no table below "${heading}"`);
  const oldCount = blocks[at + 1]?.startsWith('Measured on ') ? 2 : 1;
  const fresh = caption === undefined ? [table] : [table, caption];
  return `${blocks.toSpliced(at, oldCount, ...fresh).join('\n\n')}\n`;
}

export function printSection({ page, heading, table, caption }: Section): void {
  console.log(
    `${page}, "${heading}":\n\n${table}\n${caption === undefined ? '' : `\n${caption}\n`}`,
  );
}

export function writeSection(section: Section): void {
  const path = new URL(`../../${section.page}`, import.meta.url);
  writeFileSync(path, withSection(readFileSync(path, 'utf8'), section));
}
