import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryKvStore } from '../../../../../test/memory/memory-kv-store.ts';
import { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { Overlay } from '../../kv/overlay.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import { DedupWindow } from './dedup-window.ts';
import { IndexTerms } from './index-terms.ts';
import { MessageList } from './message-list.ts';

const BOUNDS = { countMin: 20, countMax: 150, ageMsMax: 40 };
const OFFSET_STEP = 100;

test('the window starts at the first message that is not one too many and not too old', async () => {
  const aTimeStep = fc.oneof(
    { weight: 20, arbitrary: fc.constant(0) },
    { weight: 3, arbitrary: fc.integer({ min: -5, max: 5 }) },
    { weight: 1, arbitrary: fc.integer({ min: -90, max: 60 }) },
  );
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.tuple(aTimeStep, fc.nat(30)), { minLength: 300, maxLength: 600 }),
      async (steps) => {
        const store = new MemoryKvStore();
        let overlay = new Overlay(store);
        let messageList = new MessageList(overlay, new RowWriter());
        let window = new DedupWindow(overlay, new RowWriter(), messageList, BOUNDS);
        const timesMs: number[] = [];
        let timeMs = 1_000;
        let head = 0;
        for (const [step, reopen] of steps) {
          timeMs += step;
          timesMs.push(Math.max(timeMs, timesMs.at(-1) ?? 0));
          const place = {
            physicalOffset: PhysicalOffset(timesMs.length * OFFSET_STEP),
            storeTimestampMs: timeMs,
            queueId: 0,
            queueOffset: QueueOffset(timesMs.length - 1),
          };
          messageList.append(1, place, new IndexTerms());
          window.follow();

          const oldestMs = timesMs.at(-1)! - BOUNDS.ageMsMax;
          const isTooOld = () => timesMs[head]! < oldestMs;
          while (timesMs.length - head > BOUNDS.countMin && isTooOld()) head++;
          head = Math.max(head, timesMs.length - BOUNDS.countMax);
          assert.equal(window.startOffset, (head + 1) * OFFSET_STEP);

          if (reopen > 0) continue;
          messageList.writeDirty();
          window.writeDirty();
          await store.commit(overlay.freeze());
          overlay = new Overlay(store);
          messageList = new MessageList(overlay, new RowWriter());
          window = new DedupWindow(overlay, new RowWriter(), messageList, BOUNDS);
          assert.equal(window.startOffset, (head + 1) * OFFSET_STEP);
        }
      },
    ),
    { numRuns: 30 },
  );
});
