import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { addLatencies, type Latencies, quantileMs, recordLatency } from './latencies.ts';
import { type FindingKind, Ledger } from './ledger.ts';

function aLedger() {
  const found: FindingKind[] = [];
  const ledger = new Ledger({
    finishedCountMax: 2,
    fateOf: (id) => (id === 'stranger' ? 'unsent' : 'consumed'),
    onFinding: ({ kind }) => found.push(kind),
  });
  const send = (...[id, sending]: Parameters<Ledger['sending']>): void => {
    ledger.sending(id, sending);
    ledger.answered(id, 'acknowledged');
  };
  const get = (id: string, place: string | null, askedAtMs = 10, isIntact = true): void =>
    ledger.delivered(id, { place, askedAtMs, atMs: askedAtMs + 5, isIntact });
  return { found, get, ledger, send };
}

const GROUP = { messageGroup: 'g' };
const CASES: readonly [string, (it: ReturnType<typeof aLedger>) => unknown, FindingKind[]][] = [
  [
    'a message may come again until it is acknowledged',
    (it) => [it.send('a'), it.get('a', '0'), it.get('a', '0')],
    [],
  ],
  [
    'it must not come to a poll that began after that',
    (it) => [
      it.send('a'),
      it.get('a', '0'),
      it.ledger.confirmed('a', '0', 20),
      it.get('a', '0', 21),
    ],
    ['redelivered'],
  ],
  [
    'a poll that began before may still bring it',
    (it) => [
      it.send('a'),
      it.get('a', '0'),
      it.ledger.confirmed('a', '0', 20),
      it.get('a', '0', 19),
    ],
    [],
  ],
  [
    'a delivery without a place is the same copy',
    (it) => [
      it.send('a'),
      it.get('a', '0'),
      it.ledger.confirmed('a', '0', 20),
      it.get('a', null, 21),
    ],
    ['redelivered'],
  ],
  [
    'one try has one place',
    (it) => [it.send('a'), it.get('a', '0'), it.get('a', '1')],
    ['storedTwice'],
  ],
  [
    'a retried send may have two',
    (it) => [
      it.send('a'),
      it.ledger.retrying('a'),
      it.get('a', '0'),
      it.ledger.confirmed('a', '0', 20),
      it.get('a', '1', 30),
    ],
    [],
  ],
  [
    'a message group keeps its order',
    (it) => [it.send('a', GROUP), it.send('b', GROUP), it.get('b', '1'), it.get('a', '0')],
    ['reordered'],
  ],
  [
    'but not for a send without an answer',
    (it) => [
      it.ledger.sending('a', GROUP),
      it.ledger.answered('a', 'unknown'),
      it.send('b', GROUP),
      it.get('b', '0'),
      it.get('a', '1'),
    ],
    [],
  ],
  ['a delayed message waits', (it) => [it.send('a', { dueAtMs: 16 }), it.get('a', '0')], ['early']],
  ['until it is due', (it) => [it.send('a', { dueAtMs: 15 }), it.get('a', '0')], []],
  [
    'a rollback hides a message',
    (it) => [it.ledger.sending('a'), it.ledger.answered('a', 'aborted'), it.get('a', '0')],
    ['rolledBack'],
  ],
  [
    'also before the rollback is answered',
    (it) => [it.ledger.sending('a'), it.get('a', '0'), it.ledger.answered('a', 'aborted')],
    ['rolledBack'],
  ],
  ['a body stays as it is', (it) => [it.send('a'), it.get('a', '0', 10, false)], ['damaged']],
  ['nothing comes unsent', (it) => it.get('stranger', '0'), ['unsent']],
];

for (const [what, act, want] of CASES) {
  test(`Ledger: ${what}`, () => {
    const it = aLedger();
    act(it);
    deepEqual(it.found, want);
  });
}

test('Ledger: only an acknowledged message is owed, even if it comes before its answer', () => {
  const { get, ledger, send } = aLedger();
  for (const id of ['quick', 'unknown', 'open']) ledger.sending(id);
  get('quick', '0');
  ledger.answered('quick', 'acknowledged');
  ledger.answered('unknown', 'unknown');
  send('missing');
  deepEqual([[...ledger.owed()], ledger.counts.owed], [['missing'], 1]);
});

test('Ledger: it forgets finished messages but no missing one, and still notices a return', () => {
  const { found, get, ledger, send } = aLedger();
  send('missing');
  for (let at = 0; at < 1_000; at++) {
    send(`m${at}`);
    get(`m${at}`, `${at}`);
    ledger.confirmed(`m${at}`, `${at}`, 20);
  }
  equal(ledger.openCount, 1);
  // A remembered message would be "stored twice".
  get('m0', 'elsewhere');
  deepEqual([found, [...ledger.owed()]], [['redelivered'], ['missing']]);
});

test('latencies of two processes add up to quantiles within 4 %', () => {
  const [sum, more]: [Latencies, Latencies] = [[], []];
  equal(quantileMs(sum, 0.99), null);
  for (let ms = 1; ms <= 1_000; ms++) recordLatency(ms % 2 === 0 ? sum : more, ms);
  addLatencies(sum, structuredClone(more));
  for (const share of [0.5, 0.99, 1]) {
    const ratio = (quantileMs(sum, share) ?? 0) / (1_000 * share);
    ok(ratio >= 1 && ratio <= 1.04, `${share}: ${ratio}`);
  }
});

test('a part makes the others of its bundle owed, also without an answer', () => {
  const { get, ledger } = aLedger();
  for (const bundle of [
    ['a', 'b', 'c'],
    ['x', 'y'],
  ]) {
    for (const id of bundle) ledger.sending(id, { bundle });
    for (const id of bundle) ledger.answered(id, 'unknown');
  }
  const open = () => [ledger.counts.owed, ...ledger.missingParts()];
  deepEqual(open(), [0]);
  get('b', '0');
  deepEqual(open(), [2, 'a', 'c']);
  get('a', '1');
  get('c', '2');
  deepEqual(open(), [0]);
});
