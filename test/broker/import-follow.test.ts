/** `mq-raft import` while RocketMQ changes: what appears there arrives, once, and in the queue of its key. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { LONG_POLLS_MAX } from '../../src/cli/import/copier.ts';
import { IN_FLIGHT_MAX, SourceError } from '../../src/client/rocketmq/classic-connection.ts';
import { exportMarkOf, MIGRATION_PROPERTY } from '../../src/protocol/message/migration-marks.ts';
import { MemoryRocketMq } from '../cli/memory-rocketmq.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { openGroups } from './groups-fixture.ts';
import { clientOf, consumed, Following, importOnce, textOf } from './import-scene.ts';

const DONE = /nothing is left at RocketMQ/;

async function bothSides(): Promise<readonly [Fixture, MemoryRocketMq]> {
  const fixture = await openBroker();
  return [fixture, new MemoryRocketMq(fixture.clock)];
}

async function described(fixture: Fixture, topic = TOPIC) {
  return (await fixture.serve({ kind: 'topicDescribe', topic }, 'topic')).topic;
}

/** Messages in each queue. */
async function counts(fixture: Fixture, topic = TOPIC): Promise<readonly number[]> {
  return (await described(fixture, topic)).queues.map(({ nextOffset }) => nextOffset);
}

for (const beginning of ['unconsumed', 'latest'] as const) {
  test(`topics, queues, groups, brokers and dead letters that appear arrive, from ${beginning}`, async () => {
    const [fixture, there] = await bothSides();
    there.addTopic(TOPIC, 1);
    const run = new Following(fixture, there, { selection: { only: [], without: [], beginning } });
    await run.says(DONE);
    there.addTopic(TOPIC, 2);
    there.addTopic('ORDER_REPLY_TOPIC', 1);
    there.addTopic(`%DLQ%${GROUP}`, 1);
    there.groups.set('mail', { retryMaxTimes: 2 });
    const other = there.addBroker('broker-b');
    other.groups.clear();
    other.addTopic(TOPIC, 1);
    const ids = [there.send(TOPIC, 0), there.send(TOPIC, 1), other.send(TOPIC, 0)];
    there.send('ORDER_REPLY_TOPIC', 0);
    there.send(`%DLQ%${GROUP}`, 0);
    await run.says(DONE);
    deepEqual(await counts(fixture), [1, 1, 1]);
    deepEqual(await counts(fixture, 'ORDER_REPLY_TOPIC'), [1]);
    deepEqual(await counts(fixture, `%DLQ%${GROUP}`), [1]);
    const { group } = await fixture.serve({ kind: 'groupDescribe', group: 'mail' }, 'group');
    equal(group.maxAttempts, 3);
    deepEqual(await consumed(fixture), ids.sort());
    await run.stop();
  });
}

test('only write queues count for keys; the others share them until RocketMQ opens them', async () => {
  const [fixture, there] = await bothSides();
  const other = there.addBroker('broker-b');
  for (const each of [there, other]) each.addTopic(TOPIC, 4, { writeQueueNums: 2 });
  there.send(TOPIC, 1);
  other.send(TOPIC, 0);
  other.send(TOPIC, 0);
  there.send(TOPIC, 2);
  const run = new Following(fixture, there);
  await run.says(DONE);
  deepEqual(await counts(fixture), [1, 1, 2, 0]);
  other.addTopic(TOPIC, 4);
  other.send(TOPIC, 3);
  await run.says(DONE);
  deepEqual(await counts(fixture), [1, 1, 2, 0, 0, 1]);
  ok(
    run.notes.every((note) => !note.includes('another queue')),
    run.notes.join(),
  );
  await run.stop();
});

test('a rerun after queues were added stores each message once, and warns about the keys', async () => {
  const [fixture, there] = await bothSides();
  const other = there.addBroker('broker-b');
  const fill = (queueCount: number) =>
    [there, other].flatMap((each) => {
      each.addTopic(TOPIC, queueCount);
      return Array.from({ length: queueCount }, (_, queueId) => each.send(TOPIC, queueId));
    });
  const first = fill(2);
  deepEqual((await importOnce(fixture, there)).rekeyedTopics, []);
  for (const each of [there, other]) for (const id of [0, 1]) each.commit(TOPIC, GROUP, id, 1);
  const second = fill(3);
  const state = await importOnce(fixture, there);
  deepEqual(state.rekeyedTopics, [TOPIC]);
  deepEqual(await counts(fixture), [2, 2, 2, 2, 1, 1]);
  equal(first.length, 4);
  deepEqual(await consumed(fixture), second.sort());
});

test('a group in queues that share one here skips nothing, and gets nothing again once it has caught up', () =>
  fc.assert(
    fc.asyncProperty(
      fc.array(fc.array(fc.nat(2), { maxLength: 5 }), { minLength: 1, maxLength: 3 }),
      fc.option(fc.array(fc.nat(4), { minLength: 3, maxLength: 3 })),
      async (rounds, passed) => {
        const [fixture, there] = await bothSides();
        there.addTopic(TOPIC, 3, { writeQueueNums: 1 });
        const sent: string[][] = [[], [], []];
        for (const round of rounds) {
          for (const queueId of round) sent[queueId]?.push(there.send(TOPIC, queueId));
          await importOnce(fixture, there);
        }
        const due = sent.flatMap((ids, queueId) => {
          const offset = Math.min(passed?.[queueId] ?? ids.length, ids.length);
          there.commit(TOPIC, GROUP, queueId, offset);
          return ids.slice(offset);
        });
        await importOnce(fixture, there);
        const state = await importOnce(fixture, there);
        match(textOf(state), /billing may start here/);
        const got = await consumed(fixture);
        deepEqual(
          got.filter((id) => due.includes(id)),
          due.sort(),
        );
        const told = state.groups[0]?.repeatedCount ?? 0;
        ok(got.length - due.length <= told, `${got} for ${due}`);
        if (due.length === 0) equal(told, 0);
      },
    ),
    { numRuns: 25 },
  ));

test('what was exported does not come back, but its dead letter does', async () => {
  const [fixture, there] = await bothSides();
  there.addTopic(TOPIC, 1);
  there.addTopic(`%DLQ%${GROUP}`, 1);
  const run = { run: { number: 1, exportId: 'ours' }, incarnation: 0, rows: [], isEnd: false };
  await fixture.serve({ kind: 'exportSave', ...run }, 'exportSaved');
  const mark = exportMarkOf({ topic: TOPIC, bornTimestampMs: 1 }, 'ours 1');
  const properties = new Map([
    ['UNIQ_KEY', 'ours'],
    [MIGRATION_PROPERTY, mark],
  ]);
  there.send(TOPIC, 0);
  there.send(TOPIC, 0, { properties });
  there.send(TOPIC, 0);
  const last = there.send(TOPIC, 0);
  there.send(`%DLQ%${GROUP}`, 0, { properties });
  there.commit(TOPIC, GROUP, 0, 3);
  await importOnce(fixture, there);
  deepEqual([await counts(fixture), await counts(fixture, `%DLQ%${GROUP}`)], [[3], [1]]);
  deepEqual(await consumed(fixture), [last]);
});

test('read-only topics and paused groups come along and are opened with RocketMQ; a later fence stays there', async () => {
  const [fixture, there] = await bothSides();
  there.addTopic(TOPIC, 1, { perm: 4 });
  there.send(TOPIC, 0);
  there.groups.set(GROUP, { consumeEnable: false });
  const restrictions = async () => [
    (await described(fixture)).permission,
    (await fixture.serve({ kind: 'groupDescribe', group: GROUP }, 'group')).group.isPaused === true,
  ];
  const run = new Following(fixture, there);
  await run.says(/billing may start here, and is paused/);
  deepEqual([await restrictions(), await counts(fixture)], [[4, true], [1]]);
  there.addTopic(TOPIC, 1);
  there.groups.set(GROUP, {});
  await run.says(DONE);
  deepEqual(await restrictions(), [6, false]);
  there.addTopic(TOPIC, 1, { perm: 0 });
  there.groups.set(GROUP, { consumeEnable: false });
  await run.says(DONE);
  deepEqual(await restrictions(), [6, false]);
  match(run.notes.join('\n'), /billing is paused at RocketMQ and not here/);
  match(run.notes.join('\n'), /is read-only at RocketMQ and not here/);
  await run.stop();
});

test('a message that RocketMQ will not give ends the import with the remedy', async () => {
  for (const [config, remedy] of [
    [{ perm: 2 }, /updateTopicPerm/],
    [{ readQueueNums: 1 }, /as many read queues as write queues/],
  ] as const) {
    const [fixture, there] = await bothSides();
    there.addTopic(TOPIC, 2);
    const run = new Following(fixture, there);
    await run.says(DONE);
    there.addTopic(TOPIC, 2, config);
    there.send(TOPIC, 1);
    const error = await run.ended();
    ok(error instanceof SourceError);
    match(error.remedy ?? '', remedy);
  }
});

test('a message that is too large ends the import, or is left out alone', async () => {
  const [fixture, there] = await bothSides();
  there.addTopic(TOPIC, 1);
  there.send(TOPIC, 0);
  there.send(TOPIC, 0, { body: Buffer.alloc(5_000_000) });
  there.send(TOPIC, 0);
  const last = there.send(TOPIC, 0);
  there.commit(TOPIC, GROUP, 0, 3);
  await rejects(importOnce(fixture, there), { code: 'bodyTooLarge' });
  await importOnce(fixture, there, { leavesOutLarge: true });
  deepEqual([await counts(fixture), await consumed(fixture)], [[3], [last]]);
});

test('requests in flight are bounded, and an import at rest writes nothing', async () => {
  const [fixture, there] = await bothSides();
  const queueCount = 2 * (LONG_POLLS_MAX + IN_FLIGHT_MAX);
  there.addTopic(TOPIC, queueCount);
  for (let queueId = 0; queueId < queueCount; queueId++) there.send(TOPIC, queueId);
  there.commit(TOPIC, GROUP, 0, 1);
  const run = new Following(fixture, there);
  await run.says(DONE);
  equal(run.importer.copiedCount, queueCount);
  ok(there.openCountMax <= LONG_POLLS_MAX + IN_FLIGHT_MAX, `${there.openCountMax} at once`);
  const { appliedIndex } = fixture.replica.state;
  await run.says(DONE);
  equal(fixture.replica.state.appliedIndex, appliedIndex);
  await run.stop();
});

for (const refilledCount of [0, 1, 3, 5]) {
  test(`RocketMQ loses 3 imported messages in a crash, and ${refilledCount} new ones take their offsets`, async () => {
    const [fixture, there] = await bothSides();
    there.addTopic(TOPIC, 1);
    const ids = Array.from({ length: 5 }, () => there.send(TOPIC, 0));
    const run = new Following(fixture, there);
    await run.says(DONE);
    there.answersLeft = 0;
    await run.says(/unknown/);
    there.queues.get(`${TOPIC}/0`)?.splice(2);
    for (let i = 0; i < refilledCount; i++) {
      there.send(TOPIC, 0, { properties: new Map([['UNIQ_KEY', `new${i}`]]) });
      ids.push(`new${i}`);
    }
    there.answersLeft = Number.POSITIVE_INFINITY;
    await run.says(DONE);
    match(run.notes.join(), /has lost messages that were already imported; continuing at 2/);
    deepEqual(await consumed(fixture), ids.sort());
    await run.stop();
  });

  test(`RocketMQ loses 3 imported messages between two runs, and ${refilledCount} new ones take their offsets`, async () => {
    const [fixture, there] = await bothSides();
    there.addTopic(TOPIC, 1);
    const ids = Array.from({ length: 5 }, () => there.send(TOPIC, 0));
    await importOnce(fixture, there);
    there.queues.get(`${TOPIC}/0`)?.splice(2);
    for (let i = 0; i < refilledCount; i++) {
      there.send(TOPIC, 0, { properties: new Map([['UNIQ_KEY', `new${i}`]]) });
      ids.push(`new${i}`);
    }
    for (const _ of ['after the crash', 'once more']) await importOnce(fixture, there);
    deepEqual(await consumed(fixture), ids.sort());
  });
}

test('a closed broker takes no keys, unless all are closed', async () => {
  for (const closedCount of [1, 2]) {
    const [fixture, there] = await bothSides();
    const other = there.addBroker('broker-b');
    for (const each of [there, other]) each.addTopic(TOPIC, 2);
    for (const each of there.brokers.slice(0, closedCount))
      each.settings.set('brokerPermission', '4');
    other.send(TOPIC, 1);
    await importOnce(fixture, there);
    deepEqual(await counts(fixture), closedCount === 1 ? [0, 1] : [0, 0, 0, 1]);
    equal((await described(fixture)).permission, 6);
  }
});

test('message groups stay in the first queues here when RocketMQ gets more, and the import says so', async () => {
  const [fixture, there] = await bothSides();
  for (const [queueCount, rekeyed] of [
    [2, []],
    [3, [TOPIC]],
    [3, [TOPIC]],
  ] as const) {
    there.addTopic(TOPIC, queueCount, { attributes: { 'message.type': 'FIFO' } });
    deepEqual((await importOnce(fixture, there)).rekeyedTopics, rekeyed);
  }
});

test('a new topic is closed in the other broker groups; one that is open there changes the queue of keys', async (t) => {
  const { groups, clock, a, b } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(6_000);
  const there = new MemoryRocketMq(clock);
  for (const topic of [TOPIC, 'spread']) there.addTopic(topic, 2);
  there.send(TOPIC, 1);
  const create = { kind: 'topicChange', mayCreate: true, queueCount: 2, messageTypes: [] } as const;
  await a.call({ ...create, topic: 'spread' });
  const client: ReturnType<typeof clientOf> = {
    ...clientOf(b),
    askGroup: (name, request) => clientOf(groups.named(name)).askGroup(name, request),
  };
  const options = { client, brokerGroup: b.groupId, otherGroups: ['broker-a', 'broker-c'] };
  for (const _ of ['first', 'again']) {
    deepEqual((await importOnce(b, there, options)).rekeyedTopics, ['spread']);
    await clock.advanceSettling(6_000);
  }
  deepEqual([(await described(a)).isClosed, await counts(b)], [true, [0, 1]]);
});

test("a POP consumer's retry goes on with its attempts, up to the dead letter", async () => {
  const [fixture, there] = await bothSides();
  const retries = `%RETRY%${GROUP}_${TOPIC}`;
  there.groups.set(GROUP, { retryMaxTimes: 1 });
  there.addTopic(TOPIC, 1);
  const ids = [there.send(TOPIC, 0), there.send(TOPIC, 0)];
  there.commit(TOPIC, GROUP, 0, 2);
  const run = new Following(fixture, there);
  await run.says(DONE);
  there.addTopic(retries, 1);
  for (const [i, id] of ids.entries()) {
    const properties = new Map([['UNIQ_KEY', id]]);
    there.send(retries, 0, { properties, body: Buffer.from(id), reconsumeTimes: i + 1 });
  }
  await run.says(DONE);
  const received = await fixture.receive();
  deepEqual(
    received.map(({ messageId, attempt }) => [messageId, attempt]),
    [[ids[0], 2]],
  );
  await run.stop();
  await fixture.clock.advanceSettling(120_000);
  await fixture.receive();
  deepEqual(await counts(fixture, `%DLQ%${GROUP}`), [2]);
});
