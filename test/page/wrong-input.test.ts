/** Whatever a user types into the page, a refusal has a reason, and its Chinese has no English sentence in it. */

import { deepEqual, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { Changes, ErrorBody, Questions } from '../../src/page/api.ts';
import { reasonZh } from '../../src/page/reason-text.ts';
import { SETTING_KEYS } from '../../src/protocol/cluster-settings.ts';
import { NO_DISCARDS } from '../../src/protocol/requests/discards.ts';
import { GROUP, TOPIC } from '../broker/broker-fixture.ts';
import { openPage, posted } from '../broker/page-fixture.ts';

const [topic, group, user, brokerGroup] = [TOPIC, GROUP, 'app', 'g1'];
const LIST = { find: 'a', from: '0', sort: 'lag' };
const DAY = { topic, group, day: 'today' };

/** A plausible request for each route, whose fields are then made wrong one by one. The compiler demands every route. */
const QUESTIONS: { readonly [N in keyof Questions]: Questions[N]['asks'] } = {
  session: {},
  overview: {},
  checks: {},
  heads: { name: group },
  queued: { topic, brokerGroup, queueId: '0', queueOffset: '0' },
  totals: {},
  waiting: {},
  delayed: { topic: 'orders', key: 'order-7' },
  settings: {},
  topics: LIST,
  groups: LIST,
  quotas: LIST,
  users: { ...LIST, name: user },
  placement: { ...LIST, brokerGroup },
  clients: { ...LIST, topic, group, role: 'consumer' },
  history: { topic, group },
  topic: { name: topic },
  group: { name: group },
  find: { topic, id: 'M1' },
  message: { topic, id: 'M1', storedMs: '0', queueOffset: '0', brokerGroup },
  trace: { topic, messageId: 'M1', bornHost: '', bornAtMs: '0', brokerGroup },
  row: { topic, at: 'g1:0' },
  rows: { topic, fromMs: '0', toMs: '9', tag: 'a', key: 'k', sql: 'a > 1', text: 't', cursor: '' },
  letters: { group, brokerGroup, before: '0' },
  account: { ...DAY, after: '' },
  accountFile: DAY,
  losses: DAY,
  outlook: { topic },
  purgePlan: { topic },
  discardPlan: { topic, maxRetentionMs: '1' },
  operations: { group: brokerGroup },
  audit: { find: 'a', only: '' },
};

const RULE = { user, resource: 'topic', pattern: 'pay*', actions: ['pub'] } as const;
const LIMITS = { queueCount: 8, permission: 6, minRetentionMs: 0, maxRetentionMs: 0, onceMs: 0 };

const CHANGES: { readonly [N in keyof Changes]: Changes[N]['asks'] } = {
  send: {
    topic,
    messageId: 'A'.repeat(32),
    bornAtMs: 0,
    body: 'a',
    tag: 'a',
    keys: ['k'],
    messageGroup: '',
    onceKey: '',
  },
  operate: {
    group: brokerGroup,
    change: { kind: 'transfer', to: null },
    dryRun: true,
    ifPlan: null,
    allow: [],
  },
  replay: { group, brokerGroup, offsets: [0], runId: 'r' },
  planReset: { group, topic, to: { atMs: 0 } },
  reset: {
    group,
    topic,
    to: 'earliest',
    queues: [
      {
        brokerGroup,
        queueId: 0,
        from: QueueOffset(0),
        to: QueueOffset(0),
        plan: { ...NO_DISCARDS, againCount: 0, isSkipping: false },
      },
    ],
  },
  recall: { topic: 'orders', handle: 'AQ' },
  decide: { topic, transactionId: 'T', decision: 'commit' },
  topicCreate: { topic: 'new', queueCount: 1, messageTypes: [1], isFixed: false, onceMs: 0 },
  topicKeep: { topic, keepsUnconsumed: true },
  topicEdit: { topic, messageTypes: [1], ...LIMITS },
  topicPurge: { topic, withDelayed: true, plans: [{ brokerGroup, beforeOffset: 0 }] },
  topicDelete: { topic },
  settingSet: { key: 'topics-max', value: '100', isDryRun: true },
  groupUnsubscribe: { group, topic, isDryRun: true, confirmed: [] },
  groupPause: { group, isPaused: true },
  userAdd: { user: 'ann', isSuper: false },
  userRotate: { user, keepOldMs: 0 },
  userSet: { user, isEnabled: true },
  userDelete: { user },
  ruleAdd: { ...RULE, isDenied: false, sources: ['10.0.0.0/8'] },
  ruleRemove: RULE,
  quotaSet: { quotas: [{ scope: 'topic', name: topic, measure: 'send-messages', limit: 5 }] },
};

const WRONG_TEXTS = ['', 'absent', '订 单', '%DLQ%a', '-1', 'x'.repeat(300), 'x'.repeat(11_000)];
const WRONG_NUMBERS = [0, 7, -1, 1.5, 100_000, 2 ** 53 - 1];
const WRONG_DAYS = ['03/04/2026', '2026-02-30', '2026-11-20 10:00', '20.11.26', '2999-01-01'];
const WRONG_FILTERS = ['a', 'a =', 'a != 1', "a like 'b'", 'a = "b"', 'a > 010', 'a in (1)', '(a'];
const WRONG_VALUES = ['no such', '-1', '1.5', '1e15'];

/** Copies of the value in which one text or number is wrong. */
function wrongCopies(value: unknown): readonly unknown[] {
  if (typeof value === 'string') return WRONG_TEXTS;
  if (typeof value === 'number') return WRONG_NUMBERS;
  if (Array.isArray(value)) return [[], ...wrongCopies(value[0]).map((wrong) => [wrong])];
  return Object.entries(value ?? {}).flatMap(([field, right]) =>
    wrongCopies(right).map((wrong) => ({ ...Object(value), [field]: wrong })),
  );
}

/** Commands, quoted input and the words of SQL are the same in both languages. */
function isChinese({ error, reason }: ErrorBody): boolean {
  const text = (reason && reasonZh(reason, error)) ?? '';
  const own = text.replace(/mq-raft [ -~]*|“.*?”/g, '');
  return /\p{Script=Han}/u.test(own) && !/\b[a-z]+ [a-z]+\b/.test(own);
}

type Request = readonly [path: string, order?: unknown];

/** The refusals that are not wholly Chinese, each once. */
async function untranslated(t: TestContext, requests: readonly Request[]) {
  const { broker, change, raw } = await openPage(t);
  await broker.send({ messageId: 'M1' });
  await broker.receive();
  await change('userAdd', { user, isSuper: false });
  const refusals: ErrorBody[] = [];
  for (const [path, order] of requests) {
    const { answer, status } = await raw(path, order === undefined ? {} : posted(order));
    if (status !== 200) refusals.push(answer);
  }
  ok(refusals.length > 0);
  return [...new Set(refusals.filter((each) => !isChinese(each)).map(({ error }) => error))];
}

function query(name: string, asks: unknown): Request {
  return [`${name}?${new URLSearchParams(Object(asks))}`];
}

test('a wrong parameter of any query is refused in Chinese', async (t) => {
  const requests = [
    ...Object.entries(QUESTIONS).flatMap(([name, asks]) =>
      wrongCopies(asks).map((wrong) => query(name, wrong)),
    ),
    ...WRONG_DAYS.map((day) => query('account', { topic, day })),
    ...WRONG_FILTERS.map((sql) => query('rows', { topic, sql })),
  ];
  deepEqual(await untranslated(t, requests), []);
});

for (const [name, order] of Object.entries(CHANGES)) {
  test(`a wrong field of ${name} is refused in Chinese`, async (t) => {
    const requests = [{}, ...wrongCopies(order)].map((wrong): Request => [name, wrong]);
    deepEqual(await untranslated(t, requests), []);
  });
}

test('a wrong value of any setting is refused in Chinese', async (t) => {
  const requests = SETTING_KEYS.flatMap((key) =>
    WRONG_VALUES.map((value): Request => ['settingSet', { key, value, isDryRun: true }]),
  );
  deepEqual(await untranslated(t, requests), []);
});
