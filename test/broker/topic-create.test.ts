/** `topic create` and `group create`, repeated, change nothing that is not given. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';

for (const flags of [[], ['--type', 'normal,priority'], ['--keep-unconsumed']]) {
  test(`topic create ${flags.join(' ')} leaves an existing topic as it is`, async (t) => {
    const fixture = await openBroker();
    t.after(() => fixture.broker.close());
    const run = async (...args: string[]) => (await runAt(fixture, 'topic', ...args)).stdout;
    await run('create', 'few', '--queues', '1', '--type', 'normal,priority', '--keep-unconsumed');
    await run('set', 'few', '--min-retention', '1d');
    await fixture.send({ topic: 'few', priority: 3 });
    await run('set', 'few', '--permission', 'read');
    const { appliedIndex } = fixture.replica.state;
    match(await run('create', 'few', ...flags, '--dry-run'), /nothing/);
    match(await run('create', 'few', ...flags), /^topic few exists already, 2 queues/);
    equal(fixture.replica.state.appliedIndex, appliedIndex);
    match(await run('create', 'new', ...flags), /^topic new created, 8 queues/);
  });
}

test('group create leaves the settings of an existing group as they are', async (t) => {
  const fixture = await openBroker();
  t.after(() => fixture.broker.close());
  await runAt(fixture, 'group', 'create', 'g', '--attempts', '3', '--backoff', '5s');
  const before = fixture.replica.state.group('g');
  equal(before?.maxAttempts, 3);
  equal((await runAt(fixture, 'group', 'create', 'g')).exit, 0);
  deepEqual(fixture.replica.state.group('g'), before);
});

test('topic create says what it has changed in an existing topic', async (t) => {
  const fixture = await openBroker();
  t.after(() => fixture.broker.close());
  const create = async (...flags: string[]) =>
    (await runAt(fixture, 'topic', 'create', 'few', ...flags)).stdout;
  await create('--queues', '2');
  equal(await create('--queues', '10'), 'topic few extended from 2 to 10 queues\n');
  match(await create('--keep-unconsumed'), /^topic few updated, /);
});
