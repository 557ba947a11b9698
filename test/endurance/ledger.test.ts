import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { Ledger } from './ledger.ts';

function ledgerOf(...lines: readonly string[]): Ledger {
  const ledger = new Ledger();
  for (const line of lines) ledger.read(line.replaceAll(' ', '\t'));
  return ledger;
}

test('a delivery may be read before its send, come twice, or be a dead letter', () => {
  const id = 'poisoned/c/0/0/0';
  const ledger = ledgerOf(
    ...[`2 dead ${id} grpc`, `1 sent ${id} 5`, `3 dead ${id} classic`, `4 dead ${id} classic`],
    '5 failed plain/c/0/2/0 timeout',
  );
  deepEqual(ledger.anomalies(), []);
  equal(ledger.counts.deliveredAgain, 1);
});

test('each broken promise is an anomaly', () => {
  const cases = {
    'lost: classic plain/c/0/0/0': ['1 sent plain/c/0/0/0 5', '2 got plain/c/0/0/0 grpc A'],
    'not for this consumer group: rolledBack/c/0/0/0 for grpc': ['2 got rolledBack/c/0/0/0 grpc A'],
    '7 ms early: delayed/c/0/0/9 for grpc': ['2 got delayed/c/0/0/9 grpc A'],
    'stored twice: once/c/0/0/0': ['2 got once/c/0/0/0 grpc A', '3 got once/c/0/0/0 classic B'],
    'damaged: plain/c/0/0/0 for grpc': ['2 damaged plain/c/0/0/0 grpc A'],
    'out of order: lite/c/0/2/0 for lite': [
      ...['1 sent lite/c/0/0/0 5', '2 sent lite/c/0/2/0 5'],
      ...['4 got lite/c/0/0/0 lite A', '3 got lite/c/0/2/0 lite B'],
    ],
  };
  for (const [anomaly, lines] of Object.entries(cases))
    deepEqual(ledgerOf(...lines).anomalies(), [anomaly]);
});
