/** CSV as in RFC 4180, in which no text is a formula for a spreadsheet. */
import { printable } from './printable.ts';

export type CsvValue = string | number | boolean | null;

/** Where a cell may begin, also for a program that splits at semicolons or blanks, before what starts a formula. */
const FORMULA_START = /(?<=^|[\s,;"])(?=[=+\-@|＝＋－＠])/g;

export function csvText(rows: readonly (readonly CsvValue[])[]): string {
  return rows.map((row) => `${row.map(fieldOf).join(',')}\r\n`).join('');
}

function fieldOf(value: CsvValue): string {
  if (typeof value !== 'string') return String(value ?? '');
  const text = printable(value).replace(FORMULA_START, "'");
  return /[\s,;"]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
