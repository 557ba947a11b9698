import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { BANK_TOPICS } from '../history/bank.ts';
import { checkBank } from './bank.ts';
import { evidence, operation, replica, stored } from './made-evidence.ts';

const [TRANSFER, DEBIT, CREDIT] = ['t0:a1:a2:5', 'debit-t0:a1:-5', 'credit-t0:a2:5'] as const;

for (const [what, ids, want] of [
  ['accepts a transfer that is booked once', [TRANSFER, DEBIT, CREDIT], []],
  ['finds a second transfer', [TRANSFER, TRANSFER, DEBIT, CREDIT], ['duplicate']],
  ['finds a second debit', [TRANSFER, DEBIT, DEBIT, CREDIT], ['duplicate', 'wrong-balance']],
  ['finds a missing credit', [TRANSFER, DEBIT], ['lost-write', 'wrong-balance']],
  ['finds an entry without a transfer', [TRANSFER, DEBIT, CREDIT, 'credit-t1:a3:1'], ['phantom']],
] as const) {
  test(`the bank's checker ${what}`, () => {
    const { transfers, ledger } = BANK_TOPICS;
    const messages = [{ id: TRANSFER, sequence: 0 }];
    const operations = [
      operation({ verb: 'send', topic: transfers, producer: 'p', messages, receipts: [] }),
    ];
    const places = ids.flatMap((id, at) =>
      stored(id, at, { topic: id === TRANSFER ? transfers : ledger }),
    );
    const { anomalies } = checkBank(evidence({ operations, places, replicas: [replica('n1')] }));
    deepEqual(
      anomalies.map(({ kind }) => kind),
      want,
    );
  });
}
