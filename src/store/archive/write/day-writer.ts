/** Adds a closed day of the account. */
import type { Data, DayRecord } from '../format/records.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { type ClosedDay, dayStemOf } from '../read/days.ts';
import type { ArchiveWriter } from './archive-writer.ts';

/** @param parts one for each topic; each becomes a line */
export async function putDay(
  writer: ArchiveWriter,
  day: number,
  previous: ClosedDay | null,
  parts: AsyncIterable<{ readonly isBalanced: boolean }>,
): Promise<ClosedDay> {
  const { blockCountMax, blockSizeBytes } = ARCHIVE_LIMITS;
  const objects: Data[] = [];
  let [isBalanced, pending, pendingBytes] = [true, [] as Uint8Array[], 0];
  const flush = async (): Promise<void> => {
    const bytes = Buffer.concat(pending);
    [pending, pendingBytes] = [[], 0];
    for (let at = 0; at < bytes.length; at += blockCountMax * blockSizeBytes)
      objects.push(
        await writer.putData(dayStemOf(day), [
          bytes.subarray(at, at + blockCountMax * blockSizeBytes),
        ]),
      );
  };
  for await (const part of parts) {
    const line = Buffer.from(`${JSON.stringify(part)}\n`);
    isBalanced &&= part.isBalanced;
    pending.push(line);
    pendingBytes += line.length;
    if (pendingBytes >= blockSizeBytes) await flush();
  }
  await flush();
  const record: DayRecord = {
    kind: 'day',
    day,
    previous: previous?.name ?? null,
    isBalanced,
    objects,
  };
  return { ...record, name: await writer.putRecord(dayStemOf(day), record) };
}
