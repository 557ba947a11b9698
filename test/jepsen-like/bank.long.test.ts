/** The workload `bank`, while leaders lose power. */
import { deepEqual, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { bankProgram } from '../interop/helpers/foreign-programs.ts';
import { canaryNamed, runOf } from './canaries/cases.ts';
import { checkBank } from './checkers/bank.ts';
import { readEvidence } from './history/evidence.ts';
import { anomaliesOf } from './smoke-cell.ts';

const program = await bankProgram();

test('each transfer is booked once, although handlers are killed and leaders lose power', {
  skip: typeof program === 'string' && program,
  timeout: 280_000,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-jepsen-bank-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  deepEqual(await anomaliesOf(runOf(canaryNamed('keys-forgotten'), false), folder), []);
  const { counts } = checkBank(readEvidence(folder));
  t.diagnostic(JSON.stringify(counts));
  ok(counts['killedHandlers']! > 0 && counts['repeatedEntries']! > 0);
});
