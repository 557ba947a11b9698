import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex, NodeId, Term } from '../base/units.ts';
import type { EntryId } from './entry.ts';
import {
  firstTermOf,
  INCARNATION_MAX,
  incarnationOf,
  type Survivor,
  successorOf,
} from './incarnation.ts';

const id = (index: number, term: number): EntryId => ({ index: LogIndex(index), term: Term(term) });

function survivor(name: string, committed: EntryId, ...termEnds: readonly EntryId[]): Survivor {
  return { nodeId: NodeId(name), committed, termEnds, last: termEnds.at(-1) ?? committed };
}

function successorNamed(want: string, ...survivors: readonly Survivor[]): void {
  equal(successorOf(survivors)?.nodeId, want);
  equal(successorOf(survivors.toReversed())?.nodeId, want);
}

test('a term says its incarnation, up to the last term of the last one', () => {
  for (const number of [1, 5, INCARNATION_MAX]) {
    equal(incarnationOf(firstTermOf(number)), number);
    equal(incarnationOf(Term(firstTermOf(number + 1) - 1)), number);
  }
});

test('the heir has the most up-to-date log, and the lowest id among equals', () => {
  const short = survivor('a', id(5, 1), id(5, 1));
  const long = survivor('b', id(3, 1), id(9, 1));
  successorNamed('b', short, long, { ...long, nodeId: NodeId('c') });
  successorNamed('d', short, long, survivor('d', id(3, 1), id(6, 1), id(7, 2)));
  equal(successorOf([]), null);
});

test('a tail of a later term does not win over an entry that is known to be committed', () => {
  // Raft figure 8: the leader of term 4 committed 10/2, and 10/3 was overwritten everywhere but at b.
  successorNamed(
    'a',
    survivor('a', id(10, 2), id(10, 2)),
    survivor('b', id(9, 2), id(9, 2), id(10, 3)),
  );
});

test('a log that an earlier failover has continued wins over the old history', () => {
  const continued = survivor('b', id(5, 1), id(5, 1), id(6, firstTermOf(1)));
  successorNamed('b', survivor('a', id(90, 1), id(90, 1)), continued);
});
