import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { answered, MemoryTerminal } from '../../../test/cli/memory-environment.ts';
import { QueueOffset } from '../../base/units.ts';
import type { BrokerRequest, GroupDescription } from '../../protocol/broker-api.ts';
import { NO_DISCARDS } from '../../protocol/requests/discards.ts';

const queues = [0, 1].map((queueId) => ({
  queueId,
  from: QueueOffset(9),
  to: QueueOffset(5 + queueId),
  plan: { ...NO_DISCARDS, againCount: 3 - queueId, isSkipping: false },
}));

function terminalWith(asked: BrokerRequest[]): MemoryTerminal {
  return new MemoryTerminal((request) => {
    asked.push(request);
    return answered({ kind: 'offsetReset', queues });
  });
}

const WORDS = ['group', 'reset-offset', 'billing', '--topic', 'orders', '--to'] as const;

test('a dry run says where each queue would go on, and asks for nothing', async () => {
  const asked: BrokerRequest[] = [];
  const terminal = terminalWith(asked);
  equal(await terminal.run(...WORDS, '2026-11-20T10:03:00Z', '--dry-run'), 0);
  const to = { kind: 'time', atMs: Date.UTC(2026, 10, 20, 10, 3) };
  const request = { kind: 'resetOffset', group: 'billing', topic: 'orders', queueId: null };
  deepEqual(asked, [{ ...request, to, dryRun: true, isPlan: true }]);
  equal(
    terminal.stdout.text,
    `consumer group billing would resume in topic orders

  queue  from  to  skipped  again
      0     9   5        0      3
      1     9   6        0      2

would deliver 5 finished messages again
`,
  );
});

test('the change carries the plan: asked again it is the same place', async () => {
  const asked: BrokerRequest[] = [];
  const terminal = terminalWith(asked);
  equal(await terminal.run(...WORDS, 'latest', '-o', 'json'), 0);
  deepEqual(
    asked.map((request) => request.kind === 'resetOffset' && request.confirmed),
    [undefined, { queues }],
  );
  const { queues: told, isDryRun } = JSON.parse(terminal.stdout.text);
  const { queueId, from, to, skippedCount, againCount } = told[1];
  deepEqual([queueId, from, to, skippedCount, againCount], [1, '9', '6', '0', '2']);
  equal(isDryRun, false);
});

test('a place that is none is refused with what is one', async () => {
  const terminal = terminalWith([]);
  equal(await terminal.run(...WORDS, 'yesterday'), 2);
  match(terminal.stderr.text, /earliest, latest, an offset/);
});

const billing: GroupDescription = {
  group: 'billing',
  maxAttempts: 5,
  fifo: false,
  createdAtMs: 0,
  retry: { firstMs: 10_000, lastMs: 600_000 },
  deadLetterTopic: '%DLQ%billing',
  deadLetters: { messageCount: 12, replayedCount: 3, lastAtMs: Date.UTC(2026, 10, 20, 10, 3, 11) },
  queues: [
    {
      topic: 'orders',
      queueId: 0,
      consumerOffset: QueueOffset(5),
      nextOffset: QueueOffset(7),
      inFlightCount: 2,
      lag: 4,
    },
  ],
};

const NO_DETAILS = answered({ kind: 'groupDetails', members: [], heads: [], silentNodes: [] });

function changedBy(asked: BrokerRequest[], created = false): MemoryTerminal {
  return new MemoryTerminal((request) => {
    asked.push(request);
    if (request.kind === 'groupDescribe') return answered({ kind: 'group', group: billing });
    if (request.kind === 'groupDetails') return NO_DETAILS;
    return answered({ kind: 'groupChanged', created, group: billing });
  });
}

test('group describe shows policy and lag', async () => {
  const terminal = changedBy([]);
  equal(await terminal.run('group', 'describe', 'billing'), 0);
  equal(
    terminal.stdout.text,
    `consumer group billing, 4 messages to consume
  members       none connected
  attempts      5, then to %DLQ%billing
  backoff       10s, doubled up to 10m
  dead letters  12, 3 replayed, the last one 2026-11-20 10:03:11

  topic   queue  next  in flight  lag  oldest
  orders      0     7          2    4       -
`,
  );
});

test('group describe counts the suspects of all queues', async () => {
  const suspected = [2, 1].map((suspectCount) => ({ ...billing.queues[0]!, suspectCount }));
  const group = { ...billing, queues: [...suspected, ...billing.queues] };
  const outputOf = async (...flags: string[]) => {
    const terminal = new MemoryTerminal(({ kind }) =>
      kind === 'groupDescribe' ? answered({ kind: 'group', group }) : NO_DETAILS,
    );
    equal(await terminal.run('group', 'describe', 'billing', ...flags), 0);
    return terminal.stdout.text;
  };
  match(await outputOf(), /\n {2}suspects +3 messages that a consumer held when it crashed/);
  const { group: json } = JSON.parse(await outputOf('-o', 'json'));
  deepEqual(
    [json, ...json.queues].map(({ suspectCount }) => suspectCount),
    [3, 2, 1, 0],
  );
});

test('delays are taken as people write them', async () => {
  const cases = [
    ['10s', 10_000, 10_000],
    ['5s..2h', 5_000, 7_200_000],
    [' 500ms .. 1M ', 500, 60_000],
    ['Default', 0, 0],
  ] as const;
  for (const [text, firstDelayMs, lastDelayMs] of cases) {
    const asked: BrokerRequest[] = [];
    equal(await changedBy(asked).run('group', 'set', 'billing', '--backoff', text), 0);
    const request = { kind: 'groupChange', group: 'billing', mayCreate: false } as const;
    deepEqual(asked, [{ ...request, firstDelayMs, lastDelayMs }]);
  }
  for (const text of ['2h..5s', 'soon', '1s..2s..3s', '']) {
    const asked: BrokerRequest[] = [];
    equal(await changedBy(asked).run('group', 'set', 'billing', '--backoff', text), 2);
    deepEqual(asked, []);
  }
});

test('group create says whether the group is new; group set needs something to set', async () => {
  const terminal = changedBy([], true);
  equal(await terminal.run('group', 'create', 'billing', '--attempts', '5'), 0);
  match(
    terminal.stdout.text,
    /^consumer group billing created\n {2}attempts +5, then to %DLQ%billing\n/,
  );
  equal(await changedBy([]).run('group', 'set', 'billing'), 2);
});

test('group delete says what goes, and wants the name of the group typed', async () => {
  const asked: BrokerRequest[] = [];
  const answer = (request: BrokerRequest) => {
    asked.push(request);
    if (request.kind === 'identify') return answered({ kind: 'identified', ids: [] });
    if (request.kind === 'discardPlan') return answered({ kind: 'discardsPlanned', discards: [] });
    if (request.kind === 'groupDelete') return answered({ kind: 'groupDeleted', existed: true });
    return answered({ kind: 'group', group: billing });
  };
  const dry = new MemoryTerminal(answer);
  equal(await dry.run('group', 'delete', 'billing', '--dry-run'), 0);
  equal(
    dry.stdout.text,
    'consumer group billing would be deleted, with offsets in 1 topic and 12 dead letters\n',
  );
  const unasked = new MemoryTerminal(answer);
  equal(await unasked.run('group', 'delete', 'billing'), 2);
  match(unasked.stderr.text, /needs confirmation[\s\S]*--yes/);
  deepEqual(
    new Set(asked.map(({ kind }) => kind)),
    new Set(['identify', 'groupDescribe', 'discardPlan']),
  );

  const agreed = new MemoryTerminal(answer);
  equal(await agreed.run('group', 'delete', 'billing', '--yes', '-o', 'json'), 0);
  equal(JSON.parse(agreed.stdout.text).kind, 'groupDeleted');
  const everything = { withOffsets: true, withTopics: true, confirmed: { discards: [] } };
  deepEqual(asked.at(-1), { kind: 'groupDelete', group: 'billing', ...everything, ids: [] });
});

test('--to takes a time relative to now', async () => {
  for (const text of ['90m ago', '-1h30m']) {
    const asked: BrokerRequest[] = [];
    const terminal = terminalWith(asked);
    const atMs = terminal.clock.wallMs() - 90 * 60_000;
    equal(await terminal.run(...WORDS, text, '--dry-run'), 0);
    deepEqual(
      asked.map((request) => 'to' in request && request.to),
      [{ kind: 'time', atMs }],
    );
  }
});

test('group describe names the members whose subscriptions differ, and escapes their text', async () => {
  const member = (clientId: string, protocol: 'grpc' | 'remoting', ...filters: string[]) => ({
    clientId,
    protocol,
    address: '10.0.0.7:4000',
    language: 'JAVA',
    version: '5.3.3',
    isConnected: true,
    isBroadcasting: false,
    inFlightCount: 2,
    queues: [],
    subscriptions: filters.map((filter) => ({ topic: 'orders', filter })),
  });
  const members = [
    member('a\u001b[2J', 'grpc', 'paid'),
    member('b', 'remoting', '*'),
    member('c', 'remoting'),
    member('d', 'grpc'),
  ];
  const terminal = new MemoryTerminal(({ kind }) =>
    answered(
      kind === 'groupDetails'
        ? { kind, members, heads: [], silentNodes: ['n2'] }
        : { kind: 'group', group: billing },
    ),
  );
  equal(await terminal.run('group', 'describe', 'billing'), 0);
  const { text } = terminal.stdout;
  match(text, /^member a\\x1b\[2J\n {2}client +JAVA 5.3.3 at 10.0.0.7:4000, grpc$/m);
  equal(
    text.slice(text.indexOf('warning')),
    `warning: subscriptions to orders differ, so messages wait
  filter        paid
    used by     a\\x1b[2J
  filter        *
    used by     b
  filter        (not subscribed)
    used by     c
`,
  );
  match(terminal.stderr.text, /n2 did not answer/);
});
