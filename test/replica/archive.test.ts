import { ok } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../extent.ts';
import { ArchiveSimulation } from './archive-simulation.ts';

const FIRST_SEED = Number(process.env['ARCHIVE_SEED'] ?? 1);
const RUNS = Number(process.env['ARCHIVE_RUNS'] ?? extent(2, 40));
const STEPS = 40;

test('law: at any cut, the archive restores the state that the group had there', async () => {
  const totals = new Map<string, number>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++) {
    const seen = await ArchiveSimulation.run(seed, STEPS).catch((error: unknown) => {
      throw new Error(`ARCHIVE_SEED=${seed} ARCHIVE_RUNS=1`, { cause: error });
    });
    for (const [name, count] of Object.entries(seen))
      totals.set(name, (totals.get(name) ?? 0) + count);
  }
  if (RUNS >= 40) for (const [name, count] of totals) ok(count > 0, `no run had ${name}`);
});
