/** The workload `sites`: a slow link that is cut under the two-site rule, a failover, and `site reconcile`. */
import { deepEqual, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { keyedPrograms } from '../interop/helpers/keyed-clients.ts';
import { checkSites } from './checkers/sites.ts';
import { lookAtMachine } from './harness/machine.ts';
import { readEvidence } from './history/evidence.ts';
import { anomaliesOf, cell } from './smoke-cell.ts';

const programs = await keyedPrograms();
const { namespaces } = await lookAtMachine();

test('two sites lose nothing under the rule, and what a failover loses is listed and sent again', {
  skip: typeof programs === 'string' ? programs : (namespaces ?? false),
  timeout: 280_000,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-jepsen-sites-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  deepEqual(await anomaliesOf(cell([], { workloads: ['sites'], seconds: 5 }), folder), []);
  const evidence = readEvidence(folder);
  const { counts } = checkSites(evidence);
  ok(counts['cuts']! > 0 && counts['acknowledgedAndLost']! > 0, JSON.stringify(counts));
  const { anomalies } = checkSites({ ...evidence, reconciled: [] });
  deepEqual(new Set(anomalies.map(({ kind }) => kind)), new Set(['unlisted']));
});
