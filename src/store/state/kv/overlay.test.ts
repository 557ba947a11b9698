import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryKvStore } from '../../../../test/memory/memory-kv-store.ts';
import { ByteBuilder } from '../../../base/byte-builder.ts';
import { Overlay } from './overlay.ts';
import { ARENA_SIZE_BYTES, ARENA_VALUE_SIZE_BYTES_MIN } from './value-arena.ts';

const aKey = fc
  .tuple(fc.constantFrom('A', 'B'), fc.constantFrom('', '\x00', 'k', 'ÿ'), fc.nat(5))
  .map(([table, middle, last]) => table + middle + String.fromCharCode(last * 50));
const aStep = fc.oneof(
  { weight: 6, arbitrary: fc.tuple(fc.constant('put' as const), aKey, fc.nat(255)) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('delete' as const), aKey, fc.constant(0)) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('commit' as const), aKey, fc.constant(0)) },
);

test('reads see the last change of every row, pending, being committed or committed', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(aStep, { maxLength: 60, size: 'max' }), async (steps) => {
      const store = new MemoryKvStore();
      const overlay = new Overlay(store);
      const model = new Map<string, number>();
      let finish: (() => Promise<void>) | null = null;
      for (const [kind, key, value] of steps) {
        if (kind === 'put') {
          overlay.put(key, Uint8Array.of(value));
          model.set(key, value);
        } else if (kind === 'delete') {
          overlay.delete(key);
          model.delete(key);
        } else if (finish === null) {
          const changes = overlay.freeze();
          finish = () => store.commit(changes);
        } else {
          await finish();
          overlay.thaw();
          finish = null;
        }
        assert.equal(overlay.get(key)?.[0], model.get(key));
        for (const table of ['A', 'B']) {
          const rows = [...overlay.range(`${table}\x00`, `${table}ÿÿ`)];
          const wanted = [...model].filter(([k]) => k >= `${table}\x00` && k < `${table}ÿÿ`);
          assert.deepEqual(
            rows.map((row) => [row.key, row.value[0]]),
            wanted.sort(([a], [b]) => (a < b ? -1 : 1)),
          );
        }
      }
    }),
  );
});

test('values of any size are committed whole, and what was read stays as it was', async () => {
  const aSize = fc.oneof(
    { weight: 9, arbitrary: fc.nat(2).map((more) => ARENA_VALUE_SIZE_BYTES_MIN - 1 + more) },
    { weight: 1, arbitrary: fc.constant(ARENA_SIZE_BYTES / 2) },
  );
  const aCommit = fc.array(fc.tuple(aKey, aSize, fc.nat(255)), { maxLength: 8 });
  await fc.assert(
    fc.asyncProperty(fc.array(aCommit, { minLength: 3, maxLength: 6 }), async (commits) => {
      const store = new MemoryKvStore();
      const overlay = new Overlay(store);
      const reads: (readonly [got: Uint8Array | null | undefined, want: Buffer])[] = [];
      for (const puts of commits) {
        const model = new Map<string, Buffer>();
        for (const [key, sizeBytes, byte] of puts) {
          const value = Buffer.alloc(sizeBytes, byte);
          overlay.put(key, value);
          model.set(key, value);
          const [row] = overlay.range(key, `${key}\x00`);
          reads.push([overlay.get(key), value], [row?.value, value]);
        }
        const changes = overlay.freeze();
        changes.forEach((value, key) => {
          assert.ok(value && model.get(String(key))?.equals(value));
        });
        await store.commit(changes);
        overlay.thaw();
        for (const [key, value] of model) reads.push([store.get(key), value]);
      }
      for (const [got, want] of reads) assert.ok(got && want.equals(got));
    }),
    { numRuns: 30 },
  );
});

const idKey = (producer: string, count: number) => `U${producer}${String(count).padStart(12, '0')}`;
const bytesOf = (key: string) => new ByteBuilder().binary(key);

test('index rows are found exactly when they exist, in whatever order runs of ids come', async () => {
  const aRun = fc.record({
    producer: fc.constantFrom('a', 'b', 'a0'),
    first: fc.nat(300),
    count: fc.nat(100),
    action: fc.constantFrom('read', 'put', 'delete', 'commit'),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(aRun, { maxLength: 40, size: 'max' }), async (runs) => {
      const store = new MemoryKvStore();
      const overlay = new Overlay(store);
      const model = new Set<string>();
      let isFrozen = false;
      for (const { producer, first, count, action } of runs) {
        if (action === 'commit') {
          if (isFrozen) overlay.thaw();
          else await store.commit(overlay.freeze());
          isFrozen = !isFrozen;
        }
        for (let at = first; at < first + count; at++) {
          const key = idKey(producer, at);
          assert.equal(overlay.getIndexRow(bytesOf(key)) !== null, model.has(key), key);
          if (action === 'put') {
            overlay.setIndexRow(bytesOf(key), Uint8Array.of(1));
            model.add(key);
          } else if (action === 'delete') {
            overlay.delete(key);
            model.delete(key);
          }
        }
      }
      assert.deepEqual(
        [...overlay.range('U', 'V')].map(({ key }) => key),
        [...model].sort(),
      );
    }),
  );
});
