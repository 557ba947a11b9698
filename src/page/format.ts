/** Numbers and times as people read them. */

import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../base/durations.ts';
import { sizeText } from '../base/size-text.ts';
import type { Worded } from '../protocol/failures/reasons.ts';
import type { Words } from './words.ts';

export { sizeText };

export function countText(count: number, { locale }: Words): string {
  return count.toLocaleString(locale);
}

export function rateText(perSecond: number, { locale }: Words): string {
  return perSecond.toLocaleString(locale, { maximumFractionDigits: perSecond < 10 ? 1 : 0 });
}

const UNITS = [
  ['day', DAY_MS],
  ['hour', HOUR_MS],
  ['minute', MINUTE_MS],
  ['second', SECOND_MS],
  ['millisecond', 1],
] as const;

/** A measured duration, in its two largest units: `1 day 23 hours`. */
export function durationText(ms: number, words: Words): string {
  const largest = UNITS.findIndex(([, unitMs]) => ms >= unitMs);
  const stepMs = Math.max(SECOND_MS, UNITS[largest + 1]?.[1] ?? 0);
  return periodText(ms < SECOND_MS ? 0 : ms - (ms % stepMs), words);
}

/** A duration that somebody has set, without rounding. */
export function periodText(ms: number, { locale }: Words): string {
  const text = (value: number, unit: string): string =>
    value.toLocaleString(locale, { style: 'unit', unit, unitDisplay: 'long' });
  const parts = UNITS.flatMap(([unit, unitMs], at) => {
    const value = Math.floor((ms % (UNITS[at - 1]?.[1] ?? Infinity)) / unitMs);
    return value === 0 ? [] : text(value, unit);
  });
  return parts.join(' ') || text(0, 'second');
}

/** A disk latency: `0.42 ms`. */
export function msText(ms: number, { locale }: Words): string {
  return `${ms.toLocaleString(locale, { maximumSignificantDigits: 2 })} ms`;
}

const two = (value: number): string => String(value).padStart(2, '0');

/** `2026-12-23 19:44:06`, the same in every language. */
export function timeText(atMs: number): string {
  const at = new Date(atMs);
  const day = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
  return `${day} ${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
}

/** `2026-12-23 19:44:06.250` */
export function preciseTimeText(atMs: number): string {
  return `${timeText(atMs)}.${String(atMs % 1_000).padStart(3, '0')}`;
}

/** Translates a failure by its reason. Text without one, such as an event of an early release, stays as it is. */
export function failureText({ message, reason }: Worded, words: Words): string {
  return (reason && words.reason(reason, message)) ?? message;
}

/** The error in the page's language; empty if the server gave no answer. An untranslated sentence is explained by its code. */
export function errorText(failure: Worded & { readonly code: string }, words: Words): string {
  const { code, message } = failure;
  const text = failureText(failure, words);
  const title = words.codes.errors[code];
  return plainText(text === message && title !== undefined ? `${title}：${text}` : text);
}

/** 32 hexadecimal digits. `crypto.randomUUID` is missing on a page without HTTPS. */
export function newId(): string {
  const bytes = [...crypto.getRandomValues(new Uint8Array(16))];
  return bytes.map((byte) => byte.toString(16).padStart(2, '0').toUpperCase()).join('');
}

/** Makes control characters and bidirectional marks visible. */
export function plainText(text: string): string {
  return text.replace(HIDDEN, (hidden) => {
    const code = hidden.codePointAt(0) ?? 0;
    return code < 0x20 ? String.fromCodePoint(0x2400 + code) : '\u{fffd}';
  });
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
const HIDDEN = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;
