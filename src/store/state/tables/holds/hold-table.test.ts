import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryKvStore } from '../../../../../test/memory/memory-kv-store.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { Overlay } from '../../kv/overlay.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import { HOLD_KIND, type Hold, HoldTable } from './hold-table.ts';

const TOPIC = 1;
const { delivery, transaction, ended } = HOLD_KIND;

const aStep = fc.record({
  action: fc.constantFrom(
    ...(['add', 'add', 'add', 'remove', 'remove', 'move', 'postpone', 'end'] as const),
    ...(['due', 'due', 'next', 'before', 'commit'] as const),
  ),
  kind: fc.constantFrom(delivery, delivery, delivery, transaction),
  ms: fc.nat(4),
  count: fc.nat(3),
});

test('what a replica has read before changes no answer', async () => {
  const law = fc.asyncProperty(fc.array(aStep, { maxLength: 80, size: 'max' }), async (steps) => {
    const store = new MemoryKvStore();
    const overlay = new Overlay(store);
    const table = new HoldTable(overlay, new RowWriter(), { byNumber: () => null });
    const model = new Map<PhysicalOffset, Hold>();
    for (const [at, { action, kind, ms, count }] of steps.entries()) {
      const end = PhysicalOffset(at);
      const byTime = [...model.values()].sort((a, b) => a.dueMs - b.dueMs || a.holdId - b.holdId);
      const ofKind = byTime.filter(({ holdKind }) => holdKind === kind);
      const open = byTime.filter(({ holdKind }) => holdKind !== ended);
      const hold = open[count];
      if (action === 'add') {
        const place = { holdId: end, physicalOffset: end };
        const added = { ...place, sizeBytes: 1, holdKind: kind, dueMs: ms, rounds: 0, outcome: '' };
        table.add(TOPIC, added);
        model.set(end, added);
      } else if (action === 'due') {
        const due = ofKind.filter(({ dueMs }) => dueMs <= ms).slice(0, count);
        deepEqual(table.due(TOPIC, kind, ms, count), due);
      } else if (action === 'next') {
        deepEqual(table.nextDueMs(TOPIC, kind), ofKind[0]?.dueMs ?? null);
      } else if (action === 'before') {
        const before = open.filter(({ physicalOffset }) => physicalOffset < at - ms);
        before.sort((a, b) => a.physicalOffset - b.physicalOffset);
        deepEqual(table.before(TOPIC, at - ms, count), before.slice(0, count));
      } else if (action === 'commit') {
        await store.commit(overlay.freeze());
        overlay.thaw();
      } else if (hold === undefined) {
        continue;
      } else if (action === 'remove') {
        table.remove(TOPIC, hold);
        model.delete(hold.holdId);
      } else if (action === 'move') {
        table.move(TOPIC, hold, end);
        model.set(hold.holdId, { ...hold, physicalOffset: end });
      } else {
        const changes = { dueMs: ms, holdKind: action === 'end' ? ended : hold.holdKind };
        table.change(TOPIC, hold, changes);
        model.set(hold.holdId, { ...hold, ...changes });
      }
      for (const { holdId } of byTime)
        deepEqual(table.get(TOPIC, holdId), model.get(holdId) ?? null);
    }
  });
  await fc.assert(law, { numRuns: 300 });
});
