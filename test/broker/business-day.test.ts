/** Days of the account in a time zone. */
import { deepEqual, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../src/base/durations.ts';
import { dayLeadsIn } from '../../src/base/time-zone.ts';
import { topicDaysOf } from '../../src/client/day-accounts.ts';
import { dayOf } from '../../src/protocol/requests/account.ts';
import { openBroker, TOPIC } from './broker-fixture.ts';

const HOUR_MS = 3_600_000;

async function inZone(value: string) {
  const broker = await openBroker();
  const { clock, serve } = broker;
  await serve({ kind: 'settingPut', key: 'time-zone', value, isDryRun: false }, 'settingPut');
  await clock.advanceSettling(1);
  const goTo = async (atMs: number) => {
    clock.advance(atMs - clock.wallMs());
    await clock.advanceSettling(0);
  };
  const storedOn = async (day: number) => {
    const { counts, opening, timeZone } = await serve(
      { kind: 'topicAccount', topic: TOPIC, group: null, day },
      'topicAccount',
    );
    return `${counts.stored - (opening?.stored ?? 0)} ${timeZone}`;
  };
  return { broker, goTo, storedOn, day: dayOf(clock.wallMs()) + 2 };
}

for (const [zone, leadHours] of [
  ['Asia/Kolkata', 5.5],
  ['Pacific/Honolulu', -10],
] as const) {
  test(`a day ends at midnight in ${zone}`, async () => {
    const { broker, day, goTo, storedOn } = await inZone(zone);
    const midnightMs = day * DAY_MS - leadHours * HOUR_MS;
    await goTo(midnightMs - 1);
    await broker.send({});
    await goTo(midnightMs);
    await broker.send({}, {});
    deepEqual([await storedOn(day - 1), await storedOn(day)], [`1 ${zone}`, `2 ${zone}`]);
    const { elapsedMs, today } = await broker.serve(
      { kind: 'accountDay', lossDay: null, afterTopic: '' },
      'accountDay',
    );
    deepEqual([today, elapsedMs], [day, 0]);
  });
}

test('a day begins with its first moment, also where the clocks change at midnight', () => {
  for (const timeZone of [
    'Europe/Berlin',
    'America/Santiago',
    'America/Havana',
    'Australia/Lord_Howe',
    'Pacific/Kiritimati',
  ]) {
    const [leadOf, format] = [dayLeadsIn(timeZone), new Intl.DateTimeFormat('sv', { timeZone })];
    for (let day = dayOf(Date.parse('2026-01-01')); day < dayOf(Date.parse('2027-01-01')); day++) {
      const startMs = day * DAY_MS - leadOf(day);
      deepEqual(
        [startMs - 1, startMs].map((atMs) => dayOf(Date.parse(format.format(atMs)))),
        [day - 1, day],
        timeZone,
      );
    }
  }
});

test('an abbreviation is no time zone', async () => {
  for (const zone of ['CST', 'UTC+8', 'Asia/Atlantis'])
    await rejects(inZone(zone), /must be UTC or a zone/);
});

test('a whole day has the losses of a topic that was deleted on it', async () => {
  const { broker, day, goTo } = await inZone('UTC');
  await goTo(day * DAY_MS);
  await broker.serve({ kind: 'topicPut', topic: 'gone', queueCount: 1 }, 'topicPut');
  await broker.send({ topic: 'gone' }, { topic: 'gone' });
  await broker.send({});
  await broker.serve({ kind: 'topicDelete', topic: 'gone' }, 'topicDeleted');
  const context = { remainingMs: 1_000, signal: new AbortController().signal, isRetry: false };
  const source = {
    brokerGroups: ['g1'],
    ask: (_: string, request: never) => broker.broker.serve(request, context),
  };
  const rows = [];
  for await (const { account, losses, topic } of topicDaysOf(source as never, day))
    rows.push([
      topic,
      account !== null,
      losses.losses.map(({ cause, messageCount }) => `${messageCount} ${cause}`),
    ]);
  deepEqual(rows, [
    ['gone', false, ['2 topicDeleted']],
    [TOPIC, true, []],
  ]);
});
