import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Fixture, GROUP, openBroker, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { answered } from '../../../test/cli/memory-environment.ts';
import { csvText } from '../../base/csv.ts';
import { DAY_MS } from '../../base/durations.ts';
import { dayText } from '../../base/parse-day.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { ACCOUNT_LIMITS } from '../../protocol/requests/account.ts';

async function open(t: TestContext, count = 1) {
  const brokers: Fixture[] = [];
  for (let at = 0; at < count; at++) {
    const fixture = await openBroker({ groupId: `b${at}` });
    t.after(() => fixture.broker.close());
    await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    brokers.push(fixture);
  }
  const terminal = new ClusterTerminal(...brokers);
  const run = async (...args: readonly string[]) => {
    const exit = await terminal.run('account', TOPIC, ...args);
    return { exit, stdout: terminal.stdout.text, stderr: terminal.stderr.text };
  };
  const json = async (...args: readonly string[]) =>
    JSON.parse((await run(...args, '-o', 'json')).stdout);
  return { first: brokers[0]!, second: brokers[1]!, terminal, run, json };
}

/** Five are stored: two acknowledged, one in flight, two waiting. */
async function work({ ack, receive, send }: Fixture): Promise<void> {
  await send({}, {}, {}, {}, {});
  const [a, b] = await receive({ batchSize: 3 });
  await ack(a!.handle, b!.handle);
}

const NOTHING_ELSE = { dead: 0, filteredOut: 0, skipped: 0, purged: 0, expired: 0 };

test('an account reads as a ledger, and its JSON has the terms as numbers', async (t) => {
  const { first, json, run } = await open(t);
  await work(first);
  await first.send({ delayMs: 60_000 });
  const { exit, stdout } = await run();
  equal(exit, 0);
  match(stdout, /^ {2}not stored: delayed +1$/m);
  equal(
    stdout.slice(stdout.indexOf('  consumer group')),
    `  consumer group   billing
  stored                 5
  + acknowledged         2
  + dead letters         0
  + filtered out         0
  + skipped              0
  + purged               0
  + expired              0
  + waiting              2
  + in flight            1
  = accounted for        5
  balanced             yes
`,
  );
  const { groups, ...topic } = await json();
  const want = {
    group: GROUP,
    stored: 5,
    acknowledged: 2,
    waiting: 2,
    inFlight: 1,
    ...NOTHING_ELSE,
    balanced: true,
  };
  deepEqual(groups, [{ ...groups[0], ...want }]);
  deepEqual([topic.stored, topic.delayed, topic.balanced], [5, 1, true]);
});

test('a day has its opening balance, its movements and its closing balance', async (t) => {
  const { first, json, run } = await open(t);
  await work(first);
  first.clock.advance(DAY_MS);
  const day = dayText(first.clock.wallMs());
  await first.send({});
  await first.ack(...(await first.receive({ batchSize: 2 })).map(({ handle }) => handle));
  const [{ closingBalance, movements, openingBalance }] = (await json('--day', day)).groups;
  deepEqual(
    [openingBalance, movements.stored, movements.acknowledged, closingBalance],
    [3, 1, 2, 2],
  );
  match(
    (await run('--day', day)).stdout,
    /opening balance +3\n {2}\+ stored +1\n {2}- acknowledged +2\n[\s\S]*= closing balance +2\n[\s\S]*has not ended/,
  );
  deepEqual((await run('--day', day, '-o', 'csv')).stdout.split('\r\n'), [
    'day,topic,group,opening,stored,acknowledged,dead,filteredOut,skipped,purged,expired,closing,waiting,inFlight,replayed,rewound,byOffset,before,delayed,undecided,rolledBack,recalled,discarded,balanced,notes',
    `${day},payments,,5,1,,,,,0,0,6,,,,,,0,0,0,0,0,0,true,dayOpen`,
    `${day},payments,billing,3,1,2,0,0,0,0,0,2,2,0,0,0,0,0,,,,,,true,dayOpen`,
    '',
  ]);
});

test('broker groups add up, also one that the consumer group has not read, over several pages', async (t) => {
  const { first, json, second } = await open(t, 2);
  await work(first);
  await second.send({});
  const names = Array.from({ length: ACCOUNT_LIMITS.pageCountMax + 1 }, (_, at) => `g${1000 + at}`);
  for (const group of [GROUP, ...names]) {
    for (const each of [first, second])
      await each.serve({ kind: 'groupPut', group, maxAttempts: 3 }, 'groupPut');
  }
  for (const group of names) await second.receive({ group });
  const { groups } = await json();
  deepEqual(
    groups.map(({ group, stored }: never) => `${group} ${stored}`),
    [GROUP, ...names].map((group) => `${group} 6`),
  );
  deepEqual((await json('--group', GROUP)).groups, [groups[0]]);
  equal((await json('--broker-group', 'b1')).stored, 1);
});

test('a silent broker group is named in every form, and nothing is said to be absent', async (t) => {
  const { first, json, run, second } = await open(t, 2);
  await work(first);
  second.broker.serve = () => Promise.reject(new BrokerError('forbidden', 'Not now.'));
  const { exit, stderr, stdout } = await run();
  equal(exit, 4);
  match(stdout, /INCOMPLETE: without broker group b1/);
  match(stderr, /incomplete, without broker group b1/);
  deepEqual((await json()).missingBrokerGroups, ['b1']);
  match((await run('-o', 'csv')).stdout, /,true,missing:b1\r\n$/);
  for (const args of [['--group', 'other'], ['--losses']])
    doesNotMatch((await run(...args)).stderr, /does not exist|no loss|no consumer group/);
});

test('an account that does not balance ends with 8', async (t) => {
  const { first, run, terminal } = await open(t);
  await work(first);
  const right = await first.serve(
    { kind: 'topicAccount', topic: TOPIC, group: null, day: null },
    'topicAccount',
  );
  const groups = right.groups.map((each) => ({
    ...each,
    counts: { ...each.counts, waiting: 1 },
    balanced: false,
  }));
  terminal.intercept = () => answered({ ...right, groups });
  const { exit, stderr, stdout } = await run();
  match(stdout, /= accounted for +4\n {2}balanced +NO\n/);
  match(stderr, /does not balance/);
  deepEqual([exit, (await run('-o', 'json')).exit, (await run('-o', 'csv')).exit], [8, 8, 8]);
});

test('losses name their range, cause and actor, whose text stays text', async (t) => {
  const { first, json, run } = await open(t);
  await work(first);
  match((await run('--losses')).stderr, /no loss is recorded/);
  const reset = {
    group: GROUP,
    topic: TOPIC,
    queueId: null,
    to: { kind: 'latest' },
    dryRun: false,
  } as const;
  await first.serve({ kind: 'resetOffset', ...reset, actor: '=cmd|x' }, 'offsetReset');
  match((await run('--losses')).stdout, /billing +3 +skipped: reset +=cmd\|x +0 +2 to 4\n$/);
  const [{ cause, firstOffset, lastOffset, messageCount }] = (await json('--losses')).losses;
  deepEqual([cause, firstOffset, lastOffset, messageCount], ['reset', '2', '4', 3]);
  match(
    (await run('--losses', '-o', 'csv')).stdout,
    /,billing,3,reset,'=cmd\|x,b0,0,false,2,4\r\n$/,
  );
});

test('csvText() lets no cell begin with a formula, whichever separator a spreadsheet takes', () => {
  const texts = [
    '=1+1',
    '-a',
    '@x',
    ' +1',
    'a;=1',
    'a,b',
    'say "=x"',
    '\t=1',
    'a\n=1',
    '＝1',
    'a-b@c',
  ];
  equal(
    csvText([[...texts, -1, true, null]]),
    `'=1+1,'-a,'@x," '+1","a;'=1","a,b","say ""'=x""",\\t=1,a\\n=1,'＝1,a-b@c,-1,true,\r\n`,
  );
});

test('what cannot be answered has its cause and its exit code', async (t) => {
  const { first, run, terminal } = await open(t);
  await work(first);
  const cases: readonly (readonly [string, number, RegExp])[] = [
    ['--group absent', 3, /"absent" does not exist/],
    ['--group absent --losses', 3, /"absent" does not exist/],
    ['--day 03/04/2026', 2, /2026-04-03 or 2026-03-04/],
    ['--day 2999-01-01', 2, /has not begun/],
    ['--day 2999-01-01 --losses', 2, /has not begun/],
    ['--broker-group b7', 2, /b7/],
  ];
  for (const [line, want, told] of cases) {
    const { exit, stderr } = await run(...line.split(' '));
    equal(exit, want, line);
    match(stderr, told);
  }
  equal(await terminal.run('account', 'absent', '--losses'), 3);
  equal(await terminal.run('topic', 'list', '-o', 'csv'), 2);
});
