/** `mq-raft import` says beforehand what will not work, and does not start against a refusal that stays. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { METADATA_LIMITS } from '../../src/broker/common/limits/metadata.ts';
import { QUEUE_COUNT_MAX } from '../../src/protocol/new-topic.ts';
import { openBroker } from '../broker/broker-fixture.ts';
import { ClusterTerminal } from './cluster-terminal.ts';
import { MemoryRocketMq } from './memory-rocketmq.ts';

const IMPORT = ['import', '10.0.0.1:9876'];

async function beside(prepare: (there: MemoryRocketMq) => unknown) {
  const fixture = await openBroker();
  const terminal = new ClusterTerminal(fixture);
  const there = new MemoryRocketMq(terminal.clock);
  there.addTopic('orders', 2);
  there.send('orders', 1);
  prepare(there);
  terminal.openStream = () => there.openStream();
  const topics = async () =>
    (await fixture.serve({ kind: 'topicList' }, 'topicList')).topics.map(({ topic }) => topic);
  return { fixture, terminal, topics };
}

const unwrapped = (text: string): string => text.replaceAll(/\s+/g, ' ');

type Case = readonly [string, (there: MemoryRocketMq) => unknown, RegExp];

const DIFFERENCES: readonly Case[] = [
  [
    'compaction',
    (there) => there.addTopic('table', 1, { attributes: { 'cleanup.policy': 'COMPACTION' } }),
    /topic table: it is compacted.* to do .*--min-retention/,
  ],
  [
    'LMQ',
    (there) => there.settings.set('enableLmq', 'true'),
    /broker broker-a: light message queues/,
  ],
  [
    'large bodies',
    (there) => there.settings.set('maxMessageSize', '9000000'),
    /a body here has at most 6291456 bytes/,
  ],
  [
    'delay levels that are not valid',
    (there) => there.settings.set('messageDelayLevel', '1s 9999d'),
    /messageDelayLevel .* to do run mq-raft cluster settings set delay-levels/,
  ],
  [
    'delays of a group',
    (there) => there.groups.set('billing', { groupRetryPolicy: { type: 'EXPONENTIAL' } }),
    /group billing: .* to do run mq-raft group set billing --backoff/,
  ],
  [
    'an old Java producer',
    (there) => there.producers.set('shop', { language: 'JAVA', version: 409 }),
    /producers of shop: with the Java client 4/,
  ],
  [
    'a Go producer',
    (there) => there.producers.set('shop', { language: 'GO' }),
    /to do set producer.WithRetry/,
  ],
  [
    'clients that cannot be listed',
    (there) => there.refusals.set(328, 'no'),
    /producers at broker-a: they are unknown/,
  ],
];
for (const [what, prepare, says] of DIFFERENCES) {
  test(`a dry run names ${what}, with what to do`, async () => {
    const { terminal, topics } = await beside(prepare);
    equal(await terminal.run(...IMPORT, '--dry-run'), 0, terminal.stderr.text);
    match(unwrapped(terminal.stdout.text), says);
    match(terminal.stdout.text, /ready to import, with 1 difference\n$/);
    deepEqual(await topics(), []);
  });
}

const BLOCKERS: readonly Case[] = [
  [
    'a broker that creates no groups',
    (there) => there.settings.set('autoCreateSubscriptionGroup', 'false'),
    /mqadmin updateSubGroup -c CLUSTER -g mq-raft-import/,
  ],
  [
    'an unreadable broker',
    (there) => there.settings.set('brokerPermission', '2'),
    /brokerPermission -v 6/,
  ],
  [
    'an unreadable topic',
    (there) => there.addTopic('odd', 1, { perm: 2 }),
    /updateTopicPerm -c CLUSTER -t odd -p 6/,
  ],
  [
    'a static topic',
    (there) => there.staticTopics.add('odd') && there.addTopic('odd', 1),
    /--without-topic odd/,
  ],
  [
    'too many queues',
    (there) => there.addTopic('odd', QUEUE_COUNT_MAX + 1),
    /lower its write queues/,
  ],
];
for (const [what, prepare, remedy] of BLOCKERS) {
  test(`${what} stops the import before it changes anything`, async () => {
    const { terminal, topics } = await beside(prepare);
    equal(await terminal.run(...IMPORT, '--dry-run', '--output', 'json'), 0);
    const { isReady, findings } = JSON.parse(terminal.stdout.text);
    deepEqual([isReady, findings.length, findings[0].isBlocking], [false, 1, true]);
    match(findings[0].todo, remedy);
    equal(await terminal.run(...IMPORT), 4);
    match(unwrapped(terminal.stderr.text), remedy);
    deepEqual(await topics(), []);
  });
}

test('the limit that a dry run knows is that of the broker', () => {
  equal(QUEUE_COUNT_MAX, METADATA_LIMITS.queueCountMax);
});

test('an import without a topic names the differences, and does not call RocketMQ empty', async () => {
  const { terminal, topics } = await beside((there) => {
    there.addTopic('odd', 1, { perm: 2 });
    there.addTopic('table', 1, { attributes: { 'cleanup.policy': 'COMPACTION' } });
    there.settings.set('autoCreateSubscriptionGroup', 'false');
    there.groups.set('mq-raft-import', {});
  });
  equal(await terminal.run(...IMPORT, '--without-topic', 'old'), 3);
  equal(await terminal.run(...IMPORT, '--without-topic', 'odd', '--once'), 0, terminal.stderr.text);
  match(terminal.stderr.text, /topic table: it is compacted/);
  match(
    unwrapped(terminal.stdout.text),
    /^1 message imported, 0 to come .*leave RocketMQ running for odd/,
  );
  doesNotMatch(terminal.stdout.text, /nothing is left/);
  deepEqual(await topics(), ['orders', 'table']);
});

test('an import carries delay levels, the body size and retry delays over, and leaves what was chosen here', async () => {
  const { fixture, terminal } = await beside((there) => {
    there.settings.set('messageDelayLevel', '1s 30d').set('maxMessageSize', '5000000');
    const groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [9_000, 50] } };
    there.groups.set('billing', { groupRetryPolicy });
  });
  const { broker, replica } = fixture;
  const run = async (...words: readonly string[]) =>
    equal(await terminal.run(...words), 0, terminal.stderr.text);
  const values = () => [
    broker.settings.get('delay-levels'),
    broker.settings.get('body-size-bytes-max'),
    replica.state.group('billing')?.retry?.delaysMs,
  ];
  await run(...IMPORT, '--dry-run');
  match(terminal.stderr.text, /will set delay-levels to 1s 30d/);
  deepEqual(broker.settings.recorded, {});
  await run(...IMPORT, '--once');
  deepEqual(values(), ['1s 30d', 5_000_000, [9_000, 50]]);
  await run('cluster', 'settings', 'set', 'delay-levels', '2s');
  await run('group', 'set', 'billing', '--backoff', '1s,2s');
  await run(...IMPORT, '--once');
  deepEqual(values(), ['2s', 5_000_000, [1_000, 2_000]]);
  match(terminal.stderr.text, /delay-levels stays 2s/);
});
