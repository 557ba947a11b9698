/**
 * Parses durations, sizes, counts, switches and times. Each function returns null for invalid input, so that the caller can name
 * its option or setting.
 */

import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from './durations.ts';

const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  msec: 1,
  millisecond: 1,
  s: SECOND_MS,
  sec: SECOND_MS,
  second: SECOND_MS,
  m: MINUTE_MS,
  min: MINUTE_MS,
  minute: MINUTE_MS,
  h: HOUR_MS,
  hr: HOUR_MS,
  hour: HOUR_MS,
  d: DAY_MS,
  day: DAY_MS,
  w: 7 * DAY_MS,
  week: 7 * DAY_MS,
};

/** As in GNU tools: `k` and `KiB` are 1024, `kB` is 1000. */
const SIZE_UNITS_BYTES: Readonly<Record<string, number>> = {
  b: 1,
  byte: 1,
  bytes: 1,
  k: 1024,
  kib: 1024,
  kb: 1e3,
  m: 1024 ** 2,
  mib: 1024 ** 2,
  mb: 1e6,
  g: 1024 ** 3,
  gib: 1024 ** 3,
  gb: 1e9,
  t: 1024 ** 4,
  tib: 1024 ** 4,
  tb: 1e12,
};

const COUNT_UNITS: Readonly<Record<string, number>> = { k: 1e3, m: 1e6 };

const NUMBER = String.raw`\d+(?:\.\d+)?`;
const DURATION_PART = new RegExp(String.raw`(${NUMBER})\s*([a-z]+)[\s,]*`, 'y');
const QUANTITY = new RegExp(String.raw`^(${NUMBER})\s*([a-z]*)$`);
/** `10,000`, `10_000` and `10 000`, but not `1,5`: that is a fraction in half of the world. */
const GROUPED = /(?<=\d)[,_ ](?=\d{3}(?!\d))/g;
/** A capital M means months in many tools. Behind a larger unit or before seconds it can only mean minutes. */
const MONTHS_OR_MINUTES = new RegExp(
  String.raw`^\W*(${NUMBER})\s*M(?![A-Za-z]|[\s,]*${NUMBER}\s*(?:[Mm]?[Ss]))`,
);
/** `10.000` is ten thousand in half of the world. */
const POINT_GROUPED = /^[1-9]\d{0,2}\.000$/;

/** Says why a duration, size or count can be read in two ways and is therefore refused; null if it cannot. */
export function ambiguityOf(text: string, kind: 'duration' | 'amount'): string | null {
  const clean = text.normalize('NFKC').trim();
  if (POINT_GROUPED.test(clean))
    return `the point could group thousands: write ${clean.replace('.', '')} or ${Number(clean)}`;
  if (kind === 'amount') return null;
  const count = MONTHS_OR_MINUTES.exec(clean)?.[1];
  if (count === undefined) return null;
  return `M could mean months or minutes: write ${Math.ceil(Number(count) * 31)}d or ${count}m`;
}

/**
 * Refuses `6M`. A caller that cannot be given months passes the text in lower case.
 *
 * @param plainUnitMs the unit of a bare number
 */
export function parseDuration(text: string, plainUnitMs: number): number | null {
  if (ambiguityOf(text, 'duration') !== null) return null;
  const clean = cleaned(text);
  if (new RegExp(`^${NUMBER}$`).test(clean)) return whole(Number(clean) * plainUnitMs);
  let ms = 0;
  DURATION_PART.lastIndex = 0;
  for (let at = 0; at < clean.length; at = DURATION_PART.lastIndex) {
    const [, digits, unit = ''] = DURATION_PART.exec(clean) ?? [];
    const unitMs = DURATION_UNITS_MS[unit] ?? DURATION_UNITS_MS[unit.replace(/s$/, '')];
    if (digits === undefined || unitMs === undefined) return null;
    ms += Number(digits) * unitMs;
  }
  return clean === '' ? null : whole(ms);
}

/** Whether the text turns a limit or a period off. */
export function isNone(text: string): boolean {
  return ['none', 'off', 'unlimited'].includes(cleaned(text));
}

/** A duration of a topic, in ms; 0 if it is off. Any other number needs a unit. */
export function parsePeriod(text: string): number | null {
  return isNone(text) || cleaned(text) === '0' ? 0 : parseDuration(text, Number.NaN);
}

/** `2h`, `2h ago` or `-2h`, in ms. A number without a unit is refused. */
export function parseAge(text: string): number | null {
  return parseDuration(text.replace(/^\s*-|\s*ago\s*$/gi, ''), Number.NaN);
}

export function parseSwitch(text: string): boolean | null {
  if (['true', 'yes', 'y', 'on', 'enabled', '1'].includes(cleaned(text))) return true;
  return ['false', 'no', 'n', 'off', 'disabled', '0'].includes(cleaned(text)) ? false : null;
}

/** @returns the size in bytes */
export function parseSize(text: string): number | null {
  return quantity(text, SIZE_UNITS_BYTES);
}

export function parseNumber(text: string): number | null {
  return quantity(text, COUNT_UNITS);
}

/** Returns null if the unit is not a unit of time. */
export function unitMsOf(unit: string): number | null {
  return parseDuration(`1 ${unit}`, 0);
}

/** Converts text to the unit of a setting, such as `1 GiB` to bytes or `30m` to hours. A bare number is in that unit. */
export function parseInUnit(text: string, unit: string): number | null {
  const unitMs = unitMsOf(unit);
  if (ambiguityOf(text, 'amount') !== null) return null;
  if (/^-?\d+(\.\d+)?$/.test(text.trim())) return Number(text);
  if (unit === 'bytes') return parseSize(text);
  if (unitMs === null) return parseNumber(text);
  // No setting in seconds can be months long, so there M means minutes.
  const ms = parseDuration(unit === 'seconds' ? text.toLowerCase() : text, unitMs);
  return ms === null ? null : ms / unitMs;
}

/** Parses a date, or a date and time. Without a time zone it is UTC, like all times that the commands print. */
export function parseTime(text: string): number | null {
  const [, day, clock = '00:00', zone = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(?:[t ]+(\d\d:\d\d(?::\d\d(?:\.\d+)?)?)\s*(z|utc|[+-]\d\d:?\d\d)?)?$/.exec(
      cleaned(text).replaceAll('/', '-'),
    ) ?? [];
  const offset = zone === 'utc' ? 'Z' : zone.toUpperCase().replace(/(\d\d)(\d\d)$/, '$1:$2');
  // Date.parse accepts February 30 as a day in March.
  const dayMs = Date.parse(`${day}T00:00Z`);
  const isDay = dayMs >= 0 && new Date(dayMs).toISOString().startsWith(day ?? '-');
  const atMs = Date.parse(`${day}T${clock}${offset}`);
  return isDay && Number.isFinite(atMs) ? atMs : null;
}

function quantity(text: string, units: Readonly<Record<string, number>>): number | null {
  if (ambiguityOf(text, 'amount') !== null) return null;
  const [, digits, unit = ''] = QUANTITY.exec(cleaned(text).replaceAll(GROUPED, '')) ?? [];
  const factor = unit === '' ? 1 : units[unit];
  return digits === undefined || factor === undefined ? null : whole(Number(digits) * factor);
}

/** Also accepts the full-width digits and letters of Chinese keyboards. */
function cleaned(text: string): string {
  return text.normalize('NFKC').trim().toLowerCase();
}

/** Tolerates floating-point error, but returns null for a real fraction. */
function whole(value: number): number | null {
  const rounded = Math.round(value);
  return Number.isSafeInteger(rounded) && Math.abs(value - rounded) < 1e-3 ? rounded : null;
}

const WRITTEN_UNITS_MS = Object.entries({ d: DAY_MS, h: HOUR_MS, m: MINUTE_MS, s: SECOND_MS });

/** The inverse of {@link parseDuration}, in the largest unit that needs no rounding. */
export function exactDurationText(ms: number): string {
  const [unit, unitMs] = WRITTEN_UNITS_MS.find(([, each]) => ms % each === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}
