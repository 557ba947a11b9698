/** The workload `moves`, while the first group's leader is killed and cut off. */
import { deepEqual, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { keyedPrograms } from '../interop/helpers/keyed-clients.ts';
import { checkMoves } from './checkers/moves.ts';
import { readEvidence } from './history/evidence.ts';
import { anomaliesOf, cell, leader } from './smoke-cell.ts';

const programs = await keyedPrograms();

test('ordered topics move under faults, and a group retires', {
  skip: typeof programs === 'string' && programs,
  timeout: 280_000,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-jepsen-moves-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const options = cell(
    [
      [15_000, { kind: 'kill', target: leader, downMs: 500 }],
      [25_000, { kind: 'partition', shape: 'isolate', target: leader, lastsMs: 3_000 }],
    ],
    { workloads: ['moves'], seconds: 35 },
  );
  deepEqual(await anomaliesOf(options, folder), []);
  const { counts } = checkMoves(readEvidence(folder));
  ok(counts['moves']! > 0 && counts['copiesInLaterGroup']! > 0, JSON.stringify(counts));
});
