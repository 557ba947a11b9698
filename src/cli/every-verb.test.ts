/**
 * Every command once: what it prints for people, the kind of its JSON, its exit code, and what it says when the
 * group has no leader. A new command does not pass before it has its row. Help is in completion.test.ts, what is
 * special about a command in its own test.
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { aGroup, loseLeader } from '../../test/cli/answering-group.ts';
import { MemoryTerminal, reportOf } from '../../test/cli/memory-environment.ts';
import { commandNodes } from './completion/command-nodes.ts';
import { buildProgram } from './main.ts';

/** Without a leader: exit code, and what stands on stderr. `null`: it goes to no cluster. */
type Leaderless = readonly [number, RegExp] | null;

interface Row {
  readonly args: readonly string[];
  readonly table: RegExp;
  /** The kind of the last line of JSON; null: it prints none, in either form. */
  readonly kind: string | null;
  readonly leaderless: Leaderless;
  readonly exit?: number;
}

/** Nothing can have been changed, and the user is told. */
const NOT_CHANGED: Leaderless = [11, /no leader answers; nothing was changed[\s\S]*to do: /];
const NO_ANSWER: Leaderless = [6, /no answer in time[\s\S]*--stale/];
const TIMED_OUT: Leaderless = [6, /no answer in time/];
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
    args: [],
    table: /^ {2}n1 +LEADER /m,
    kind: 'members',
    leaderless: NO_ANSWER,
  },
  'member add': change(/--token T0K3N/, 'n4', '--addr', '10.0.0.4:10912'),
  'member promote': change(DONE, 'n4', 'n5'),
  'member remove': change(DONE, 'n4', 'n5', '--yes'),
  'member replace': change(DONE, 'n3', 'n4', '--addr', '10.0.0.4:10912', '--yes'),
  'member transfer': change(DONE, '--to', 'n2'),
  'member catchup': {
    args: ['n4'],
    table: /^n4: copying, .*to go/m,
    kind: 'catchup',
    exit: 7,
    leaderless: NO_ANSWER,
  },
  'node status': {
    args: [],
    table: /^ {2}n2 +following/m,
    kind: 'nodes',
    leaderless: ANSWERS_ALONE,
  },
  'node repair': {
    args: ['--status'],
    table: /^n2: nothing to repair$/m,
    kind: 'nodes',
    leaderless: ANSWERS_ALONE,
  },
  'node drain': change(DONE, 'n1'),
  'node undrain': change(DONE, 'n1'),
  'node snapshot': change(DONE, 'n1'),
  'node scrub': change(DONE, 'n1'),
  'site switch-over': change(DONE, '--to', 'west', '--yes'),
  'site show': { args: [], table: /has no locations/, kind: 'sites', leaderless: ANSWERS_ALONE },
  'site set': change(DONE, '--survives', 'zone', '--leader-zones', 'a,b'),
  'site locate': change(DONE, 'n3', '--zone', 'b'),
  'site lift': change(DONE, '--yes'),
  'cluster status': {
    args: [],
    table: /^ {2}n2 +follower /m,
    kind: 'status',
    leaderless: [8, /^$/],
  },
  'cluster init': {
    args: ['--voters', 'n1=a:1,n2=b:1,n3=c:1', '--cluster-id', 'pay', '--access-mode', 'off'],
    kind: 'init',
    table: /n3\.yaml$/m,
    leaderless: null,
  },
  'cluster check': {
    args: [],
    table: /CHECKS 1\/1 ok/,
    kind: 'check',
    leaderless: TIMED_OUT,
  },
  'cluster events': {
    args: [],
    table: /promote n4/,
    kind: 'event',
    leaderless: NO_ANSWER,
  },
  'cluster features': {
    args: [],
    table: /^feature level 1:/m,
    kind: 'features',
    leaderless: NO_ANSWER,
  },
  'cluster require': change(DONE, '--access-mode', 'enforce', '--yes'),
  'cluster settings': {
    args: [],
    table: /^ +retention-hours +72 +cluster$/m,
    kind: 'clusterSettings',
    leaderless: TIMED_OUT,
  },
  'cluster rolling-restart': {
    args: ['--plan'],
    table: /^PLAN 9c1e0042/m,
    kind: 'planned',
    leaderless: NOT_CHANGED,
  },
  'cluster resume': change(DONE),
  'cluster unlock': change(DONE),
  'cluster verify': {
    args: [],
    table: /^ {2}n1 +it is down$/m,
    kind: 'verify',
    exit: 6,
    leaderless: [6, /no leader made a checkpoint/],
  },
  'topic create': {
    args: ['orders', '--queues', '1'],
    table: /^topic orders created/,
    kind: 'topic',
    leaderless: OUTCOME_UNKNOWN,
  },
  'topic delete': {
    args: ['orders', '--yes'],
    table: /^topic orders deleted, with /,
    kind: 'topicDeleted',
    leaderless: OUTCOME_UNKNOWN,
  },
  'quota set': {
    args: ['--topic', 'orders', '--connections', '9'],
    table: /5\/node +9\/node/,
    kind: 'quotaChanged',
    leaderless: OUTCOME_UNKNOWN,
  },
  'quota delete': {
    args: ['--topic', 'orders'],
    table: /5\/node +none/,
    kind: 'quotaChanged',
    leaderless: OUTCOME_UNKNOWN,
  },
  'quota list': {
    args: [],
    table: /orders +connections +5\/node +2$/m,
    kind: 'quotaList',
    leaderless: TIMED_OUT,
  },
  'topic purge': {
    args: ['orders', '--yes'],
    table: /^topic orders: purged 7 mes/,
    kind: 'topicPurged',
    leaderless: OUTCOME_UNKNOWN,
  },
  'topic set': {
    args: ['orders', '--min-retention', '30d'],
    table: /^topic orders keeps/,
    kind: 'topic',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group create': {
    args: ['billing'],
    table: /^consumer group billing created/,
    kind: 'group',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group set': {
    args: ['billing', '--attempts', '5'],
    table: /attempts +5/,
    kind: 'group',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group pause': {
    args: ['billing'],
    table: /^consumer group billing paused$/m,
    kind: 'group',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group resume': {
    args: ['billing'],
    table: /^consumer group billing resumed$/m,
    kind: 'group',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group list': {
    args: [],
    table: /^ {2}billing +2 +7 +1m05s /m,
    kind: 'groupList',
    leaderless: TIMED_OUT,
  },
  'group describe': {
    args: ['billing'],
    table: /^consumer group billing, /,
    kind: 'group',
    leaderless: TIMED_OUT,
  },
  'dlq list': {
    args: ['billing'],
    table: /^ +0 +1970.* orders\/0@7 +5 /m,
    kind: 'deadLetter',
    leaderless: TIMED_OUT,
  },
  'dlq show': {
    args: ['billing', '0'],
    table: /^ {2}body +hello$/m,
    kind: 'deadLetter',
    leaderless: TIMED_OUT,
  },
  'dlq replay': {
    args: ['billing', '--all'],
    table: /^1 message was sent/,
    kind: 'deadLettersReplayed',
    leaderless: OUTCOME_UNKNOWN,
  },
  'dlq discard': {
    args: ['billing', '--all'],
    table: /^1 message was discarded/,
    kind: 'deadLettersDiscarded',
    leaderless: OUTCOME_UNKNOWN,
  },
  'dlq export': {
    args: ['billing'],
    table: /"body":"hello"/,
    kind: 'deadLetter',
    leaderless: TIMED_OUT,
  },
  'user add': {
    args: ['bob'],
    table: /^user bob has no permissions yet\nsecret: ID1$/m,
    kind: 'user',
    leaderless: OUTCOME_UNKNOWN,
  },
  'user set': {
    args: ['billing', '--disable'],
    table: /^user billing\n {2}allow sub/,
    kind: 'user',
    leaderless: OUTCOME_UNKNOWN,
  },
  'user rotate': {
    args: ['billing'],
    table: /^secret: ID1$/m,
    kind: 'user',
    leaderless: OUTCOME_UNKNOWN,
  },
  'user token': {
    args: ['billing'],
    table: /^mqr1\.token$/m,
    kind: 'userToken',
    leaderless: TIMED_OUT,
  },
  'user list': {
    args: [],
    table: /^ {2}billing +normal +enabled +1$/m,
    kind: 'userList',
    leaderless: TIMED_OUT,
  },
  'user delete': {
    args: ['billing'],
    table: /^user billing is deleted$/m,
    kind: 'userDeleted',
    leaderless: OUTCOME_UNKNOWN,
  },
  'acl allow': {
    args: ['--user', 'billing', '--topic', 'orders', '--action', 'sub'],
    table: /^ {2}allow sub on topic orders from 10\.0\.0\.0\/8$/m,
    kind: 'user',
    leaderless: OUTCOME_UNKNOWN,
  },
  'acl deny': {
    args: ['--user', 'billing', '--cluster', '--action', 'all'],
    table: /^user billing$/m,
    kind: 'user',
    leaderless: OUTCOME_UNKNOWN,
  },
  'acl delete': {
    args: ['--user', 'billing', '--group', 'x*'],
    table: /^user billing$/m,
    kind: 'user',
    leaderless: OUTCOME_UNKNOWN,
  },
  'acl list': {
    args: [],
    table: /^user billing\n {2}allow sub/,
    kind: 'userList',
    leaderless: TIMED_OUT,
  },
  'acl explain': {
    args: ['--user', 'billing', '--topic', 'orders', '--action', 'pub'],
    table: /^pub {5}refused: no rule matches$/m,
    kind: 'accessExplained',
    exit: 4,
    leaderless: TIMED_OUT,
  },
  'acl report': {
    args: [],
    table: /^web from 10\.0\.0\.7: send, 3 times at n1$/m,
    kind: 'accessRefusal',
    leaderless: [0, /^n1: access-mode enforce$/m],
  },
  'group delete': {
    args: ['billing', '--yes'],
    table: /^consumer group billing deleted, with/,
    kind: 'groupDeleted',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group unsubscribe': {
    args: ['billing', '--topic', 'orders', '--yes'],
    table: /^consumer group billing unsubscribed from topic orders,\ndiscarding 7 messages/,
    kind: 'groupUnsubscribed',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group prune': {
    args: ['--unused-for', '30d', '--yes'],
    table: /^1 group deleted, giving up a backlog of 7 messages$/m,
    kind: 'groupsPruned',
    leaderless: OUTCOME_UNKNOWN,
  },
  'group reset-offset': {
    args: ['billing', '--topic', 'orders', '--to', 'earliest'],
    table: /^consumer group billing resumes/,
    kind: 'offsetReset',
    leaderless: OUTCOME_UNKNOWN,
  },
  'topic list': {
    args: [],
    table: /^ {2}orders /m,
    kind: 'topicList',
    leaderless: TIMED_OUT,
  },
  'topic describe': {
    args: ['orders'],
    table: /^topic orders, 1 queue/,
    kind: 'topic',
    leaderless: TIMED_OUT,
  },
  'transaction list': {
    args: [],
    table: /^ {2}01AB +orders .* parked$/m,
    kind: 'transactionList',
    leaderless: TIMED_OUT,
  },
  'message trace': {
    args: ['01AB'],
    table: /^message 01AB/,
    kind: 'messageTrace',
    leaderless: TIMED_OUT,
  },
  'message find': {
    args: ['01AB'],
    table: /^ {2}group billing +not delivered yet$/m,
    kind: 'foundMessage',
    leaderless: TIMED_OUT,
  },
  'message peek': {
    args: ['orders'],
    table: /^orders\/0@0 .* hello$/m,
    kind: 'message',
    leaderless: TIMED_OUT,
  },
  'message delayed': {
    args: ['orders'],
    table: /01AB +order-7/,
    kind: 'delayedMessage',
    leaderless: TIMED_OUT,
  },
  'message recall': {
    args: ['orders', 'AQ'],
    table: /^message 01AB .* is recalled/,
    kind: 'recalled',
    leaderless: OUTCOME_UNKNOWN,
  },
  'message tail': {
    args: ['orders', '--max', '1'],
    table: /^orders\/0@0 .* hello$/m,
    kind: 'message',
    leaderless: TIMED_OUT,
  },
  'transaction show': {
    args: ['01AB'],
    table: /^body +hello$/m,
    kind: 'transaction',
    leaderless: TIMED_OUT,
  },
  'transaction commit': {
    args: ['01AB'],
    table: /^message 01AB .* delivered$/m,
    kind: 'transactionEnded',
    leaderless: OUTCOME_UNKNOWN,
  },
  'transaction rollback': {
    args: ['01AB'],
    table: /^message 01AB .* dropped$/m,
    kind: 'transactionEnded',
    leaderless: OUTCOME_UNKNOWN,
  },
  import: {
    args: ['there:9876', '--dry-run'],
    // The consumed message is recent, so it is imported too.
    table: /^ {2}orders +1 +3$/m,
    kind: 'importPlan',
    leaderless: null,
  },
  send: {
    args: ['orders', 'hello'],
    table: /^SEND_OK/m,
    kind: 'sent',
    leaderless: OUTCOME_UNKNOWN,
  },
  consume: {
    args: ['orders', '--group', 'demo', '--max', '1'],
    table: /hello/,
    kind: 'message',
    leaderless: TIMED_OUT,
  },
  top: { args: ['--once'], table: /^ {2}billing +2 /m, kind: 'top', leaderless: [8, /^$/] },
  'bench produce': bench(/^ {2}sent +1 /m, '--count', '1'),
  'bench consume': bench(/^ {2}received +1 /m, '--count', '1'),
  'definitions export': {
    args: [],
    table: /^ {2}- name: orders$/m,
    kind: 'definitions',
    leaderless: TIMED_OUT,
  },
  'definitions apply': {
    args: ['mq.yaml'],
    table: /attempts: 5 -> 6/,
    kind: 'definitionsApplied',
    leaderless: OUTCOME_UNKNOWN,
  },
  'config explain': {
    args: ['zone'],
    table: /MQ_RAFT_BROKER_ZONE/,
    kind: 'setting',
    leaderless: null,
  },
  'config validate': {
    args: ['b.yaml'],
    table: /^b\.yaml/m,
    kind: 'configProblems',
    leaderless: null,
  },
  'config show': {
    args: ['b.yaml'],
    table: /^ +dir +\/data +b\.yaml:5$/m,
    kind: 'config',
    leaderless: null,
  },
  'config import': {
    args: ['broker.conf'],
    table: /^ {2}brokerName +group-id: b$/m,
    kind: 'configImport',
    leaderless: null,
  },
  'context list': { args: [], table: /^ {2}\* +prod /m, kind: 'contextList', leaderless: null },
  'context use': { args: ['prod'], table: /prod/, kind: 'context', leaderless: null },
  'context add': {
    args: ['lab', '--endpoints', 'c:3'],
    table: /lab/,
    kind: 'context',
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
  account: 'account/account',
  logout: 'user/login',
  whoami: 'user/login',
  export: 'export/export',
  'archive export': 'archive/archive',
  'archive find': 'archive/archive',
  'archive prune': 'archive/archive',
  'archive cold': 'archive/cold-objects',
  'archive rotate-key': 'archive/archive',
  'archive verify': 'archive/archive',
  'backup verify': 'backup/backup',
  restore: 'backup/backup',
  'audit list': 'audit/audit',
  'cert init': 'cert/cert',
  'cert issue': 'cert/cert',
  'cert renew': 'cert/cert',
  'cert rotate': 'cert/cert',
  'cert show': 'cert/cert',
  'key show': 'key/key',
  'key rotate': 'key/key',
  'key reseal': 'key/key',
  'bench end-to-end': 'bench/bench',
  'support-bundle': 'support/support-bundle',
  'audit verify': 'audit/audit',
  'audit export': 'audit/audit',
  'site fail-over': 'site/fail-over/fail-over',
  'machine drain': 'machine/machine',
  'machine undrain': 'machine/machine',
  'machine restart': 'machine/machine',
  'machine replace': 'cluster/file/apply',
  'log info': 'log/log',
  'log dump': 'log/log',
  'log verify': 'log/log',
  'site reconcile': 'site/reconcile/reconcile',
  recover: 'recover/recover',
  'unsafe-recover': 'recover/unsafe-recover',
};
/** It goes to no cluster: it makes one (test/interop/cli/dev-cycle.test.ts). */
const MAKES_ONE = ['dev'];
/** They need processes or several broker groups, and run against real ones. */
const WITH_GROUPS: Readonly<Record<string, string>> = {
  prove: 'interop/prove/prove',
  'catalogue rejoin': 'interop/broker-groups/moving-commands',
  'catalogue settle': 'upgrade/two-groups-catalogue',
  'catalogue show': 'upgrade/two-groups-catalogue',
  'archive replay': 'interop/recovery/archive',
  'archive run': 'interop/recovery/archive',
  'cert revoke': 'interop/security/revocation',
  'cert list': 'interop/security/revocation',
  'cluster apply': 'interop/deployment/cluster-file',
  'cluster declare-lost': 'interop/broker-groups/lost-group',
  'cluster export': 'interop/deployment/cluster-file',
  'cluster rebalance': 'interop/broker-groups/moving-commands',
  'cluster retire': 'interop/broker-groups/moving-commands',
  'topic move': 'interop/broker-groups/moving-commands',
  login: 'interop/security/sign-in',
};

test('every command that is typed has its row', async () => {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  const nodes = commandNodes(await buildProgram(terminal.environment(), async () => {}));
  const long = nodes.filter(({ children }) => children.length === 0).map(({ path }) => path);
  const nouns = ['member', 'node', 'cluster'];
  const verbs = new Set(long.flatMap(([noun = '', verb]) => (nouns.includes(noun) ? [verb] : [])));
  // A short form does what its long form does (completion.test.ts). `export` is a command of its own.
  const isShort = ([word, ...more]: readonly string[]) =>
    more.length === 0 && word !== 'export' && (verbs.has(word) || word === 'members');
  const typed = long.filter((path) => !isShort(path)).map((path) => path.join(' '));
  const known = [
    ...Object.keys(ROWS),
    ...Object.keys(ELSEWHERE),
    ...MAKES_ONE,
    ...Object.keys(WITH_GROUPS),
  ];
  for (const [command, file] of Object.entries(WITH_GROUPS)) {
    match(readFileSync(`test/${file}.long.test.ts`, 'utf8'), new RegExp(command), file);
  }
  deepEqual(typed.sort(), known.sort());
  for (const file of Object.values(ELSEWHERE)) {
    match(readFileSync(`src/cli/${file}.test.ts`, 'utf8'), /'-o',\s+'json'/, file);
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
