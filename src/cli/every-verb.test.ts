/**
 * Every command once: what it prints for people, the kind of its JSON, its exit code, and what it says when the
 * group has no leader. A new command does not pass before it has its row. Help is in completion.test.ts, what is
 * special about a command in its own test.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { answered, failed, MemoryTerminal, reportOf } from '../../test/cli/memory-environment.ts';
import {
  aChanged,
  aCheck,
  aHealth,
  aMembersReport,
  aTicket,
  MemoryGroup,
} from '../../test/cli/memory-group.ts';
import { MemoryRocketMq } from '../../test/cli/memory-rocketmq.ts';
import { LogIndex, NodeId, PhysicalOffset, QueueOffset } from '../base/units.ts';
import type { AdminRequest, AdminResponse } from '../protocol/admin/admin.ts';
import type { CatchupReport } from '../protocol/admin/admin-report.ts';
import type {
  AccessRefusal,
  BrokerReply,
  BrokerRequest,
  DeadLetter,
  DeliveredMessage,
  GroupDescription,
  TopicDescription,
  UserDescription,
} from '../protocol/broker-api.ts';
import { commandNodes } from './command-nodes.ts';
import { buildProgram } from './main.ts';

/** Without a leader: exit code, and what stands on stderr. `null`: it goes to no cluster. */
type Leaderless = readonly [number, RegExp] | null;

interface Row {
  readonly args: readonly string[];
  readonly table: RegExp;
  /** Of the last line of JSON; null: it prints none, in either form. */
  readonly kind: string | null;
  readonly leaderless: Leaderless;
  readonly exit?: number;
}

/** Nothing can have been changed, and the user is told. */
const NOT_CHANGED: Leaderless = [11, /no leader answers; nothing was changed[\s\S]*to do: /];
const NO_ANSWER: Leaderless = [6, /no answer in time[\s\S]*--stale/];
const OUTCOME_UNKNOWN: Leaderless = [6, /outcome unknown[\s\S]*mq-raft status/];
/** Each node speaks for itself. */
const ANSWERS_ALONE: Leaderless = [0, /^$/];

const change = (table: RegExp, ...args: readonly string[]): Row => {
  return { args, table, kind: 'changed', leaderless: NOT_CHANGED };
};
const bench = (table: RegExp, ...args: readonly string[]): Row => {
  return { args, table, kind: 'bench', leaderless: OUTCOME_UNKNOWN };
};
const DONE = /^done: n4 has taken the place of n3 \(config #121\)$/m;

const ROWS: Readonly<Record<string, Row>> = {
  'member list': {
    ...{ args: [], table: /^ {2}n1 +LEADER /m, kind: 'members' },
    leaderless: NO_ANSWER,
  },
  'member add': change(/--token T0K3N/, 'n4', '--addr', '10.0.0.4:10912'),
  'member promote': change(DONE, 'n4', 'n5'),
  'member remove': change(DONE, 'n4', 'n5', '--yes'),
  'member replace': change(DONE, 'n3', 'n4', '--addr', '10.0.0.4:10912', '--yes'),
  'member transfer': change(DONE, '--to', 'n2'),
  'member catchup': {
    ...{ args: ['n4'], table: /^n4: copying, .*to go/m, kind: 'catchup', exit: 7 },
    leaderless: NO_ANSWER,
  },
  'node status': {
    ...{ args: [], table: /^ {2}n2 +following/m, kind: 'nodes' },
    leaderless: ANSWERS_ALONE,
  },
  'node repair': {
    ...{ args: ['--status'], table: /^n2: nothing to repair$/m, kind: 'nodes' },
    leaderless: ANSWERS_ALONE,
  },
  'node drain': change(DONE, 'n1'),
  'node undrain': change(DONE, 'n1'),
  'node snapshot': change(DONE, 'n1'),
  'node scrub': change(DONE, 'n1'),
  'cluster status': {
    ...{ args: [], table: /^ {2}n2 +follower /m, kind: 'status' },
    leaderless: [8, /^$/],
  },
  'cluster init': {
    ...{ args: ['--voters', 'n1=a:1,n2=b:1,n3=c:1', '--cluster-id', 'pay'], kind: 'init' },
    ...{ table: /n3\.yaml$/m, leaderless: null },
  },
  'cluster check': {
    ...{ args: [], table: /CHECKS 1\/1 ok/, kind: 'check' },
    leaderless: [6, /no answer in time/],
  },
  'cluster events': {
    ...{ args: [], table: /promote n4/, kind: 'event' },
    leaderless: NO_ANSWER,
  },
  'cluster features': {
    ...{ args: [], table: /^feature level 1:/m, kind: 'features' },
    leaderless: NO_ANSWER,
  },
  'cluster require': change(DONE, '--access-mode', 'enforce', '--yes'),
  'cluster rolling-restart': {
    ...{ args: ['--plan'], table: /^PLAN 9c1e0042/m, kind: 'planned' },
    leaderless: NOT_CHANGED,
  },
  'cluster resume': change(DONE),
  'cluster unlock': change(DONE),
  'cluster verify': {
    ...{ args: [], table: /^ {2}n1 +it is down$/m, kind: 'verify', exit: 6 },
    leaderless: [6, /no leader made a checkpoint/],
  },
  'topic create': {
    ...{ args: ['orders', '--queues', '1'], table: /^topic orders created/, kind: 'topic' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'topic delete': {
    ...{ args: ['orders', '--yes'], table: /^topic orders deleted, with /, kind: 'topicDeleted' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'quota set': {
    args: ['--topic', 'orders', '--connections', '9'],
    ...{ table: /5\/node +9\/node/, kind: 'quotaChanged', leaderless: OUTCOME_UNKNOWN },
  },
  'quota delete': {
    ...{ args: ['--topic', 'orders'], table: /5\/node +none/, kind: 'quotaChanged' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'quota list': {
    ...{ args: [], table: /orders +connections +5\/node +2$/m, kind: 'quotaList' },
    leaderless: [6, /no answer in time/],
  },
  'topic purge': {
    ...{ args: ['orders', '--yes'], table: /^topic orders: purged 7 mes/, kind: 'topicPurged' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'topic set': {
    ...{ args: ['orders', '--min-retention', '30d'], table: /^topic orders keeps/, kind: 'topic' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'group create': {
    ...{ args: ['billing'], table: /^group billing created/, kind: 'group' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'group set': {
    ...{ args: ['billing', '--attempts', '5'], table: /attempts +5/, kind: 'group' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'group list': {
    ...{ args: [], table: /^ {2}billing +2 +7 +1m05s /m, kind: 'groupList' },
    leaderless: [6, /no answer in time/],
  },
  'group describe': {
    ...{ args: ['billing'], table: /^group billing, /, kind: 'group' },
    leaderless: [6, /no answer in time/],
  },
  'dlq list': {
    ...{ args: ['billing'], table: /^ +0 +1970.* orders\/0@7 +5 /m, kind: 'deadLetter' },
    leaderless: [6, /no answer in time/],
  },
  'dlq show': {
    ...{ args: ['billing', '0'], table: /^ {2}body +hello$/m, kind: 'deadLetter' },
    leaderless: [6, /no answer in time/],
  },
  'dlq replay': {
    ...{ args: ['billing', '--all'], table: /^1 message has gone/, kind: 'deadLettersReplayed' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'dlq export': {
    ...{ args: ['billing'], table: /"body":"hello"/, kind: 'deadLetter' },
    leaderless: [6, /no answer in time/],
  },
  'user add': {
    ...{ args: ['bob'], table: /^user bob may do nothing yet\nsecret: ID1$/m, kind: 'user' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'user set': {
    ...{ args: ['billing', '--disable'], table: /^user billing\n {2}allow sub/, kind: 'user' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'user rotate': {
    ...{ args: ['billing'], table: /^secret: ID1$/m, kind: 'user', leaderless: OUTCOME_UNKNOWN },
  },
  'user token': {
    args: ['billing'],
    table: /^mqr1\.token$/m,
    kind: 'userToken',
    leaderless: [6, /no answer in time/],
  },
  'user list': {
    ...{ args: [], table: /^ {2}billing +normal +enabled +1$/m, kind: 'userList' },
    leaderless: [6, /no answer in time/],
  },
  'user delete': {
    ...{ args: ['billing'], table: /^user billing is deleted$/m, kind: 'userDeleted' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'acl allow': {
    args: ['--user', 'billing', '--topic', 'orders', '--action', 'sub'],
    ...{ table: /^ {2}allow sub on topic orders from 10\.0\.0\.0\/8$/m, kind: 'user' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'acl deny': {
    args: ['--user', 'billing', '--cluster', '--action', 'all'],
    ...{ table: /^user billing$/m, kind: 'user', leaderless: OUTCOME_UNKNOWN },
  },
  'acl delete': {
    args: ['--user', 'billing', '--group', 'x*'],
    ...{ table: /^user billing$/m, kind: 'user', leaderless: OUTCOME_UNKNOWN },
  },
  'acl list': {
    ...{ args: [], table: /^user billing\n {2}allow sub/, kind: 'userList' },
    leaderless: [6, /no answer in time/],
  },
  'acl explain': {
    args: ['--user', 'billing', '--topic', 'orders', '--action', 'pub'],
    ...{ table: /^pub {5}refused: no rule is about it$/m, kind: 'accessExplained', exit: 4 },
    leaderless: [6, /no answer in time/],
  },
  'acl report': {
    ...{ args: [], table: /^web from 10\.0\.0\.7: send, 3 times at n1$/m },
    ...{ kind: 'accessRefusal', leaderless: [0, /^n1: access-mode enforce$/m] },
  },
  'group delete': {
    args: ['billing', '--yes'],
    ...{ table: /^group billing deleted, with/, kind: 'groupDeleted' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'group reset-offset': {
    args: ['billing', '--topic', 'orders', '--to', 'earliest'],
    ...{ table: /^group billing goes on/, kind: 'offsetReset' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'topic list': {
    ...{ args: [], table: /^ {2}orders /m, kind: 'topicList' },
    leaderless: [6, /no answer in time/],
  },
  'topic describe': {
    ...{ args: ['orders'], table: /^topic orders, 1 queue/, kind: 'topic' },
    leaderless: [6, /no answer in time/],
  },
  'transaction list': {
    ...{ args: [], table: /^ {2}01AB +orders .* parked$/m, kind: 'transactionList' },
    leaderless: [6, /no answer in time/],
  },
  'message trace': {
    ...{ args: ['01AB'], table: /^message 01AB/, kind: 'messageTrace' },
    leaderless: [6, /no answer in time/],
  },
  'message find': {
    ...{ args: ['01AB'], table: /^ {2}group billing +not delivered yet$/m, kind: 'foundMessage' },
    leaderless: [6, /no answer in time/],
  },
  'message peek': {
    ...{ args: ['orders'], table: /^orders\/0@0 .* hello$/m, kind: 'message' },
    leaderless: [6, /no answer in time/],
  },
  'message recall': {
    ...{ args: ['orders', 'AQ'], table: /^message 01AB .* taken back/, kind: 'recalled' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'message tail': {
    ...{ args: ['orders', '--max', '1'], table: /^orders\/0@0 .* hello$/m, kind: 'message' },
    leaderless: [6, /no answer in time/],
  },
  'transaction show': {
    ...{ args: ['01AB'], table: /^body +hello$/m, kind: 'transaction' },
    leaderless: [6, /no answer in time/],
  },
  'transaction commit': {
    ...{ args: ['01AB'], table: /^message 01AB .* delivered$/m, kind: 'transactionEnded' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'transaction rollback': {
    ...{ args: ['01AB'], table: /^message 01AB .* dropped$/m, kind: 'transactionEnded' },
    leaderless: OUTCOME_UNKNOWN,
  },
  import: {
    ...{ args: ['there:9876', '--dry-run'], table: /^ {2}orders +1 +2$/m, kind: 'importPlan' },
    leaderless: null,
  },
  send: {
    ...{ args: ['orders', 'hello'], table: /^SEND_OK/m, kind: 'sent' },
    leaderless: OUTCOME_UNKNOWN,
  },
  consume: {
    ...{ args: ['orders', '--group', 'demo', '--max', '1'], table: /hello/, kind: 'message' },
    leaderless: [6, /no answer in time/],
  },
  top: { args: ['--once'], table: /^ {2}billing +2 /m, kind: 'top', leaderless: [8, /^$/] },
  'bench produce': bench(/^ {2}sent +1 /m, '--count', '1'),
  'bench consume': bench(/^ {2}received +1 /m, '--count', '1'),
  'definitions export': {
    ...{ args: [], table: /^ {2}- name: orders$/m, kind: 'definitions' },
    leaderless: [6, /no answer in time/],
  },
  'definitions apply': {
    ...{ args: ['mq.yaml'], table: /attempts: 5 -> 6/, kind: 'definitionsApplied' },
    leaderless: OUTCOME_UNKNOWN,
  },
  'config explain': {
    ...{ args: ['zone'], table: /MQ_RAFT_BROKER_ZONE/, kind: 'setting' },
    leaderless: null,
  },
  'config validate': {
    ...{ args: ['b.yaml'], table: /^b\.yaml/m, kind: 'configProblems' },
    leaderless: null,
  },
  'config show': {
    ...{ args: ['b.yaml'], table: /^ +dir +\/data +b\.yaml:5$/m, kind: 'config' },
    leaderless: null,
  },
  'config import': {
    ...{ args: ['broker.conf'], table: /^ {2}brokerName +group-id: b$/m, kind: 'configImport' },
    leaderless: null,
  },
  'context list': { args: [], table: /^ {2}\* +prod /m, kind: 'contextList', leaderless: null },
  'context use': { args: ['prod'], table: /prod/, kind: 'context', leaderless: null },
  'context add': {
    ...{ args: ['lab', '--endpoints', 'c:3'], table: /lab/, kind: 'context' },
    leaderless: null,
  },
  'context remove': { args: ['prod'], table: /prod/, kind: 'contextRemoved', leaderless: null },
  completion: {
    args: ['bash'],
    table: /^complete -F _mq_raft mq-raft$/m,
    kind: null,
    leaderless: null,
  },
  version: { args: [], table: /^mq-raft 0\.1\.0/, kind: 'version', leaderless: null },
};

/** Those that need more than a group in memory: their own tests have them in both forms. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  'backup verify': 'backup',
  restore: 'backup',
  'audit list': 'audit',
  'cert init': 'cert',
  'cert issue': 'cert',
  'cert renew': 'cert',
  'cert rotate': 'cert',
  'cert show': 'cert',
  'bench end-to-end': 'bench',
  'support-bundle': 'support-bundle',
  'audit verify': 'audit',
  'audit export': 'audit',
  'log info': 'log',
  'log dump': 'log',
  'log verify': 'log',
  recover: 'recover',
  'unsafe-recover': 'unsafe-recover',
};
/** It goes to no cluster: it makes one (test/interop/cli/dev-cycle.test.ts). */
const MAKES_ONE = ['dev'];

test('every command that is typed has its row', async () => {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  const nodes = commandNodes(await buildProgram(terminal.environment(), async () => {}));
  const long = nodes.filter(({ children }) => children.length === 0).map(({ path }) => path);
  const nouns = ['member', 'node', 'cluster'];
  const verbs = new Set(long.flatMap(([noun = '', verb]) => (nouns.includes(noun) ? [verb] : [])));
  // A short form does what its long form does (completion.test.ts).
  const isShort = ([word, ...more]: readonly string[]) =>
    more.length === 0 && (verbs.has(word) || word === 'members');
  const typed = long.filter((path) => !isShort(path)).map((path) => path.join(' '));
  const known = [...Object.keys(ROWS), ...Object.keys(ELSEWHERE), ...MAKES_ONE];
  deepEqual(typed.sort(), known.sort());
  for (const file of Object.values(ELSEWHERE)) {
    match(readFileSync(`src/cli/commands/${file}.test.ts`, 'utf8'), /'-o',\s+'json'/, file);
  }
});

for (const [command, row] of Object.entries(ROWS)) {
  const words = [...command.split(' '), ...row.args];
  const exit = row.exit ?? 0;

  test(`mq-raft ${words.join(' ')}: as a table and as JSON`, async () => {
    const people = await aGroup();
    equal(await people.run(...words), exit, people.terminal.stderr.text);
    match(people.terminal.stdout.text, row.table);
    const tooLong = people.terminal.stdout.text.split('\n').filter(({ length }) => length > 80);
    if (!['completion', 'dlq export'].includes(command)) deepEqual(tooLong, []);
    const machines = await aGroup();
    equal(await machines.run(...words, '-o', 'json'), exit, machines.terminal.stderr.text);
    if (row.kind === null) return;
    const lines = machines.terminal.stdout.text.trimEnd().split('\n');
    for (const line of lines) equal(JSON.parse(line).apiVersion, 'mq-raft/v1');
    equal(JSON.parse(lines.at(-1) ?? '').kind, row.kind);
  });

  const { leaderless } = row;
  if (leaderless === null) continue;
  const [code, told] = leaderless;
  test(`mq-raft ${command} without a leader ends with ${code} and says so`, async () => {
    for (const form of ['table', 'json']) {
      const group = await aGroup();
      loseLeader(group);
      equal(await group.run(...words, '-o', form, '--timeout', '1s'), code);
      match(group.terminal.stderr.text, told);
      deepEqual(group.changes, []);
    }
  });
}

const orders: TopicDescription = {
  ...{ topic: 'orders', queueCount: 1, permission: 6, messageTypes: [1], createdAtMs: 0 },
  minRetentionMs: 0,
  queues: [{ queueId: 0, minOffset: QueueOffset(0), nextOffset: QueueOffset(2) }],
};
const message: DeliveredMessage = {
  ...{ topic: 'orders', messageId: '01AB', body: Buffer.from('hello'), bodyEncoding: 'identity' },
  ...{ tag: null, keys: [], userProperties: {}, bornTimestampMs: 0, bornHost: '127.0.0.1:0' },
  ...{ storeTimestampMs: 0, storeHost: '127.0.0.1:8081', traceContext: null, queueId: 0 },
  ...{ queueOffset: QueueOffset(0), attempt: 1, handle: 'h', invisibleMs: 1, deadLetterOf: null },
};

const billing: GroupDescription = {
  ...{ group: 'billing', maxAttempts: 5, fifo: false, createdAtMs: 0, queues: [] },
  ...{ retry: null, deadLetterTopic: '%DLQ%billing' },
  deadLetters: { messageCount: 1, replayedCount: 0, lastAtMs: 0 },
};
const letter: DeadLetter = {
  ...{ topic: 'orders', messageId: '01AB', body: Buffer.from('hello'), bodyEncoding: 'identity' },
  ...{ tag: null, keys: [], userProperties: {}, bornTimestampMs: 0, bornHost: '127.0.0.1:0' },
  ...{ traceContext: null, letterOffset: QueueOffset(0), diedAtMs: 0, replayedAtMs: null },
  death: {
    ...{ topic: 'orders', queueId: 0, queueOffset: QueueOffset(7), attempts: 5 },
    ...{ reason: 'failed', clientId: 'c' },
  },
};

/** A healthy group that does what it is asked for, a context and a configuration. */
async function aGroup(): Promise<MemoryGroup> {
  const group = new MemoryGroup({ changes: [aChanged({ ticket: aTicket })] });
  const { terminal } = group;
  terminal.files.set(
    'b.yaml',
    'node-id: n1\ncluster-id: c\ngroup-id: g\nmembers: { n1: a:10912 }\ndir: /data\n',
  );
  const rocketMq = new MemoryRocketMq(terminal.clock);
  rocketMq.addTopic('orders', 1);
  for (let i = 0; i < 3; i++) rocketMq.send('orders', 0);
  rocketMq.commit('orders', 'billing', 0, 1);
  terminal.openStream = () => rocketMq.openStream();
  terminal.inputs.set('mq.yaml', [Buffer.from('groups: [{ name: billing, attempts: 6 }]')]);
  terminal.inputs.set('broker.conf', [Buffer.from('brokerName=b')]);
  await terminal.run('context', 'add', 'prod', '--namesrv', '127.0.0.1:9876');
  await terminal.run('context', 'use', 'prod');
  terminal.stdout.text = '';
  terminal.stderr.text = '';
  terminal.cluster.answer = brokerAnswer;
  group.answerQuestion = adminAnswer;
  return group;
}

function loseLeader(group: MemoryGroup): void {
  group.hasLeader = false;
  group.terminal.cluster.answer = (request, address) => {
    if (request.kind === 'accessReport') return brokerAnswer(request, address);
    if (request.kind !== 'status') return failed('timeout', 'no leader within 2 s');
    const reply = reportOf(address);
    ok(reply.kind === 'answer' && reply.response.kind === 'status');
    const { status } = reply.response;
    const lost = { role: 'follower', serving: false, leader: null } as const;
    return answered({ kind: 'status', status: { ...status, ...lost } });
  };
}

const biller: UserDescription = {
  ...{ user: 'billing', isSuper: false, isEnabled: true, createdAtMs: 0 },
  rules: [
    {
      ...{ resource: 'topic', pattern: 'orders', actions: ['sub'], isDenied: false },
      sources: ['10.0.0.0/8'],
    },
  ],
};
const NEWCOMER = { user: 'bob', rules: [] };
const refusal: AccessRefusal = {
  ...{ user: 'web', from: '10.0.0.7', request: 'send', count: 3, lastAtMs: 0 },
  sentence: 'User "web" may not pub on topic "orders".',
};

const aReset = { queueId: 0, from: QueueOffset(7), to: QueueOffset(0) };

function brokerAnswer(request: BrokerRequest, address: string): BrokerReply {
  switch (request.kind) {
    case 'status':
      return reportOf(address);
    case 'topicPut':
      return answered({ kind: 'topicPut', created: true });
    case 'topicDelete':
      return answered({ kind: 'topicDeleted', existed: true });
    case 'resetOffset':
      return answered({ kind: 'offsetReset', queues: [aReset] });
    case 'topicSet':
    case 'topicDescribe':
      return answered({ kind: 'topic', topic: orders });
    case 'groupChange':
      return answered({ kind: 'groupChanged', created: request.mayCreate, group: billing });
    case 'userChange':
      return answered({ kind: 'user', user: { ...biller, ...(request.mayCreate && NEWCOMER) } });
    case 'accessPut':
    case 'accessTake':
      return answered({ kind: 'user', user: biller });
    case 'userToken':
      return answered({ kind: 'userToken', token: 'mqr1.token', expiresAtMs: 0 });
    case 'userList':
      return answered({ kind: 'users', users: [biller] });
    case 'userDelete':
      return answered({ kind: 'userDeleted', existed: true });
    case 'accessExplain':
      return answered({ kind: 'explained', isAllowed: false, why: 'noRule', rule: null });
    case 'accessReport':
      return answered({
        kind: 'accessReported',
        mode: 'enforce',
        refusals: [refusal],
        oldSecretUses: [],
      });
    case 'topicPurgePlan': {
      const counts = { messageCount: 7, delayedCount: 0, openTransactionCount: 0, groups: [] };
      const plans = [{ beforeOffset: PhysicalOffset(9), ...counts }];
      return answered({ kind: 'topicPurgePlanned', plans });
    }
    case 'quotaPut':
      return answered({ kind: 'quotaPut' });
    case 'quotaList': {
      const quota = { scope: 'topic', name: 'orders', measure: 'connections', limit: 5 } as const;
      return answered({ kind: 'quotas', quotas: [{ ...quota, throttledCount: 2 }] });
    }
    case 'topicPurge':
      return answered({ kind: 'topicPurged' });
    case 'groupDelete':
      return answered({ kind: 'groupDeleted', existed: true });
    case 'groupPut':
      return answered({ kind: 'groupPut', created: true });
    case 'groupDetails':
      return answered({ kind: 'groupDetails', members: [], heads: [], silentNodes: [] });
    case 'activity': {
      const counts = { memberCount: 2, lag: 7, lagMs: 65_000, inFlightCount: 0, deliveredCount: 0 };
      const groups = [{ group: 'billing', ...counts }];
      return answered({ kind: 'activity', term: 1, monotonicMs: 0, topics: [], groups });
    }
    case 'groupList':
      return answered({ kind: 'groupList', groups: [billing] });
    case 'groupDescribe':
      return answered({ kind: 'group', group: billing });
    case 'deadLetterList': {
      const letters = request.from === 0 ? [letter] : [];
      const [next, end] = [QueueOffset(1), QueueOffset(1)];
      return answered({ kind: 'deadLetters', letters, next, end });
    }
    case 'deadLetterReplay':
      return answered({ kind: 'deadLettersReplayed', outcomes: ['replayed'] });
    case 'topicList':
      return answered({ kind: 'topicList', topics: [orders] });
    case 'send': {
      const physicalOffset = PhysicalOffset(4096);
      const place = { queueId: 0, queueOffset: QueueOffset(1), physicalOffset, duplicate: false };
      const receipts = request.messages.map(({ messageId }) => ({ messageId, ...place }));
      return answered({ kind: 'sent', receipts });
    }
    case 'transactionEnd':
      return answered({ kind: 'transactionEnded', repeated: false });
    case 'transactionList': {
      const open = { transactionId: 'AQ', checkCount: 15, nextCheckMs: null, message };
      const counts = { openCount: 1, parkedCount: 1 };
      return answered({ kind: 'transactions', transactions: [open], ...counts });
    }
    case 'receive':
      return answered({ kind: 'received', messages: [message] });
    case 'recall':
      return answered({ kind: 'recalled', messageId: '01AB' });
    case 'messageTrace': {
      const page = { events: [], groups: [], isPurged: false, scannedBytes: 0, next: null };
      return answered({ kind: 'messageTraced', ...page });
    }
    case 'messageFind': {
      const inGroup = { attempt: 0, clientId: '', visibleAtMs: 0 };
      const groups = [{ group: 'billing', state: 'waiting', ...inGroup }] as const;
      const messages = [{ message, heldUntilMs: null, groups }];
      return answered({ kind: 'messagesFound', messages });
    }
    case 'messageBrowse': {
      const messages = request.queueId === 0 && request.queueOffset === 0 ? [message] : [];
      return answered({ kind: 'messagesBrowsed', messages, next: QueueOffset(2) });
    }
    case 'ack':
      return answered({ kind: 'acked', outcomes: ['ok'] });
    default:
      return failed('unsupported', request.kind);
  }
}

function adminAnswer(request: AdminRequest, address: string): AdminResponse | null {
  const nodeId = NodeId(address.split(':')[0] || 'n1');
  const health = aHealth(nodeId);
  switch (request.kind) {
    case 'members':
      return { kind: 'members', report: aMembersReport() };
    case 'health':
      return { kind: 'health', health };
    case 'check': {
      const member = { nodeId, health, silence: '', clockSkewMs: 0, roundTripMs: 1 };
      const report = { checks: [aCheck()], members: [member], consumerChecks: [] };
      return { kind: 'check', report };
    }
    case 'events': {
      const event = {
        ...{ sequence: 1, logIndex: LogIndex(9), atMs: 0, actor: 'alice@b', action: 'promote n4' },
        ...{ phase: 'done', planHash: 'ab', configIndex: LogIndex(8), details: '' },
      };
      return { kind: 'events', report: { events: [event], lastSequence: 1 } };
    }
    case 'catchup': {
      const report: CatchupReport = {
        ...{ nodeId: NodeId('n4'), state: 'copying', lagBytes: 9_000, logBytes: 10_000 },
        ...{ bytesPerSecond: null, remainingMs: null },
      };
      return { kind: 'catchup', report };
    }
    case 'features': {
      const nodes = [{ nodeId, levelMax: 1, version: '0.1.0' }];
      return { kind: 'features', report: { level: 1, levelMax: 1, nodes } };
    }
    default:
      return null;
  }
}
