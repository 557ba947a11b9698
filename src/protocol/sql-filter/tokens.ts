/** Splits a filter in SQL into words, values and signs. */

import { verbatim, type Worded, worded } from '../failures/reasons.ts';
import { parseSqlNumber, type SqlNumber } from './expression.ts';
import { type Place, SqlFilterError } from './sql-filter-error.ts';

export type Token = Place &
  (
    | { readonly kind: 'name'; readonly name: string }
    /** Keywords are in capitals; the end is the sign `''`. */
    | { readonly kind: 'sign'; readonly sign: string }
    | { readonly kind: 'text'; readonly value: string }
    | { readonly kind: 'number'; readonly value: SqlNumber }
  );

const KEYWORDS: ReadonlySet<string> = new Set([
  'AND',
  'OR',
  'NOT',
  'BETWEEN',
  'IN',
  'IS',
  'NULL',
  'TRUE',
  'FALSE',
  'CONTAINS',
  'STARTSWITH',
  'ENDSWITH',
]);

// Each pattern runs in linear time on any input.
const BLANK = /(?:[ \t\n\r\f]|--[^\n\r]*|\/\*[\s\S]*?\*\/)*/y;
const WORD = /[A-Za-z_$][\w$]*/y;
const TEXT = /'[^']*(?:''[^']*)*'/y;
const NUMBER = /\d+[lL]|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?/y;
const SIGN = /<>|<=|>=|[=<>(),+-]/y;

/** Hints for syntax of other SQL dialects. */
const HINTS: Readonly<Record<string, Worded>> = {
  '!': worded('sqlNotEqual', { sign: '<>' }),
  '"': worded('sqlSingleQuotes'),
  '&': verbatim('AND'),
  '|': verbatim('OR'),
  "'": worded('sqlClosingQuote'),
  '/': worded('sqlCommentEnd'),
};

/** @throws SqlFilterError */
export function tokensOf(source: string): readonly Token[] {
  const tokens: Token[] = [];
  for (let at = blankEnd(source, 0); at < source.length;) {
    const token = tokenAt(source, at);
    tokens.push(token);
    at = blankEnd(source, token.end);
  }
  tokens.push({ kind: 'sign', sign: '', at: source.length, end: source.length });
  return tokens;
}

function tokenAt(source: string, at: number): Token {
  const word = match(WORD, source, at);
  if (word !== null) {
    const place = { at, end: at + word.length };
    const keyword = word.toUpperCase();
    if (KEYWORDS.has(keyword)) return { kind: 'sign', sign: keyword, ...place };
    return { kind: 'name', name: word, ...place };
  }
  const text = match(TEXT, source, at);
  if (text !== null) {
    const value = text.slice(1, -1).replaceAll("''", "'");
    return { kind: 'text', value, at, end: at + text.length };
  }
  const number = match(NUMBER, source, at);
  if (number !== null) return numberToken(source, { at, end: at + number.length });
  const sign = match(SIGN, source, at);
  if (sign !== null) return { kind: 'sign', sign, at, end: at + sign.length };
  const character = String.fromCodePoint(source.codePointAt(at)!); // `at` is before the end
  const expected = HINTS[character] ?? worded('sqlToken');
  throw SqlFilterError.at(source, { at, end: at + character.length }, expected);
}

function numberToken(source: string, place: Place): Token {
  const text = source.slice(place.at, place.end).replace(/[lL]$/, '');
  // RocketMQ reads 010 as 8.
  if (/^0\d/.test(text)) throw SqlFilterError.at(source, place, worded('sqlNoLeadingZero'));
  const value = parseSqlNumber(text);
  if (value === null || value === Infinity) {
    throw SqlFilterError.at(source, place, worded('sqlSmallerNumber'));
  }
  return { kind: 'number', value, ...place };
}

function blankEnd(source: string, at: number): number {
  return at + (match(BLANK, source, at)?.length ?? 0);
}

function match(pattern: RegExp, source: string, at: number): string | null {
  pattern.lastIndex = at;
  return pattern.exec(source)?.[0] ?? null;
}
