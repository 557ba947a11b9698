import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { parseDuration, parseNumber, parseSize, parseTime } from './quantities.ts';

const SECOND_MS = 1_000;

test('a duration as people write it', () => {
  const forms: readonly (readonly [string, number | null])[] = [
    ['500ms', 500],
    ['5', 5_000],
    ['0.5', 500],
    [' 5 s ', 5_000],
    ['5 seconds', 5_000],
    ['2 min', 120_000],
    ['2H', 7_200_000],
    ['2 Min', 120_000],
    ['500MS', 500],
    ['1H30M', 5_400_000],
    ['2M30S', 150_000],
    ...['6M', '6 M', '1.5M', '６Ｍ', '6M15d', '1M 2H'].map((text) => [text, null] as const),
    ['1h30m', 5_400_000],
    ['1 hour, 30 minutes', 5_400_000],
    ['1.5h', 5_400_000],
    ['7d', 604_800_000],
    ['1 week', 604_800_000],
    ['３０ｓ', 30_000],
    ...['', 's', '5x', '-5s', '5s5', '1,5s', '5 s x', '1e3'].map((text) => [text, null] as const),
  ];
  for (const [text, ms] of forms) equal(parseDuration(text, SECOND_MS), ms, `'${text}'`);
});

test('a size as people write it', () => {
  const forms: readonly (readonly [string, number | null])[] = [
    ['1024', 1024],
    ['10,000', 10_000],
    ['10_000', 10_000],
    ['1k', 1024],
    ['1 KiB', 1024],
    ['1kB', 1000],
    ['1.5 MiB', 1_572_864],
    ['4M', 4_194_304],
    ['4 GB', 4_000_000_000],
    ['12 bytes', 12],
    ...['', 'k', '1,5k', '0.3', '-1', '1 x', '1e3'].map((text) => [text, null] as const),
  ];
  for (const [text, bytes] of forms) equal(parseSize(text), bytes, `'${text}'`);
});

test('a count as people write it', () => {
  const forms: readonly (readonly [string, number | null])[] = [
    ['100000', 100_000],
    ['100,000', 100_000],
    ['1 000 000', 1_000_000],
    ['10k', 10_000],
    ['1.5M', 1_500_000],
    ['10.0', 10],
    ['10.000', null],
    ...['', '1.5', '1,5', '1KiB', '９９９９９９９９９９９９９９９９９'].map(
      (text) => [text, null] as const,
    ),
  ];
  for (const [text, count] of forms) equal(parseNumber(text), count, `'${text}'`);
});

test('a time as people write it; without a zone it is UTC', () => {
  const atMs = Date.UTC(2026, 10, 20, 10, 3);
  const forms: readonly (readonly [string, number | null])[] = [
    ['2026-11-20T10:03:00Z', atMs],
    ['2026-11-20t10:03:00.000z', atMs],
    ['2026-11-20 10:03:00', atMs],
    ['2026-11-20 10:03', atMs],
    ['2026/11/20 10:03 UTC', atMs],
    ['2026-11-20T18:03+08:00', atMs],
    ['2026-11-20 18:03 +0800', atMs],
    ['2026-11-20', Date.UTC(2026, 10, 20)],
    ...['', '2026-02-30', '2026-13-01', '2026-11-20 25:00', '20.11.2026', 'yesterday'].map(
      (text) => [text, null] as const,
    ),
  ];
  for (const [text, ms] of forms) equal(parseTime(text), ms, `'${text}'`);
});

test('law: what a program prints is read as the same value', () => {
  fc.assert(
    fc.property(fc.nat(), fc.date({ min: new Date(0), noInvalidDate: true }), (count, at) => {
      equal(parseDuration(`${count}ms`, SECOND_MS), count);
      equal(parseSize(String(count)), count);
      equal(parseNumber(count.toLocaleString('en')), count);
      if (at.getUTCFullYear() <= 9999) equal(parseTime(at.toISOString()), at.getTime());
    }),
  );
});
