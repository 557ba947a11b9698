/** The server gives the page no sentence without a reason code, and the text of released versions is still translated. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { toChinese } from '../../src/page/messages/chinese.ts';
import { CHINESE } from '../../src/page/messages/templates.ts';
import { codesEn, codesZh } from '../../src/page/words/codes.ts';
import { CHECK_IDS } from '../../src/protocol/admin/admin-plan.ts';
import { BROKER_ERROR_CODES } from '../../src/protocol/broker-error.ts';
import { serverSentences, textsIn } from './server-sentences.ts';

/** Commands, keys, markers, and lines for the log. */
const NOT_SHOWN = [
  'account {}',
  'losses {}',
  'outlook {}',
  'Error deserializing request',
  'no step of a change of members: {}',
  'Cannot list network interfaces: only loopback counts as this machine',
  'Cannot write the audit trail: {}',
  'Other machines can reach this node: see docs/access.md',
  'Refused a request',
  'Would refuse a request if access-mode were enforce',
  'Received an operator request',
  'site switch-over --to ',
  'replace {} {}',
  'transfer {}',
  'cert revoke {}',
  'features finalize {}',
  'cluster require',
  'resume --keep-messages',
  'site lift',
  'site locate {} {}',
  'site set {}',
  'site locate',
  'user: {}',
  'whole reset of {} in {}',
  'application/json; charset=utf-8',
  'topic {}',
  'operations {}',
  'nobody has this secret',
  '{} by {}',
  // Its reason has the value `fromGroup`.
  'Broker group {}: {}',
  'given up',
  'token issued',
  'does not implement the method /mqraft.NameServer',
];

test('every sentence that can reach the page is a declared phrase', () => {
  const undeclared = [...serverSentences()].filter(([text]) => !NOT_SHOWN.includes(text));
  deepEqual(undeclared, [], 'declare them in src/protocol/phrases/, and make them with `worded`');
});

test('every template is recognised, and keeps its values', () => {
  const wrong = Object.entries(CHINESE).flatMap(([english, chinese]) => {
    let count = 0;
    const got = toChinese(english.replaceAll('{}', () => `V${++count}`));
    const want = chinese.replace(/[{<](\d)[}>]/g, 'V$1');
    const isComplete = new Set(want.match(/V\d/g)).size === count;
    // Pure punctuation is changed only around a translated part.
    return (got === want && isComplete) || !/\p{Script=Han}/u.test(want) ? [] : [[english, got]];
  });
  deepEqual(wrong, []);
});

test('every check and every refusal has a name', () => {
  const lacking = (codes: readonly string[], names: object) => codes.filter((id) => !(id in names));
  deepEqual(lacking(CHECK_IDS, codesEn.checks), []);
  deepEqual(lacking(CHECK_IDS, codesZh.checks), []);
  deepEqual(lacking(BROKER_ERROR_CODES, codesZh.errors), []);
});

for (const [english, chinese] of [
  [
    'before: needs 2 of {n1,n2,n3}, live n1,n2,n3, tolerates 1; after: needs 2 of {n1,n2}, live nobody, 2 too few',
    '变更前：需要 {n1,n2,n3} 中的 2 个，存活：n1,n2,n3，可承受 1 个故障；变更后：需要 {n1,n2} 中的 2 个，存活：无，还差 2 个',
  ],
  [
    'entries 5 to 9 are proven on fewer than two nodes: n1 up to 9, n2 under repair, n3 silent',
    '条目 5 至 9 已确认的副本少于两份：n1 截至 9，n2 正在修复，n3 没有应答',
  ],
  [
    's1 has every message; s2 is silent and lacks at most 12 messages (3.5 s)',
    's1 已有全部消息；s2 没有应答， 缺少 最多 12 条消息（3.5 秒）',
  ],
  [
    'survives the loss of any one zone; losing region east stops the group and can lose acknowledged messages',
    '可承受任意一个可用区故障；失去地域 east 会使该组停止服务，并可能丢失已确认的消息',
  ],
  [
    'n2: 10.0.0.2:10912 did not answer: nobody listens there (ECONNREFUSED); n3: the connection broke',
    'n2: 10.0.0.2:10912 没有应答：该地址没有进程监听（ECONNREFUSED）；n3：连接已断开',
  ],
  [
    'billing has 3,120 messages that expire in 6 hours (topic orders); node has 1 dead letter that expires now (topic zone)',
    'billing 有 3,120 条消息将在 6 小时后过期（主题 orders）；node 有 1 条死信即将过期（主题 zone）',
  ],
  [
    'There is no user "nobody is changing the group" with this secret.',
    '不存在使用该密钥的用户“nobody is changing the group”。',
  ],
  [
    'Something new: it has no template, so it stays.',
    'Something new: it has no template, so it stays.',
  ],
] as const) {
  test(`a joined sentence: ${english}`, () => equal(toChinese(english), chinese));
}

test('the reader of the source finds joined and nested texts, and no comments', () => {
  const source = "// it's not\nf(/'/, `a $[b ? 'c' : `d $[e]`] ` + 'f')".replace(
    /\[(.*)\]/,
    '{$1}',
  );
  deepEqual(textsIn(source.replace('[e]', '{e}')), ['c', 'd {}', 'a {} f']);
});
