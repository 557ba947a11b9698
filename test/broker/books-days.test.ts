/** A day's opening and closing counts are what the account showed at midnight, on every replica. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { DAY_MS } from '../../src/base/durations.ts';
import { LogIndex } from '../../src/base/units.ts';
import { ACCOUNT_LIMITS, dayOf, type TopicAccount } from '../../src/protocol/requests/account.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { installSnapshot } from '../../src/store/state/snapshot/install-snapshot.ts';
import { extent } from '../extent.ts';
import { settled } from '../memory/manual-clock.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { bytesOf, liveDumpOf, sourceOf } from '../store/rows.ts';
import { nonZero, openBooks } from './books-scene.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import type { MemoryReplica } from './memory-replica.ts';

type Books = Awaited<ReturnType<typeof openBooks>>;

const STEPS = {
  send: (books: Books) => books.send({ tag: 'a' }, { tag: 'b' }, { tag: 'a' }),
  sendInOrder: (books: Books) => books.send({ messageGroup: 'k' }, { messageGroup: 'k' }),
  sendForLater: (books: Books) => books.send({ delayMs: 20 * DAY_MS }),
  receive: (books: Books, group: string) =>
    books.receive({ group, batchSize: 2, filter: { tags: ['a'] } }),
  consume: async (books: Books, group: string) => {
    const handles = (await books.receive({ group, batchSize: 2 })).map(({ handle }) => handle);
    if (handles.length > 0)
      await books.serve({ kind: 'ack', group, topic: TOPIC, handles }, 'acked');
  },
  skip: (books: Books, group: string) => books.reset({ kind: 'latest' }, group),
  rewind: (books: Books, group: string) => books.reset({ kind: 'earliest' }, group),
  purge: (books: Books) => books.purge(),
};
const GROUPS = [GROUP, 'other'];
const DEATH_ON_THE_LAST_DAY: [[keyof typeof STEPS, string][], number][] = [
  [
    [
      ['send', GROUP],
      ['receive', GROUP],
    ],
    1,
  ],
  [[['receive', GROUP]], 1],
  [[], 1],
  [[['consume', GROUP]], 1],
];
const aStep = fc.tuple(
  fc.constantFrom(...(Object.keys(STEPS) as (keyof typeof STEPS)[])),
  fc.constantFrom(...GROUPS),
);

/** No timer fires meanwhile, so nothing happens between the last look and midnight. */
function skipDays({ clock }: Books, count: number): void {
  clock.jump(count * DAY_MS);
}

function today({ clock }: Books): number {
  return dayOf(clock.wallMs());
}

/** A group that has not begun has no counts. */
function countsOf({ counts, groups }: Pick<TopicAccount, 'counts' | 'groups'>) {
  return [
    nonZero(counts),
    ...GROUPS.map((name) => nonZero(groups.find(({ group }) => group === name)?.counts)),
  ];
}

function openingOf({ groups, opening }: TopicAccount) {
  return countsOf({
    counts: opening!,
    groups: groups.map((each) => ({ ...each, counts: each.opening! })),
  });
}

/** It restarts after some entries, and begins again from its own snapshot after others. */
async function follow({ applied }: MemoryReplica, everyCount: number) {
  let kv = new MemoryKvStore();
  const open = () =>
    openDerivedState({ kv, onEvent: () => {}, durableIndexMax: LogIndex(applied.length) });
  let state = await open();
  for (const entry of applied) {
    state.apply(entry);
    if (entry.index % everyCount !== 0) continue;
    const chunks = await bytesOf(await state.takeSnapshot());
    if (entry.index % (2 * everyCount) === 0) {
      kv = new MemoryKvStore();
      await installSnapshot(kv, sourceOf(chunks, applied));
    }
    state = await open();
  }
  const digest = state.digest();
  await state.close();
  return { digest, rows: liveDumpOf(kv) };
}

async function open(t: TestContext): Promise<Books> {
  const books = await openBooks(t, {}, 2);
  for (const group of GROUPS)
    await books.serve({ kind: 'groupPut', group, maxAttempts: 2 }, 'groupPut');
  return books;
}

test('each day opens and closes with the counts that the account had at midnight', async (t) => {
  const aDay = fc.tuple(fc.array(aStep, { maxLength: 8 }), fc.integer({ min: 1, max: 2 }));
  await fc.assert(
    fc.asyncProperty(
      fc.array(aDay, { minLength: 2, maxLength: 6 }),
      fc.integer({ min: 3, max: 9 }),
      async (days, everyCount) => {
        const books = await open(t);
        const closings = new Map([[today(books) - 1, countsOf(await books.account())]]);
        for (const [steps, count] of days) {
          for (const [name, group] of steps) await STEPS[name](books, group);
          // A receive answers before the messages that it found exhausted are dead letters.
          await settled();
          const counts = countsOf(await books.account());
          for (let day = 0; day < count; day++) closings.set(today(books) + day, counts);
          skipDays(books, count);
        }
        for (const [day, want] of [...closings].slice(1)) {
          const account = await books.account({ day });
          deepEqual([openingOf(account), countsOf(account)], [closings.get(day - 1), want]);
          ok(account.balanced && account.groups.every(({ balanced }) => balanced));
        }
        books.audit();
        books.broker.close();
        const follower = await follow(books.replica, everyCount);
        equal(follower.digest, books.replica.state.digest());
        deepEqual(follower.rows, (await follow(books.replica, Number.POSITIVE_INFINITY)).rows);
      },
    ),
    {
      numRuns: extent(25, 100),
      includeErrorInReport: true,
      examples: [[DEATH_ON_THE_LAST_DAY, 3]],
    },
  );
});

test('the oldest kept day is exact, and older and future ones are refused', async (t) => {
  const books = await open(t);
  const { keptDayCount } = ACCOUNT_LIMITS;
  for (let day = 0; day < keptDayCount + 5; day++) {
    skipDays(books, 1);
    await books.sendMany(1);
    await STEPS.consume(books, GROUP);
  }
  const day = today(books) - keptDayCount + 1;
  const oldest = await books.account({ day });
  deepEqual(
    [openingOf(oldest)[1], countsOf(oldest)[1]],
    [
      { stored: 5, acknowledged: 5 },
      { stored: 6, acknowledged: 6 },
    ],
  );
  deepEqual([oldest.notes, (await books.account({ day: today(books) })).notes], [[], ['dayOpen']]);
  await rejects(books.account({ day: day - 1 }), /no longer kept/);
  await rejects(books.account({ day: today(books) + 1 }), /has not begun/);
});

test('after the clocks were a year ahead, days are closed again', async (t) => {
  const books = await open(t);
  const day = today(books);
  const work = async () => {
    await books.sendMany(1);
    await STEPS.consume(books, GROUP);
  };
  await work();
  skipDays(books, 365);
  await work();
  skipDays(books, -365);
  // Store times never fall, so these messages still have next year's.
  for (let round = 0; round < ACCOUNT_LIMITS.keptDayCount; round++) await work();
  skipDays(books, 1);
  await work();
  const closed = await books.account({ day });
  deepEqual(
    [closed.opening?.stored, closed.groups[0]?.counts.acknowledged],
    [0, ACCOUNT_LIMITS.keptDayCount + 2],
  );
});

test('the oldest losses are dropped, and the answer says until when', async (t) => {
  const books = await open(t);
  const { losses } = books.replica.state.tables;
  for (let at = 1; at <= ACCOUNT_LIMITS.keptLossCount + 2; at++) {
    const range = { queueId: 0, fromOffset: 0, toOffset: 1, messageCount: 1 };
    losses.add(
      { topic: at <= 3 ? TOPIC : `t${at}`, group: GROUP, ...range },
      { cause: 'reset', actor: '', atMs: at },
    );
  }
  const page = await books.lossPage();
  deepEqual([page.losses.map(({ firstAtMs }) => firstAtMs), page.droppedUntilMs], [[3], 2]);
});
