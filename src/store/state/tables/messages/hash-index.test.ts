import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { messageRecord } from '../../../../../test/store/command-log.ts';
import { CountedKvStore } from '../../../../../test/store/counted-kv-store.ts';
import { viewOf } from '../../../../base/bytes.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { messageIndexFieldsAt } from '../../../../protocol/message/message-index-fields.ts';
import { Overlay } from '../../kv/overlay.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import { TRIMMED_RUN_ROWS_PER_ENTRY } from '../../limits.ts';
import { DedupWindow } from './dedup-window.ts';
import { HashIndex } from './hash-index.ts';
import { liveEntriesSum, type RunShape, termHash } from './hash-runs.ts';
import { IndexTerms, idHashOf, idTermOf } from './index-terms.ts';
import { MessageList } from './message-list.ts';
import { RecentIds } from './recent-ids.ts';

const TOPIC_NUMBER = 7;
const WINDOW = { countMin: 1, countMax: 1_500, ageMsMax: 1 };
/** Runs of 16, 64 and 256 messages. */
const SHAPE: RunShape = {
  blockBits: 4,
  bucketBits: 2,
  fanOutBits: 2,
  topLevel: 2,
  entriesPerHashMax: 2,
  mergeSizeBytesMax: 1_000_000,
};

function hashOf(key: string): number {
  const { encoded } = idTermOf(key);
  return termHash(TOPIC_NUMBER, encoded.view, 0, encoded.length);
}

/** The tables of a replica. The physical offset of a message is its number. */
class Replica {
  readonly store = new CountedKvStore();
  readonly #shape: RunShape;
  tables: ReturnType<Replica['open']>;

  constructor(shape: RunShape) {
    this.#shape = shape;
    this.tables = this.open();
  }

  open() {
    const overlay = new Overlay(this.store);
    const rows = new RowWriter();
    const messageList = new MessageList(overlay, rows);
    const window = new DedupWindow(overlay, rows, messageList, WINDOW);
    const index = new HashIndex(overlay, rows, messageList, this.#shape);
    return { overlay, messageList, window, index, ids: new RecentIds(messageList, window) };
  }

  append(messageId: string, keys: string): void {
    const { messageList, window, index, ids } = this.tables;
    const record = Buffer.from(
      messageRecord({ topic: 't', queueId: 0, queueOffset: 0, messageId, keys }),
    );
    const message = messageIndexFieldsAt(record, viewOf(record), 0);
    const terms = new IndexTerms().read(record, viewOf(record), message);
    messageList.append(
      TOPIC_NUMBER,
      { ...message, physicalOffset: PhysicalOffset(messageList.next) },
      terms,
    );
    window.follow();
    ids.follow(TOPIC_NUMBER, terms);
    index.follow(TOPIC_NUMBER, terms);
    index.trim();
  }

  async restart(): Promise<void> {
    this.tables.messageList.writeDirty();
    this.tables.window.writeDirty();
    await this.store.commit(this.tables.overlay.freeze());
    this.tables = this.open();
  }

  get rows() {
    return [...this.tables.overlay.range('b', 'c')];
  }
}

const aStep = fc.record({
  count: fc.nat(150),
  /** So many different keys alternate. */
  keyCount: fc.constantFrom(1, 3, 40),
  after: fc.constantFrom('nothing', 'nothing', 'restart', 'retention', 'begin'),
  keptPercent: fc.nat(100),
});

test('a hash leads to exactly its live messages, newest first, through seals, merges, retention and restarts', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(aStep, { maxLength: 25, size: 'max' }),
      fc.constantFrom(200, 300, 1_000_000),
      async (steps, mergeSizeBytesMax) => {
        const shape = { ...SHAPE, mergeSizeBytesMax };
        const [replica, keepsAll] = [new Replica(shape), new Replica(SHAPE)];
        const keys: string[] = [];
        for (const { count, keyCount, after, keptPercent } of steps) {
          for (let i = 0; i < count; i++) {
            keys.push(`k${keys.length % keyCount}`);
            for (const each of [replica, keepsAll])
              each.append(`m${keys.length - 1}`, keys.at(-1)!);
          }
          if (after === 'begin') for (const each of [replica, keepsAll]) each.tables.index.begin();
          if (after === 'restart') await replica.restart();
          const { messageList, index } = replica.tables;
          const start = PhysicalOffset(Math.floor((keys.length * (100 - keptPercent)) / 100));
          if (after === 'retention') messageList.advanceFirst(start);
          const live = [...keys.keys()].filter((at) => at >= messageList.first && at >= index.from);
          for (const key of ['k0', 'k2', 'k39']) {
            deepEqual(
              [...index.numbersOf(hashOf(key))],
              live.filter((at) => keys[at] === key).reverse(),
            );
          }
          for (let at = count % 7; at < keys.length; at += 7) {
            deepEqual([...index.numbersOf(hashOf(`m${at}`))], live.includes(at) ? [at] : []);
          }
          const sumOf = ({ rows }: Replica) =>
            rows.reduce((sum, row) => (sum + liveEntriesSum(row, messageList.first, SHAPE)) | 0, 0);
          equal(sumOf(replica), sumOf(keepsAll));
        }
      },
    ),
    { numRuns: 40 },
  );
});

test('a lookup reads few rows of a long log, and retention removes them all', (t) => {
  const replica = new Replica(SHAPE);
  const { index, messageList, overlay } = replica.tables;
  index.begin();
  for (let number = 0; number < 2_048; number++) replica.append(`m${number}`, 'frequent');
  const get = t.mock.method(overlay, 'get');
  deepEqual([...index.numbersOf(hashOf('m5'))], [5]);
  ok(get.mock.callCount() <= 24, `${get.mock.callCount()} reads for 128 blocks`);
  messageList.advanceFirst(PhysicalOffset(2_048));
  for (let entry = 0; entry < 20; entry++) index.trim();
  deepEqual(replica.rows, []);
});

test('a trim does not read again what it has removed and not yet committed', async () => {
  const replica = new Replica(SHAPE);
  replica.tables.index.begin();
  for (let number = 0; number < 2_048; number++) replica.append(`m${number}`, 'frequent');
  await replica.restart();
  replica.tables.messageList.advanceFirst(PhysicalOffset(2_048));
  replica.store.takeReadCount();
  const counts = Array.from({ length: 20 }, () => {
    replica.tables.index.trim();
    return replica.store.takeReadCount();
  });
  deepEqual(replica.rows, []);
  ok(Math.max(...counts) < TRIMMED_RUN_ROWS_PER_ENTRY + 10, `${counts}`);
});

test('the hash of a term is part of the format', () => {
  deepEqual(['', 'k', 'order-12345'].map(hashOf), [2479608173, 664514259, 2893362989]);
});

test('an id leads to exactly its messages in the window, while the table grows and wraps', async () => {
  const aRun = fc.record({
    count: fc.nat(900),
    idCount: fc.constantFrom(1, 50, 5_000),
    restarts: fc.boolean(),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(aRun, { maxLength: 10, size: 'max' }), async (runs) => {
      const replica = new Replica(SHAPE);
      const sent: string[] = [];
      for (const { count, idCount, restarts } of runs) {
        for (let i = 0; i < count; i++) {
          sent.push(`m${sent.length % idCount}`);
          replica.append(sent.at(-1)!, '');
        }
        if (restarts) await replica.restart();
        const head = Math.max(0, sent.length - WINDOW.countMax);
        const all = [...new Set([...sent, 'none'])];
        const hashes = all.map((id) => idHashOf(idTermOf(id)));
        const inWindow = new Set(sent.slice(head).map((id) => idHashOf(idTermOf(id))));
        deepEqual(
          replica.tables.ids
            .maybeKnown(
              hashes.map(() => TOPIC_NUMBER),
              hashes,
            )
            .toSorted((a, b) => a - b),
          [...all.keys()].filter((at) => inWindow.has(hashes[at]!)),
        );
        for (const id of new Set([
          'm0',
          'none',
          ...sent.slice(Math.max(0, head - 9), head + 9),
          ...sent.slice(-9),
        ])) {
          const found = (topicNumber: number) =>
            replica.tables.ids
              .find(topicNumber, idTermOf(id), 5_000, -1)
              .map(({ number }) => number);
          deepEqual(
            found(TOPIC_NUMBER),
            [...sent.keys()].filter((at) => at >= head && sent[at] === id).reverse(),
          );
          deepEqual(found(TOPIC_NUMBER + 1), []);
        }
      }
    }),
    { numRuns: 15 },
  );
});

test('`warm` covers the newest block after a restart, and the lists of a frequent hash', async (t) => {
  const replica = new Replica(SHAPE);
  replica.tables.index.begin();
  for (let number = 0; number < 650; number++) replica.append(`m${number}`, `k${number % 3}`);
  await replica.restart();
  const { index, messageList, overlay } = replica.tables;
  const warmed = new Set<string>();
  t.mock.method(overlay, 'warm', async (keys: readonly string[]) => {
    for (const key of keys) warmed.add(key);
  });
  const get = overlay.get.bind(overlay);
  t.mock.method(overlay, 'get', (key: string) => {
    ok(warmed.has(key), `a cold row of ${key[0]}`);
    return get(key);
  });
  await index.warm(hashOf('k0'), 200, 300);
  const offsets = [...index.numbersOf(hashOf('k0'), 300)].map((at) =>
    messageList.physicalOffset(at),
  );
  deepEqual(
    offsets,
    Array.from({ length: 100 }, (_, at) => 297 - 3 * at),
  );
});
