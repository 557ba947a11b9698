import { fail, match } from 'node:assert/strict';
import { test } from 'node:test';
import { ArchiveSimulation, type PlantedBug } from './archive-simulation.ts';

const SEEDS_MAX = 40;
const FINDINGS: Readonly<Record<PlantedBug, RegExp>> = {
  unchecked: /is missing|was modified/,
  eagerRetention: /has a gap/,
  lateCut: /strictly equal/,
};

for (const [bug, finding] of Object.entries(FINDINGS)) {
  test(`the simulation of the archive finds the planted bug ${bug}`, async () => {
    for (let seed = 1; seed <= SEEDS_MAX; seed++) {
      const error = await ArchiveSimulation.run(seed, 40, bug as PlantedBug).then(
        () => null,
        String,
      );
      if (error !== null) return match(error, finding);
    }
    fail('it was not found');
  });
}
