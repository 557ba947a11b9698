import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { answered, MemoryTerminal } from '../../../test/cli/memory-environment.ts';
import { QueueOffset } from '../../base/units.ts';
import type {
  BrokerReply,
  BrokerRequest,
  DeadLetter,
  ReplayOutcome,
} from '../../protocol/broker-api.ts';

const AT_MS = Date.UTC(2026, 10, 20, 10, 3, 11);

function letterAt(at: number, more: Partial<DeadLetter> = {}): DeadLetter {
  return {
    topic: 'orders',
    messageId: `ID${at}`,
    body: Buffer.from(`pay ${at}`),
    bodyEncoding: 'identity',
    tag: 'paid',
    keys: ['A-1'],
    userProperties: { shop: 'x' },
    bornTimestampMs: AT_MS - 60_000,
    bornHost: '127.0.0.1:0',
    traceContext: null,
    letterOffset: QueueOffset(at),
    diedAtMs: AT_MS,
    replayedAtMs: null,
    death: {
      topic: 'orders',
      queueId: 3,
      queueOffset: QueueOffset(10 + at),
      attempts: 17,
      reason: 'failed',
      clientId: 'pay-1@77',
    },
    ...more,
  };
}

/** A group whose letters are replayed when somebody asks for it. */
class Letters {
  readonly letters: DeadLetter[];
  readonly asked: Extract<BrokerRequest, { kind: 'deadLetterReplay' }>[] = [];
  outcome: ReplayOutcome = 'replayed';
  onReplay: () => void = () => undefined;
  /** Where the topic has letters of other groups. */
  isOfOthers: (at: number) => boolean = () => false;
  readonly terminal: MemoryTerminal;

  constructor(count: number, options?: { readonly isTty: boolean }) {
    this.letters = Array.from({ length: count }, (_, at) => letterAt(at));
    this.terminal = new MemoryTerminal((request) => this.answer(request), options);
  }

  answer(request: BrokerRequest): BrokerReply {
    if (request.kind === 'deadLetterReplay') {
      this.asked.push(request);
      for (const at of request.offsets) {
        this.letters[at] = letterAt(at, { replayedAtMs: AT_MS });
        // It dies again at once.
        this.letters.push(letterAt(this.letters.length));
      }
      this.onReplay();
      const outcomes = request.offsets.map(() => this.outcome);
      return answered({ kind: 'deadLettersReplayed', outcomes });
    }
    if (request.kind !== 'deadLetterList') throw new Error(`Asked for ${request.kind}`);
    const { from, countMax } = request;
    const page = this.letters.slice(from, from + countMax);
    const letters = page.filter(({ letterOffset }) => !this.isOfOthers(letterOffset));
    const end = QueueOffset(this.letters.length);
    return answered({
      kind: 'deadLetters',
      letters,
      end,
      next: QueueOffset(Math.min(end, from + page.length)),
    });
  }
}

test('dlq list shows the latest dead letters of a group and the way to the details', async () => {
  const { terminal } = new Letters(3);
  equal(await terminal.run('dlq', 'list', 'billing', '--limit', '2'), 0);
  equal(
    terminal.stdout.text,
    `  letter  died                 message      attempts  why              replayed
       1  2026-11-20 10:03:11  orders/3@11        17  consumer failed  -
       2  2026-11-20 10:03:11  orders/3@12        17  consumer failed  -
`,
  );
  equal(terminal.stderr.text, 'the latest 2; details: mq-raft dlq show billing 2\n');
});

test('the latest letters are found behind those of other groups, each once', async () => {
  const group = new Letters(300);
  group.isOfOthers = (at) => at % 40 !== 1 || at > 200;
  equal(await group.terminal.run('dlq', 'list', 'billing', '--limit', '3', '-o', 'json'), 0);
  const lines = group.terminal.stdout.text.trimEnd().split('\n');
  deepEqual(
    lines.map((line) => JSON.parse(line).letter),
    ['81', '121', '161'],
  );
});

test('dlq show tells everything about a letter, by its number or the id of its message', async () => {
  for (const word of ['1', 'ID1']) {
    const { terminal } = new Letters(3);
    equal(await terminal.run('dlq', 'show', 'billing', word), 0);
    equal(
      terminal.stdout.text,
      `  letter        1
  message       orders/3@11  id ID1
  sent          2026-11-20 10:02:11
  died          2026-11-20 10:03:11 after 17 attempts, consumer failed
  last held by  pay-1@77
  replayed      no
  tag           paid
  keys          A-1
  properties    shop=x
  body          pay 1
`,
    );
  }
});

test('a letter that is not there is not found, with the way to those that are', async () => {
  const { terminal } = new Letters(3);
  equal(await terminal.run('dlq', 'show', 'billing', '7'), 3);
  match(terminal.stderr.text, /no such dead letter[\s\S]*dlq list billing/);
});

test('a letter of the first release says what is known', async () => {
  const { terminal, letters } = new Letters(1);
  letters[0] = letterAt(0, { death: null });
  equal(await terminal.run('dlq', 'show', 'billing', '0'), 0);
  match(
    terminal.stdout.text,
    /^ {2}message +orders {2}id ID0\n[\s\S]*^ {2}died +2026-11-20 10:03:11$/m,
  );
});

test('a replay keeps its pace, and leaves alone what dies meanwhile', async () => {
  const group = new Letters(130);
  const { terminal, asked } = group;
  const startedAtMs = terminal.clock.monotonicMs();
  equal(await terminal.run('dlq', 'replay', 'billing', '--all', '--rate', '50'), 0);
  equal(terminal.stdout.text, '130 messages were sent again to consumer group billing\n');
  deepEqual(
    asked.flatMap(({ offsets }) => offsets),
    Array.from({ length: 130 }, (_, at) => at),
  );
  const tookMs = terminal.clock.monotonicMs() - startedAtMs;
  equal(tookMs >= 2_400 && tookMs < 3_000, true, `it took ${tookMs} ms`);
  equal(new Set(asked.map(({ runId }) => runId)).size, 1);
});

test('Ctrl-C ends a replay, and the same command goes on with the rest', async () => {
  const group = new Letters(10);
  const { terminal, asked } = group;
  group.onReplay = () => {
    if (asked.length === 2) terminal.interruptNow();
  };
  equal(await terminal.run('dlq', 'replay', 'billing', '0-9', '--rate', '10'), 130);
  match(terminal.stderr.text, /rerun the command to replay the rest/);
  const first = asked.splice(0).flatMap(({ offsets }) => offsets);
  const next = new MemoryTerminal((request) => group.answer(request));
  equal(await next.run('dlq', 'replay', 'billing', '0-9'), 0);
  match(next.stdout.text, new RegExp(`^  ${first.length} replayed before`, 'm'));
  const all = [...first, ...asked.flatMap(({ offsets }) => offsets)];
  deepEqual(
    all,
    Array.from({ length: 10 }, (_, at) => at),
  );
});

test('a letter that is named twice is replayed once', async () => {
  const { terminal, asked } = new Letters(9);
  equal(await terminal.run('dlq', 'replay', 'billing', '5', '3-5', '4..6,8'), 0);
  deepEqual(
    asked.flatMap(({ offsets }) => offsets),
    [3, 4, 5, 6, 8],
  );
  match(terminal.stdout.text, /^5 messages/);
});

test('a letter that is named and not there is told, and is a failure', async () => {
  const { terminal } = new Letters(3);
  equal(await terminal.run('dlq', 'replay', 'billing', '1', '7', 'frog', '2-9'), 1);
  match(terminal.stdout.text, /^2 messages[\s\S]*^ {2}2 not a dead letter of this consumer group/m);
});

test('a dry run shows the letters and asks for nothing', async () => {
  const { terminal, asked } = new Letters(2);
  equal(await terminal.run('dlq', 'replay', 'billing', '--all', '--dry-run'), 0);
  match(
    terminal.stdout.text,
    /orders\/3@11[\s\S]*^2 messages would be sent again to consumer group billing$/m,
  );
  deepEqual(asked, []);
});

test('what cannot be replayed any more is told with the way out, and is a failure', async () => {
  const group = new Letters(1);
  group.outcome = 'originalGone';
  equal(await group.terminal.run('dlq', 'replay', 'billing', '0'), 1);
  match(group.terminal.stdout.text, /1 no longer in the log; --copy-to TOPIC/);
});

test('a replay without letters, or with some and all, is refused before anything happens', async () => {
  for (const words of [[], ['3', '--all'], ['7-3']]) {
    const { terminal, asked } = new Letters(1);
    equal(await terminal.run('dlq', 'replay', 'billing', ...words), 2);
    deepEqual(asked, []);
  }
});

test('an export keeps bodies exactly, as lines and as one document', async () => {
  const bodies = [Buffer.from('\ufeffpay "5"\n'), Buffer.from([0xff, 0x00, 0x80])];
  for (const format of ['jsonl', 'json']) {
    const { terminal, letters } = new Letters(2);
    for (const [at, body] of bodies.entries()) letters[at] = letterAt(at, { body });
    equal(await terminal.run('dlq', 'export', 'billing', '--format', format), 0);
    const { text } = terminal.stdout;
    const found = format === 'json' ? text : `[${text.trimEnd().split('\n').join(',')}]`;
    deepEqual(
      JSON.parse(found).map(({ body, bodyBase64 }: Record<string, string>) =>
        bodyBase64 === undefined ? Buffer.from(body ?? '') : Buffer.from(bodyBase64, 'base64'),
      ),
      bodies,
    );
  }
});
