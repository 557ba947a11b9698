import { ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import { encodeMessageRecord } from '../../../../protocol/message/message-record.ts';
import { CONSUME_LIMITS, SCAN } from '../../../common/limits/consume.ts';
import type { Condition, Matcher } from './matcher.ts';
import { RecordScan } from './record-scan.ts';

const RECORD = encodeMessageRecord({
  topic: 't',
  queueId: 0,
  queueOffset: QueueOffset(0),
  physicalOffset: PhysicalOffset(0),
  flag: 0,
  sysFlag: 0,
  bornTimestampMs: 0,
  storeTimestampMs: 0,
  reconsumeTimes: 0,
  bornHost: '10.0.0.1:1',
  storeHost: '10.0.0.1:1',
  body: new Uint8Array(),
  properties: new Map(),
});

test('a round reads a bounded share, and lets others work in between', async () => {
  const sizes = fc.constantFrom(100, 10_000, 1_000_000, 4_000_000);
  const readMs = fc.constantFrom(0.05, 0.2, 1);
  const matchMs = fc.constantFrom(0, 0.01, 6);
  await fc.assert(
    fc.asyncProperty(sizes, readMs, matchMs, async (sizeBytes, readMs, matchMs) => {
      let nowMs = 0;
      let readCount = 0;
      let busyFromMs = 0;
      let longestBusyMs = 0;
      const clock: Clock = {
        monotonicMs: () => nowMs,
        wallMs: () => 0,
        setTimer: (_, onFire) => {
          longestBusyMs = Math.max(longestBusyMs, nowMs - busyFromMs);
          busyFromMs = nowMs;
          queueMicrotask(onFire);
          return { cancel: () => undefined };
        },
      };
      const readRecord = async () => {
        readCount++;
        nowMs += readMs;
        return RECORD;
      };
      const condition: Condition = {
        name: 'none',
        takesAll: false,
        glance: () => null,
        matches: () => {
          nowMs += matchMs;
          return false;
        },
      };
      const matcher: Matcher = {
        ...condition,
        condition,
        glance: () => null,
        learn: () => undefined,
      };
      const scan = new RecordScan({ log: { readRecord }, state: { copyOf: () => null } }, clock);
      const unit = {
        physicalOffset: PhysicalOffset(0),
        sizeBytes,
        tagsCode: 0,
        storeTimestampMs: 0,
        orderKey: 0,
      };
      const unread = Array.from({ length: 10_000 }, () => ({ matcher, unit }));
      scan.beginRound();
      while (!scan.isOver) await scan.read(unread);
      ok(readCount <= CONSUME_LIMITS.scannedUnitsMax + SCAN.batchMax);
      ok((readCount - SCAN.batchMax) * sizeBytes <= SCAN.sizeBytesMax);
      ok(longestBusyMs <= SCAN.busyMsMax + SCAN.batchMax * readMs + matchMs);
    }),
  );
});
