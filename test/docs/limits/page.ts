/** The form of docs/limits.md and docs/internals/limits.md. */
import { GIB, KIB, MIB } from '../../../src/base/sizes.ts';

export type Row = readonly [what: string, value: string, beyond: string, setting?: string];

interface InnerRow {
  readonly inner: Row;
}

/** A bound that ordinary use does not reach, or that a client or command handles by itself. It goes to the contributors' page. */
export const inner = (row: Row): InnerRow => ({ inner: row });

export interface Section {
  readonly title: string;
  readonly text?: string;
  readonly rows: readonly (Row | InnerRow)[];
}

export const count = (value: number): string => value.toLocaleString('en-US');

export function size(sizeBytes: number): string {
  if (sizeBytes >= GIB && sizeBytes % GIB === 0) return `${sizeBytes / GIB} GiB`;
  if (sizeBytes >= MIB && sizeBytes % (MIB / 2) === 0) return `${sizeBytes / MIB} MiB`;
  return sizeBytes % KIB === 0 ? `${count(sizeBytes / KIB)} KiB` : `${count(sizeBytes)} bytes`;
}

const MS_PER_UNIT = { days: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000 };

export function time(ms: number): string {
  for (const [unit, unitMs] of Object.entries(MS_PER_UNIT)) {
    if (ms % unitMs === 0 && (unit !== 'days' || ms > unitMs)) return `${ms / unitMs} ${unit}`;
  }
  return `${count(ms)} ms`;
}

const GENERATED =
  '<!-- Generated from the constants by test/docs/limits/. To update: UPDATE=1 npm run test:only -- limits-page -->';

const USERS_HEAD = `# Limits

${GENERATED}

Counts apply to one broker group, and connections and memory to one node. Where a setting is named, the value is its default; the
others are fixed. A refused request changes nothing. "Busy" is a refusal that may be retried. [Quotas](quotas.md) add limits of your own,
and [inner bounds](internals/limits.md) has those of frames, buffers and lists.
`;

const INNER_HEAD = `# Inner bounds

${GENERATED}

Ordinary use does not reach these bounds, or a client or command handles them by itself. The sections are those of the users' [limits](../limits.md).
`;

export const usersRowsOf = ({ rows }: Section): readonly Row[] =>
  rows.flatMap((row) => ('inner' in row ? [] : [row]));

const innerRowsOf = ({ rows }: Section): readonly Row[] =>
  rows.flatMap((row) => ('inner' in row ? [row.inner] : []));

export const usersPageOf = (sections: readonly Section[]): string =>
  USERS_HEAD + sections.map((section) => tableOf(section, usersRowsOf(section))).join('');

export const innerPageOf = (sections: readonly Section[]): string =>
  INNER_HEAD + sections.map((section) => tableOf(section, innerRowsOf(section))).join('');

function tableOf({ title, text }: Section, rows: readonly Row[]): string {
  if (rows.length === 0) return '';
  const lines = rows.map(([what, value, beyond, setting]) => {
    const link = setting === undefined ? '' : ` ([\`${setting}\`](configuration.md#${setting}))`;
    return `| ${what} | ${value}${link} | ${beyond} |\n`;
  });
  const lead = text === undefined ? '' : `${text}\n\n`;
  return `\n## ${title}\n\n${lead}| Limit | Value | Beyond it |\n|---|---|---|\n${lines.join('')}`;
}
