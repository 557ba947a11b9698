/** A second copy of a classic message is excused only by evidence about its send. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { isVerb } from '../history/operation.ts';
import { areRetriesInDoubt } from './classic-retries.ts';
import { evidence, operation, send, stored } from './made-evidence.ts';
import { replayMessages } from './replay.ts';
import { Sightings } from './sightings.ts';

test("the suite's own client: each try with an open outcome may have one copy", () => {
  const isTwice = (workload: string, openTryCount: number, copyCount: number) => {
    const sent = { ...send([['a', 0, 0]], { workload }), openTryCount };
    const places = Array.from({ length: copyCount }, (_, offset) => stored('a', offset)).flat();
    const { anomalies } = replayMessages(new Sightings([sent], places));
    return anomalies.some(({ kind }) => kind === 'duplicate');
  };
  deepEqual(
    [isTwice('classic', 1, 2), isTwice('classic', 0, 2), isTwice('classic', 1, 3)],
    [false, true, true],
  );
  deepEqual(isTwice('queue', 1, 2), true);
});

test('the Java client: the copies are of different tries, and a node had just ended', () => {
  const isExcused = ({ topic = 'keyed-classic', bornMs = 1, endedAtMs = 90_000 }) => {
    const action = { verb: 'send', topic, producer: 'k', messages: [], receipts: [] } as const;
    const [sent] = [operation(action, { from: 100_000 })].filter(isVerb('send'));
    const copies = [stored('a', 0)[0]!, stored('a', 1, { bornMs })[0]!];
    const end = { node: 'n1', atMs: endedAtMs, how: 9, because: '', lastWords: '' };
    return areRetriesInDoubt(sent!, copies, evidence({ nodes: [{ kind: 'ended', ...end }] }));
  };
  deepEqual(isExcused({}), true);
  const others = [{ topic: 'keyed-grpc' }, { bornMs: 0 }, { endedAtMs: 0 }, { endedAtMs: 200_000 }];
  deepEqual(others.map(isExcused), [false, false, false, false]);
});

test('the Java client: a cut between the sites excuses only tries that went through different nodes', () => {
  const isExcused = ({ entryNode = '/near', beginMs = 95_000, endMs = 99_000 }) => {
    const topic = 'keyed-classic';
    const action = { verb: 'send', topic, producer: 'k', messages: [], receipts: [] } as const;
    const [sent] = [operation(action, { from: 100_000 })].filter(isVerb('send'));
    const copies = [
      stored('a', 0, { entryNode: '/far' })[0]!,
      stored('a', 1, { entryNode, bornMs: 1 })[0]!,
    ];
    const cut = { row: 'sites', kind: 'linkCut', targets: [], skipped: null, note: '' };
    return areRetriesInDoubt(sent!, copies, evidence({ faults: [{ ...cut, beginMs, endMs }] }));
  };
  deepEqual(isExcused({}), true);
  const others = [{ entryNode: '/far' }, { beginMs: 0, endMs: 4_000 }];
  deepEqual(others.map(isExcused), [false, false]);
});
