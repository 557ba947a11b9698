/** The checker of two sites accepts a clean run, and finds each way of spoiling it. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Evidence, StatusLine } from '../history/evidence.ts';
import { evidence, operation, receive, stored, TOPIC } from './made-evidence.ts';
import { checkSites } from './sites.ts';

const on = (nodes: readonly string[], id: string, offset: number) =>
  stored(id, offset).filter(({ node }) => nodes.includes(node));
const listed = (messageId: string) => ({
  kind: 'lostMessage',
  topic: TOPIC,
  messageId,
  certainty: 'committed',
});

function status(node: string, atMs: number, index: number): StatusLine {
  const indices = { lastIndex: index, commitIndex: index, appliedIndex: index };
  return { atMs, node, storeUuid: node, role: 'follower', term: 1, serving: false, ...indices };
}

const OLD = [...stored('kept', 0), ...on(['n1', 'n2'], 'lost', 1)];
const FAR_STATUSES = [1, 2, 3].map((atMs) => status('n3', atMs, 5));

function anomaliesOf(parts: Partial<Evidence>) {
  const sends = ['kept', 'lost'].map((id) => {
    const messages = [{ id, sequence: 0 }];
    return operation({ verb: 'send', topic: TOPIC, producer: 'p', messages, receipts: [] });
  });
  const rule = { row: 'sites', kind: 'twoSiteRule', targets: [], skipped: null, note: '' };
  const made = evidence({
    operations: [
      ...sends,
      receive([
        ['kept', 0],
        ['lost', 2],
      ]),
    ],
    faults: [{ ...rule, beginMs: 0, endMs: 10 }],
    statuses: [status('n1', 1, 5), ...FAR_STATUSES],
    places: [...OLD, ...on(['n3'], 'lost', 2)],
    reconciled: [listed('lost')],
    ...parts,
  });
  const plan = { ...made.plan, farNodes: ['n3', 's1'] };
  return checkSites({ ...made, plan }).anomalies.map(({ kind }) => kind);
}

test('a run in which the lost message is listed and stored again is clean', () => {
  deepEqual(anomaliesOf({}), []);
});

test('a wrong list, a message that is not stored once, and a commit in one site are found', () => {
  deepEqual(anomaliesOf({ reconciled: [] }), ['unlisted']);
  deepEqual(anomaliesOf({ reconciled: [listed('lost'), listed('kept')] }), ['mislisted']);
  const uncommitted = [...stored('kept', 0), ...on(['n1'], 'lost', 1), ...on(['n3'], 'lost', 2)];
  deepEqual(anomaliesOf({ places: uncommitted }), ['mislisted']);
  deepEqual(anomaliesOf({ places: OLD }), ['too-few-copies']);
  const twice = [...OLD, ...on(['n3'], 'lost', 2), ...on(['n3'], 'lost', 3)];
  deepEqual(anomaliesOf({ places: twice }), ['duplicate']);
  deepEqual(anomaliesOf({ statuses: [status('n1', 1, 6), ...FAR_STATUSES] }), ['one-site-commit']);
});

test('a lost try may be stored beside its retry only if that is classic, and the survivors answered it', () => {
  const duplicatesOf = (topic: string, deadAtMs: number, offsets = [2, 3]) => {
    const messages = [{ id: 'lost', sequence: 0 }];
    const send = operation({ verb: 'send', topic, producer: 'p', messages, receipts: [] });
    const places = [...OLD, ...offsets.flatMap((offset) => on(['n3'], 'lost', offset))];
    return anomaliesOf({
      operations: [{ ...send, endMs: 100 }],
      nodes: [{ kind: 'ended', node: 'n1', atMs: deadAtMs, how: 9, because: '', lastWords: '' }],
      places: places.map((place) => ({ ...place, topic })),
      reconciled: [{ ...listed('lost'), topic }],
    }).filter((kind) => kind === 'duplicate').length;
  };
  deepEqual(duplicatesOf('keyed-classic', 50), 0);
  deepEqual(duplicatesOf('keyed-classic', 150), 1);
  deepEqual(duplicatesOf('keyed-classic', 50, [2, 3, 4]), 1);
  deepEqual(duplicatesOf('keyed-grpc', 50), 1);
});
