/** CSV as in RFC 4180, escaped so that a spreadsheet reads no text as a formula. */
import { printable } from './printable.ts';

export type CsvValue = string | number | boolean | null;

/** Matches before a formula character wherever a cell may begin, even if a program splits at semicolons or blanks. */
const FORMULA_START = /(?<=^|[\s,;"])(?=[=+\-@|＝＋－＠])/g;

export function csvText(rows: readonly (readonly CsvValue[])[]): string {
  return rows.map((row) => `${row.map(fieldOf).join(',')}\r\n`).join('');
}

function fieldOf(value: CsvValue): string {
  if (typeof value !== 'string') return String(value ?? '');
  const text = printable(value).replace(FORMULA_START, "'");
  return /[\s,;"]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
