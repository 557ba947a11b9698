/** The figures of a machine's power cut. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Outcome } from '../history/operation.ts';
import { outageOf } from './machines.ts';
import { evidence, operation, TOPIC } from './made-evidence.ts';

function sent(producer: string, to: number, outcome: Outcome = 'ok') {
  const action = { verb: 'send', topic: TOPIC, producer, messages: [], receipts: [] } as const;
  return operation(action, { to, outcome });
}

function outageIn(...operations: readonly ReturnType<typeof sent>[]) {
  const cut = { row: '', kind: 'powerCut', targets: [], note: '', skipped: null };
  const faults = [{ ...cut, beginMs: 100, endMs: 200 }];
  return outageOf(evidence({ operations, faults }), TOPIC);
}

test('the gap is that of the key that waited longest, and only sends during the cut count', () => {
  const others = [110, 140, 170, 190].map((atMs) => sent('b', atMs));
  const own = [sent('a', 90, 'info'), sent('a', 130, 'info'), sent('a', 160), sent('a', 210)];
  deepEqual(outageIn(...own, ...others), { gapMs: 60, failedCount: 1, sendCount: 6 });
});

test('a key that is not acknowledged until the power returns has the whole cut as its gap', () => {
  deepEqual(outageIn(sent('a', 90), sent('b', 150)).gapMs, 100);
});
