import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { PhysicalOffset } from '../../../../base/units.ts';
import { readRecordsUnlessGone } from './message-reader.ts';

test('records read together are those read one by one, with one read for each run', () => {
  const shape = fc.record({ gapBytes: fc.nat(1), sizeBytes: fc.integer({ min: 1, max: 9 }) });
  const bytes = Uint8Array.from({ length: 200 }, (_, at) => at);
  return fc.assert(
    fc.asyncProperty(fc.array(shape, { maxLength: 20 }), async (shapes) => {
      let [end, readCount] = [0, 0];
      const units = shapes.map(({ gapBytes, sizeBytes }) => {
        end += gapBytes + sizeBytes;
        return { physicalOffset: PhysicalOffset(end - sizeBytes), sizeBytes };
      });
      const readRecord = async (at: number, sizeBytes: number) => {
        readCount++;
        return bytes.subarray(at, at + sizeBytes);
      };
      const together = await readRecordsUnlessGone(
        { log: { readRecord }, state: { copyOf: () => null } },
        units,
      );
      strictEqual(readCount, shapes.filter(({ gapBytes }, at) => at === 0 || gapBytes > 0).length);
      const alone = units.map((unit) => readRecord(unit.physicalOffset, unit.sizeBytes));
      deepStrictEqual(together, await Promise.all(alone));
    }),
  );
});
