/** The workload `machines`: one of three machines with four broker groups loses its power. */
import { deepEqual, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { keyedPrograms } from '../interop/helpers/keyed-clients.ts';
import { checkMachines, MACHINE_TOPICS, outageOf } from './checkers/machines.ts';
import { lookAtMachine } from './harness/machine.ts';
import { readEvidence } from './history/evidence.ts';
import { anomaliesOf, cell } from './smoke-cell.ts';

const programs = await keyedPrograms();
const { namespaces, powerCut } = await lookAtMachine();

test('all leaders leave a machine without power, nothing is lost, and they spread again', {
  skip: typeof programs === 'string' ? programs : (namespaces ?? powerCut ?? false),
  timeout: 280_000,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-jepsen-machines-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  deepEqual(await anomaliesOf(cell([], { workloads: ['machines'], seconds: 45 }), folder), []);
  const evidence = readEvidence(folder);
  for (const topic of MACHINE_TOPICS) {
    const { failedCount, sendCount } = outageOf(evidence, topic);
    ok(failedCount < sendCount, `${topic} is served without the machine`);
  }
  const places = evidence.places.filter(({ node }) => !node.startsWith('d'));
  const { anomalies } = checkMachines({ ...evidence, places });
  deepEqual(new Set(anomalies.map(({ kind }) => kind)), new Set(['too-few-copies']));
});
