/** Writes a log of one topic, with entries of one shape, and no derived state. */
import { MIB } from '../../src/base/sizes.ts';
import { advance, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import {
  encodeMessageRecord,
  patchPhysicalOffset,
} from '../../src/protocol/message/message-record.ts';
import { BENCH_TOPIC } from '../raw-sender.ts';
import { LogAppender } from './log-appender.ts';

export interface EntryShape {
  readonly bodySizeBytes: number;
  readonly messageCount: number;
}

/** What a leader under load packs: 800 messages of 1 KiB, about 1 MiB. */
export const LARGE_ENTRIES: EntryShape = { bodySizeBytes: 1024, messageCount: 800 };
/** Ordinary traffic: each send is an entry. */
export const SMALL_ENTRIES: EntryShape = { bodySizeBytes: 200, messageCount: 1 };
const QUEUE_COUNT = 8;
/** One write of this size is on its way to the disk while the next is encoded. */
const WRITE_SIZE_BYTES = 3 * MIB;

export interface FilledLog {
  readonly lastIndex: number;
  readonly sizeBytes: number;
  readonly messages: number;
}

/** @param atMs of all messages: two replicas with the same one have the same bytes */
export async function fillLog(
  directory: string,
  nodeId: string,
  segmentSizeBytes: number,
  sizeBytes: number,
  atMs = Date.now(),
  shape = LARGE_ENTRIES,
): Promise<FilledLog> {
  const appender = await LogAppender.open(directory, nodeId, segmentSizeBytes);
  appender.found(atMs);
  appender.addTopic(BENCH_TOPIC, QUEUE_COUNT, atMs);
  const body = Buffer.alloc(shape.bodySizeBytes, 'm');
  let messages = 0;
  let writing = appender.persist();
  while (appender.end < sizeBytes) {
    const writeEnd = Math.min(sizeBytes, appender.end + WRITE_SIZE_BYTES);
    while (appender.end < writeEnd) {
      const length = shape.messageCount;
      addEntry(
        appender,
        Array.from({ length }, () => recordOf(messages++, body, atMs)),
      );
    }
    await writing;
    writing = appender.persist();
  }
  await writing;
  await appender.close();
  return { lastIndex: appender.lastIndex, sizeBytes: appender.end, messages };
}

function addEntry(appender: LogAppender, records: readonly Uint8Array[]): void {
  const sizeBytes = records.reduce((sum, { length }) => sum + length, 0);
  appender.addData(sizeBytes, (bytes, at, physicalOffset) => {
    let usedBytes = 0;
    for (const record of records) {
      bytes.set(record, at + usedBytes);
      patchPhysicalOffset(bytes, at + usedBytes, advance(physicalOffset, usedBytes));
      usedBytes += record.length;
    }
  });
}

function recordOf(number: number, body: Uint8Array, atMs: number): Uint8Array {
  return encodeMessageRecord({
    topic: BENCH_TOPIC,
    queueId: number % QUEUE_COUNT,
    queueOffset: QueueOffset(Math.floor(number / QUEUE_COUNT)),
    physicalOffset: PhysicalOffset(0),
    flag: 0,
    sysFlag: 0,
    bornTimestampMs: atMs,
    bornHost: '127.0.0.1:1234',
    storeTimestampMs: atMs,
    storeHost: '127.0.0.1:10911',
    reconsumeTimes: 0,
    body,
    properties: new Map([['UNIQ_KEY', `fill-${String(number).padStart(12, '0')}`]]),
  });
}
