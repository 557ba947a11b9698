import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { answered, MemoryTerminal } from '../../../test/cli/memory-environment.ts';
import { QueueOffset } from '../../base/units.ts';
import type { BrokerRequest, TopicDescription } from '../../protocol/broker-api.ts';
import { EVERY_TYPE } from '../../protocol/message/message-types.ts';

const AT_MS = Date.UTC(2026, 10, 20, 10, 3, 11, 482);

const orders: TopicDescription = {
  topic: 'orders',
  queueCount: 2,
  permission: 6,
  messageTypes: [1],
  createdAtMs: AT_MS,
  minRetentionMs: 0,
  keepsOwed: true,
  queues: [
    { queueId: 0, minOffset: QueueOffset(2), nextOffset: QueueOffset(12) },
    { queueId: 1, minOffset: QueueOffset(0), nextOffset: QueueOffset(2 ** 40) },
  ],
};

test('topic create says what there is now', async () => {
  const asked: BrokerRequest[] = [];
  const terminal = new MemoryTerminal((request) => {
    asked.push(request);
    if (request.kind === 'topicChange')
      return answered({ kind: 'topicChanged', created: true, topic: orders });
    return answered({ kind: 'topic', topic: orders });
  });
  equal(await terminal.run('topic', 'create', 'orders', '--queues', '2'), 0);
  const created = { topic: 'orders', mayCreate: true, queueCount: 2, messageTypes: [] };
  deepEqual(asked[1], { kind: 'topicChange', ...created });
  equal(terminal.stdout.text, 'topic orders created, 2 queues\n');
});

test('topic describe shows the queues', async () => {
  const terminal = new MemoryTerminal(() => answered({ kind: 'topic', topic: orders }));
  equal(await terminal.run('topic', 'describe', 'orders'), 0);
  equal(
    terminal.stdout.text,
    `topic orders, 2 queues, 1099511627786 messages, read+write
created 2026-11-20T10:03:11.482Z, accepts normal

  queue  first           next       messages
      0      2             12             10
      1      0  1099511627776  1099511627776
`,
  );
});

test('topic describe names the priorities that have queues', async () => {
  const [first, second] = orders.queues;
  const topic = { ...orders, queues: [first!, { ...second!, priority: 9 }] };
  const terminal = new MemoryTerminal(() => answered({ kind: 'topic', topic }));
  equal(await terminal.run('topic', 'describe', 'orders'), 0);
  match(terminal.stdout.text, / priority\n.* -\n.* 9\n$/);
});

test('topic describe says how many messages wait for their time', async () => {
  const topic = { ...orders, delayedCount: 2, nextDeliveryAtMs: AT_MS + 60_000 };
  const answer = () => answered({ kind: 'topic', topic });
  const terminal = new MemoryTerminal(answer);
  await terminal.run('topic', 'describe', 'orders');
  match(
    terminal.stdout.text,
    /\n2 messages wait for their time, the next until 2026-11-20T10:04:11.482Z\n/,
  );
  const json = new MemoryTerminal(answer);
  await json.run('topic', 'describe', 'orders', '-o', 'json');
  const { delayedCount, nextDeliveryAt } = JSON.parse(json.stdout.text).topic;
  deepEqual([delayedCount, nextDeliveryAt], ['2', '2026-11-20T10:04:11.482Z']);
});

test('topic list shows all, as text and as JSON', async () => {
  const answer = () => answered({ kind: 'topicList', topics: [orders] });
  const terminal = new MemoryTerminal(answer);
  equal(await terminal.run('topic', 'list'), 0);
  equal(
    terminal.stdout.text,
    `  topic   queues       messages  permission  accepts  created
  orders       2  1099511627786  read+write  normal   2026-11-20T10:03:11.482Z
`,
  );
  const json = new MemoryTerminal(answer);
  await json.run('topic', 'list', '-o', 'json');
  const list = JSON.parse(json.stdout.text);
  equal(list.topics[0].queues[1].nextOffset, '1099511627776');
});

test('topic list of an empty cluster prints no data and shows the way', async () => {
  const terminal = new MemoryTerminal(() => answered({ kind: 'topicList', topics: [] }));
  equal(await terminal.run('topic', 'list'), 0);
  equal(terminal.stdout.text, '');
  match(terminal.stderr.text, /mq-raft topic create orders/);
});

test('types are taken as people write them, and what is no type is named', async () => {
  const cases = [
    [['--type', 'FIFO'], [2]],
    [
      ['--type', ' fifo, Delay '],
      [2, 3],
    ],
    [
      ['--type', 'normal+fifo', '--type', 'transaction'],
      [1, 2, 4],
    ],
    [['--type', 'mixed'], [0]],
  ] as const;
  for (const [words, messageTypes] of cases) {
    const asked: BrokerRequest[] = [];
    const terminal = new MemoryTerminal((request) => {
      asked.push(request);
      const topic = { ...orders, messageTypes: EVERY_TYPE };
      return answered({ kind: 'topicChanged', created: false, topic });
    });
    equal(await terminal.run('topic', 'set', 'orders', ...words), 0);
    deepEqual(asked, [{ kind: 'topicChange', topic: 'orders', mayCreate: false, messageTypes }]);
    equal(terminal.stdout.text, 'topic orders accepts every type\n');
  }
  const terminal = new MemoryTerminal(() => answered({ kind: 'topic', topic: orders }));
  equal(await terminal.run('topic', 'create', 'orders', '--type', 'fifo,lifo'), 2);
  match(terminal.stderr.text, /--type 'lifo' is not a message type[\s\S]*normal, fifo/);
  equal(await terminal.run('topic', 'set', 'orders'), 2);
});

test('topic delete says what goes, and wants the name of the topic typed', async () => {
  const asked: string[] = [];
  const answer = (request: BrokerRequest) => {
    asked.push(request.kind);
    if (request.kind === 'identify') return answered({ kind: 'identified', ids: [] });
    if (request.kind === 'discardPlan') return answered({ kind: 'discardsPlanned', discards: [] });
    if (request.kind === 'topicDelete') return answered({ kind: 'topicDeleted', existed: true });
    return answered({ kind: 'topic', topic: { ...orders, delayedCount: 3 } });
  };
  const dry = new MemoryTerminal(answer);
  equal(await dry.run('topic', 'delete', 'orders', '--dry-run'), 0);
  match(
    dry.stdout.text,
    /^topic orders would be deleted, with \d+ messages in 2 queues, and 3 that/,
  );
  deepEqual(asked, ['identify', 'topicDescribe', 'discardPlan']);

  const unasked = new MemoryTerminal(answer);
  equal(await unasked.run('topic', 'delete', 'orders'), 2);
  match(unasked.stderr.text, /needs confirmation[\s\S]*--yes/);
  ok(!asked.includes('topicDelete'));

  const agreed = new MemoryTerminal(answer);
  equal(await agreed.run('topic', 'delete', 'orders', '--yes', '-o', 'json'), 0);
  equal(JSON.parse(agreed.stdout.text).kind, 'topicDeleted');
  equal(asked.at(-1), 'topicDelete');
});

test('topic list fits 80 columns and keeps a long name whole', async () => {
  const topic = 'x'.repeat(26);
  const terminal = new MemoryTerminal(() =>
    answered({ kind: 'topicList', topics: [{ ...orders, topic }] }),
  );
  equal(await terminal.run('topic', 'list'), 0);
  match(terminal.stdout.text, /^(.{1,80}\n){2}$/);
  match(terminal.stdout.text, /x{26} .* normal$/m);
});
