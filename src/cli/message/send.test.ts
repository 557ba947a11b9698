import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { answered, failed, MemoryTerminal, routing } from '../../../test/cli/memory-environment.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import type { BrokerReply, BrokerRequest } from '../../protocol/broker-api.ts';

function receiving(duplicate = false) {
  const answer = (request: BrokerRequest): BrokerReply => {
    if (request.kind === 'sendCheck')
      return answered({ kind: 'sendChecked', digests: request.messages.map(() => '') });
    if (request.kind !== 'send') return failed('topicNotFound', 'not a send');
    const receipts = request.messages.map(({ messageId }) => ({
      messageId,
      queueId: 2,
      queueOffset: QueueOffset(7),
      physicalOffset: PhysicalOffset(4096),
      duplicate,
    }));
    return answered({ kind: 'sent', receipts });
  };
  return (request: BrokerRequest) => routing(answer)(request, 'n1:raft');
}

function messagesSent({ cluster }: MemoryTerminal) {
  return cluster.calls.flatMap(({ call: { request } }) =>
    request.kind === 'send' ? request.messages : [],
  );
}

test('send prints SEND_OK with where the message is', async () => {
  const terminal = new MemoryTerminal(receiving());
  equal(
    await terminal.run(
      'send',
      'orders',
      'hello',
      '--key',
      'A-1',
      '--tag',
      'paid',
      '--property',
      'a=b=c',
    ),
    0,
  );
  equal(terminal.stdout.text, 'SEND_OK  orders/2@7  msgId=ID1  0.00 ms\n');
  const [message] = messagesSent(terminal);
  deepEqual(Buffer.from(message!.body).toString(), 'hello');
  deepEqual(
    [message!.tag, message!.keys, message!.userProperties],
    ['paid', ['A-1'], { a: 'b=c' }],
  );
});

test('send -o json gives 64-bit numbers as strings', async () => {
  const terminal = new MemoryTerminal(receiving(true));
  equal(await terminal.run('send', 'orders', 'hello', '-o', 'json'), 0);
  deepEqual(JSON.parse(terminal.stdout.text), {
    apiVersion: 'mq-raft/v1',
    kind: 'sent',
    topic: 'orders',
    messageId: 'ID1',
    queueId: 2,
    queueOffset: '7',
    physicalOffset: '4096',
    duplicate: true,
    tookMs: 0,
  });
});

test('send to a topic that does not exist ends with 3 and the way out', async () => {
  const terminal = new MemoryTerminal(routing(() => failed('topicNotFound', 'No topic orders')));
  equal(await terminal.run('send', 'orders', 'hello'), 3);
  equal(
    terminal.stderr.text,
    'error: Topic orders does not exist\n  to do: mq-raft topic create orders\n',
  );
});

test('send without an answer ends with 6: the outcome is unknown', async () => {
  const terminal = new MemoryTerminal(receiving());
  terminal.cluster.answer = (request) => {
    for (const node of ['n1', 'n2', 'n3']) terminal.cluster.down.add(`${node}:raft`);
    return receiving()(request);
  };
  equal(await terminal.run('send', 'orders', 'hello', '--timeout', '2s'), 6);
  match(terminal.stderr.text, /^waiting for an answer/);
  match(terminal.stderr.text, /error: send orders: outcome unknown, no answer in time/);
  match(terminal.stderr.text, /why: {3}No answer to send within 2000 ms after \d+ attempts/);
  const ids = messagesSent(terminal).map(({ messageId }) => messageId);
  deepEqual([...new Set(ids)], ['ID1'], 'every retry has the id of the first');
});

test('send that was refused ends with 4: nothing is stored', async () => {
  const terminal = new MemoryTerminal(routing(() => failed('busy', '1024 proposals wait')));
  equal(await terminal.run('send', 'orders', 'hello', '--timeout', '500ms'), 4);
  match(terminal.stderr.text, /nothing was stored/);
});

test('send --count gives each message an id and ends with a summary', async () => {
  const terminal = new MemoryTerminal(receiving());
  const args = ['--count', '250', '--size', '10', '--in-flight', '8'];
  equal(await terminal.run('send', 'orders', 'abc', ...args), 0);
  const messages = messagesSent(terminal);
  equal(new Set(messages.map((each) => each?.messageId)).size, 250);
  equal(Buffer.from(messages[0]!.body).toString(), 'abc.......');
  match(
    terminal.stdout.text,
    /^SEND_OK {2}topic=orders {2}250 messages of 10 bytes\n .*p50 .*p99 .*\n {2}refused 0 {2}outcome unknown 0 {2}duplicates 0\n$/,
  );
});

test('send --count keeps at most the given number under way', async () => {
  let underWay = 0;
  let underWayMax = 0;
  const terminal = new MemoryTerminal(receiving());
  terminal.cluster.answer = async (request) => {
    const count = request.kind === 'send' ? request.messages.length : 0;
    underWay += count;
    underWayMax = Math.max(underWayMax, underWay);
    await new Promise((resolve) => setImmediate(resolve));
    underWay -= count;
    return receiving()(request);
  };
  equal(await terminal.run('send', 'orders', 'x', '--count', '40', '--in-flight', '5'), 0);
  equal(underWayMax, 5);
});

test('send --count counts messages of unknown outcome and ends with 6', async () => {
  const terminal = new MemoryTerminal(receiving());
  let count = 0;
  const lost: BrokerReply = { kind: 'failure', code: 'timeout', message: 'No commit in time' };
  terminal.cluster.answer = (request) =>
    request.kind === 'send' && ++count > 3 ? lost : receiving()(request);
  const args = ['--count', '4', '--in-flight', '1', '--timeout', '1s', '-o', 'json'];
  equal(await terminal.run('send', 'orders', 'x', ...args), 6);
  const summary = JSON.parse(terminal.stdout.text);
  deepEqual([summary.sentCount, summary.unknownCount, summary.refusedCount], [3, 1, 0]);
  match(terminal.stderr.text, /1 x No answer to send within 1000 ms/);
});

/** What arrives from a command with these inputs. */
async function sentFrom(
  inputs: Iterable<readonly [string | null, readonly Uint8Array[]]>,
  ...words: string[]
) {
  const terminal = new MemoryTerminal(receiving());
  for (const [path, parts] of inputs) terminal.inputs.set(path, parts);
  const exit = await terminal.run('send', 'orders', ...words);
  const messages = messagesSent(terminal);
  const bodies = messages.map(({ body }) => Buffer.from(body).toString());
  return { terminal, exit, messages, bodies };
}

test('a file or standard input is one message, byte for byte', async () => {
  const bytes = Buffer.from([0xef, 0xbb, 0xbf, 0x00, 0xff, 0x0d, 0x0a]);
  for (const [path, word] of [
    ['order.bin', '@order.bin'],
    [null, '-'],
  ] as const) {
    const { exit, messages } = await sentFrom(
      [[path, [bytes.subarray(0, 3), bytes.subarray(3)]]],
      word,
    );
    equal(exit, 0);
    deepEqual(Buffer.from(messages[0]!.body), bytes);
  }
});

test("--text sends '-' and '@home' as they are; a file that is not there is named", async () => {
  deepEqual((await sentFrom([], '@home', '--text')).bodies, ['@home']);
  deepEqual((await sentFrom([], '-', '--text')).bodies, ['-']);
  const { exit, terminal, bodies } = await sentFrom([], '@home');
  deepEqual([exit, bodies], [1, []]);
  match(terminal.stderr.text, /Cannot read home: ENOENT/);
});

test('each line is a message, in their order, however the file was saved', async () => {
  const text = '第一\r\n\r\nsecond\nthird';
  const forms = [
    [Buffer.from(text)],
    [Buffer.from(`\ufeff${text}`)],
    [Buffer.from(`\ufeff${text}`, 'utf16le')],
    // Cut within characters.
    [...Buffer.from(text)].map((byte) => Buffer.from([byte])),
  ];
  for (const parts of forms) {
    const { exit, bodies } = await sentFrom([[null, parts]], '-', '--each', 'line');
    deepEqual([exit, bodies], [0, ['第一', 'second', 'third']]);
  }
});

test('what consume and dlq export print can be sent again', async () => {
  const lines = [
    {
      body: 'a',
      tag: 'paid',
      keys: ['A-1'],
      properties: { shop: 'x' },
      queueId: 3,
      kind: 'message',
    },
    { bodyBase64: '/wCA', tag: null, keys: [], messageGroup: 'alice' },
    { body: 'b', priority: 7 },
  ].map((line) => JSON.stringify(line));
  const { exit, messages } = await sentFrom(
    [['f', [Buffer.from(lines.join('\n'))]]],
    '@f',
    '--each',
    'json',
  );
  equal(exit, 0);
  deepEqual(
    messages.map(({ body, tag, keys, userProperties, messageGroup, priority }) => [
      Buffer.from(body).toString('hex'),
      tag,
      keys,
      userProperties,
      messageGroup ?? priority,
    ]),
    [
      ['61', 'paid', ['A-1'], { shop: 'x' }, undefined],
      ['ff0080', null, [], {}, 'alice'],
      ['62', null, [], {}, 7],
    ],
  );
});

test('a line that cannot be sent is named, and so is what went before', async () => {
  for (const [line, why] of [
    ['{"body": {"a": 1}}', /line 2 of standard input: "body" is not a string/],
    ['{"text": "a"}', /line 2 of standard input: "body" is missing/],
    ['{"body": "a", "keys": [1]}', /"keys" is not a list of strings/],
    ['{"body": "a", "priority": -1}', /"priority" is not a non-negative integer/],
    ['[1]', /line 2 of standard input is not a JSON object/],
    ['hello', /line 2 of standard input is not valid JSON/],
  ] as const) {
    const input = Buffer.from(`{"body": "first"}\n${line}\n{"body": "third"}`);
    const { exit, bodies, terminal } = await sentFrom([[null, [input]]], '-', '--each', 'json');
    deepEqual([exit, bodies], [2, ['first']]);
    match(terminal.stderr.text, why);
    match(terminal.stderr.text, /^1 message was sent before this:/);
  }
});

test('a message in order, and one for later', async () => {
  const { messages } = await sentFrom([], 'hello', '--message-group', 'alice');
  equal(messages[0]?.messageGroup, 'alice');
  const { messages: urgent } = await sentFrom([], 'hello', '--priority', '9');
  equal(urgent[0]?.priority, 9);
  const { messages: later } = await sentFrom([], 'hello', '--deliver', '2h30m');
  equal(later[0]!.deliverAtMs! - later[0]!.bornTimestampMs, 9_000_000);
  const { messages: at } = await sentFrom([], 'hello', '--deliver', '2026-11-20 10:03');
  equal(at[0]?.deliverAtMs, Date.UTC(2026, 10, 20, 10, 3));
  equal((await sentFrom([], 'hello', '--deliver', 'soon')).exit, 2);
});

test('a rate is kept', async () => {
  const { terminal, messages } = await sentFrom([], 'hello', '--count', '50', '--rate', '10');
  equal(messages.length, 50);
  const tookMs = terminal.clock.monotonicMs();
  ok(tookMs >= 4_900 && tookMs < 5_500, `${tookMs} ms`);
});

test('without a cluster, --dry-run counts the messages and says that nobody has judged them', async () => {
  const terminal = new MemoryTerminal(receiving());
  terminal.nameServers[0]!.isUp = false;
  equal(await terminal.run('send', 'orders', 'hello', '--dry-run'), 0);
  match(terminal.stdout.text, /^would send 1 message to orders/);
  match(terminal.stderr.text, /only counted/);
});

test('without a name server nothing was sent, and the exit code says so', async () => {
  const terminal = new MemoryTerminal(receiving());
  terminal.nameServers[0]!.isUp = false;
  equal(await terminal.run('send', 'orders', 'hello'), 11);
  match(terminal.stderr.text, /no node was found/);
});

async function sentBytewise(inputs: Record<string, Buffer>, ...words: string[]) {
  const terminal = new MemoryTerminal(receiving());
  for (const [path, bytes] of Object.entries(inputs))
    terminal.inputs.set(
      path,
      [...bytes].map((byte) => Buffer.of(byte)),
    );
  const exit = await terminal.run('send', 'orders', ...words);
  const messages = messagesSent(terminal);
  return {
    exit,
    bodies: messages.map(({ body }) => Buffer.from(body).toString()),
    told: terminal.stdout.text + terminal.stderr.text,
  };
}

test('--each json reads lines, pretty-printed objects and arrays alike', async () => {
  const objects = [{ body: '}"\\' }, { body: '订单[,', keys: ['a'], properties: {} }];
  const each = (indent: number) =>
    objects.map((object) => JSON.stringify(object, null, indent)).join('\r\n');
  for (const text of [
    each(0),
    each(2),
    JSON.stringify(objects),
    JSON.stringify(objects, null, 2),
  ]) {
    const { bodies } = await sentBytewise({ a: Buffer.from(text) }, '@a', '--each', 'json');
    deepEqual(
      bodies,
      objects.map(({ body }) => body),
    );
  }
});

test('input that cannot be decoded is refused instead of being sent changed', async () => {
  const cases = [
    [Buffer.from('d6d0cec40a', 'hex'), 'line', /line 1 of a is not valid UTF-8/],
    [Buffer.from('61e8ae', 'hex'), 'line', /not valid UTF-8/],
    [Buffer.from('{"bodyBase64":"a!b"}'), 'json', /not base64/],
    [Buffer.from('\n[{"body":"a"'), 'json', /line 2 of a is not valid JSON/],
  ] as const;
  for (const [a, each, want] of cases) {
    const { exit, bodies, told } = await sentBytewise({ a }, '@a', '--each', each);
    deepEqual([exit, bodies], [2, []]);
    match(told, want);
  }
});

test('--files sends a message for each file, and --dry-run counts them', async () => {
  const inputs = { a: Buffer.from('1\n2'), b: Buffer.from('3') };
  deepEqual((await sentBytewise(inputs, '--files', 'a', 'b')).bodies, ['1\n2', '3']);
  const { bodies, told } = await sentBytewise(
    inputs,
    '--files',
    'a',
    'b',
    '--each',
    'line',
    '--dry-run',
  );
  deepEqual(bodies, []);
  match(told, /^would send 3 messages to orders/);
});

test('--each json refuses what would be sent as another message', async () => {
  for (const [members, want] of [
    ['"key": "K-1"', /line 1 of a: "key" is unknown\n.*write "keys"/],
    ['"Tag": "paid"', /write "tag"/],
    ['"message_group": "alice"', /write "messageGroup"/],
    ['"userProperties": {}', /write "properties"/],
    ['"delayLevel": 3', /write "deliverAt"/],
    ['"deliverAt": 1795000000', /"deliverAt" is not a time/],
    ['"tag": "a", "tag": "b"', /has "tag" twice/],
    ['"bodyBase64": "Yg=="', /not the same as "bodyBase64"/],
    ['"tag"：1', /it has a full-width colon/],
  ] as const) {
    const a = Buffer.from(`{"body": "a", ${members}}`);
    const { exit, bodies, told } = await sentBytewise({ a }, '@a', '--each', 'json');
    deepEqual([exit, bodies], [2, []], members);
    match(told, want);
  }
});

test('--each json takes deliverAt, and names an unrelated member once', async () => {
  const line =
    '{"body": "a", "deliverAt": "2026-11-20T18:03+08:00", "shop": {"body": 1}, "queueId": 1}\n';
  const input = [Buffer.from(line.repeat(2))];
  const { exit, messages, terminal } = await sentFrom([[null, input]], '-', '--each', 'json');
  deepEqual([exit, messages[1]?.deliverAtMs], [0, Date.UTC(2026, 10, 20, 10, 3)]);
  deepEqual(terminal.stderr.text.match(/"\w+" is left out/g), ['"shop" is left out']);
});

test('--each refuses text that would be split or decoded wrongly', async () => {
  for (const [bytes, each, want] of [
    [Buffer.from('one\rtwo\r'), 'line', /CR line ends/],
    [Buffer.from('one\ntwo', 'utf16le'), 'line', /UTF-16 without a byte order mark/],
    [Buffer.from('{"body": "\\ud83d"}'), 'json', /half of a surrogate pair/],
    [Buffer.from('{"bodyBase64": "YWJjZ"}'), 'json', /not base64/],
  ] as const) {
    const { exit, bodies, terminal } = await sentFrom([[null, [bytes]]], '-', '--each', each);
    deepEqual([exit, bodies], [2, []]);
    match(terminal.stderr.text, want);
  }
  const { bodies } = await sentFrom([[null, [Buffer.from('MSH\rPID\n')]]], '-', '--each', 'line');
  deepEqual(bodies, ['MSH\rPID']);
});
