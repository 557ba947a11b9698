/** The closed days of the account. Each has lines of JSON, in blocks that may end within a line. */

import { DAY_MS } from '../../../base/durations.ts';
import { dayText } from '../../../base/parse-day.ts';
import { type Archive, orDamage } from '../archive.ts';
import { type DayRecord, dayRecord, FOLDER } from '../format/records.ts';

export type ClosedDay = DayRecord & { readonly name: string };

export function dayStemOf(day: number): string {
  return `${FOLDER.days}/${dayText(day * DAY_MS)}`;
}

async function dayNames(archive: Archive): Promise<readonly string[]> {
  return (await archive.namesIn(FOLDER.days)).filter((name) => name.endsWith('.json'));
}

/** The newest closed day that is undamaged. */
export async function lastClosedDay(archive: Archive): Promise<ClosedDay | null> {
  for (const name of (await dayNames(archive)).toReversed()) {
    const record = await orDamage(name, archive.record(dayRecord, name));
    if (!('error' in record)) return { ...record, name };
  }
  return null;
}

/** @returns null if the archive does not have the day @throws CorruptionError */
export async function closedDay(archive: Archive, day: number): Promise<ClosedDay | null> {
  const names = (await dayNames(archive)).filter((name) => name.startsWith(`${dayStemOf(day)}-`));
  const records = await Promise.all(
    names.map(async (name) => ({
      name,
      ...(await orDamage(name, archive.record(dayRecord, name))),
    })),
  );
  for (const record of records) if (!('error' in record) && record.day === day) return record;
  for (const record of records) if ('error' in record) throw record.error;
  return null;
}

export async function* linesOfDay(
  archive: Archive,
  { objects }: ClosedDay,
): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  for (const object of objects) {
    for (const block of await archive.blocks(object)) {
      const lines = decoder.decode(block, { stream: true }).split('\n');
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? '';
      yield* lines;
    }
  }
}
