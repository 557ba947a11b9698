/** A bundle in one broker group. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { deflateSync } from 'node:zlib';
import type { OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { NEVER } from '../../src/broker/common/call-scope.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { askToStore } from '../../src/broker/front/bundles.ts';
import { bundleOf } from '../../src/protocol/bundles/bundle-reference.ts';
import { REQUEST_CODE as REQUEST } from '../../src/protocol/remoting/codes.ts';
import { openBothPorts } from './both-ports.ts';
import { type Fixture, openBroker, outgoing } from './broker-fixture.ts';
import { bodyOf, bundle, LEDGER, type Line, PAYMENT, partsAt } from './bundle-scene.ts';
import { keyed } from './once-scene.ts';
import { ALICE, grant } from './tenant-scene.ts';

const HALF = { topic: LEDGER, isTransactional: true };

function scene(fixture: Fixture) {
  const change = (topic: string, more: object = {}) =>
    fixture.serve(
      { kind: 'topicChange', topic, mayCreate: true, messageTypes: [], ...more },
      'topicChanged',
    );
  return {
    ...fixture,
    change,
    createAll: async () => {
      for (const topic of ['debits', 'credits', 'audit', LEDGER]) await change(topic);
    },
    sendAll: async (lines: readonly Line[], more?: Partial<OutgoingMessage>) =>
      (await fixture.serve(bundle(lines, more), 'bundleSent')).receipts[0]!,
    end: (transactionId = '', decision: 'commit' | 'rollback' = 'commit') =>
      fixture.serve(
        { kind: 'transactionEnd', topic: LEDGER, transactionId, decision },
        'transactionEnded',
      ),
  };
}

async function open(t: TestContext, options: Parameters<typeof openBroker>[0] = {}) {
  const opened = scene(await openBroker({ autoCreateTopics: false, ...options }));
  t.after(() => opened.broker.close());
  await opened.createAll();
  return opened;
}

test('one entry has all parts, which are ordinary messages that name their bundle', async (t) => {
  const s = await open(t);
  const deliverAt = new Date(s.clock.wallMs() + 5_000).toISOString();
  const later = { topic: 'audit', bodyBase64: 'bA==', deliverAt };
  await s.sendAll([...PAYMENT, later], { messageId: 'B1' });
  equal(partsAt(s), 'dca');
  const [debit] = await s.receive({ topic: 'debits' });
  equal(debit?.messageGroup, 'ann');
  const { BUNDLE_REF } = debit.userProperties;
  deepEqual(bundleOf(debit.messageId, BUNDLE_REF), {
    topic: '%BUNDLE%',
    messageId: 'B1',
    number: 1,
    count: 4,
  });
  equal(bundleOf('another', BUNDLE_REF), null);
  await s.clock.advanceSettling(5_000);
  equal(partsAt(s), 'dca l');
});

test('a bundle of three writes fewer entries than three sends, and its bodies once', async (t) => {
  const s = await open(t);
  const body = 'x'.repeat(1_024);
  const costOf = async (work: () => Promise<unknown>) => {
    const from = s.replica.applied.length;
    await work();
    const entries = s.replica.applied.slice(from);
    return {
      count: entries.length,
      sizeBytes: entries.reduce((sum, { payload }) => sum + payload.length, 0),
    };
  };
  await s.sendAll(PAYMENT);
  const whole = await costOf(() => s.sendAll(PAYMENT.map((line) => ({ ...line, body }))));
  const single = await costOf(async () => {
    for (const { topic } of PAYMENT) await s.send({ topic, body: Buffer.from(body) });
  });
  deepEqual([whole.count, single.count], [1, 3]);
  ok(whole.sizeBytes < single.sizeBytes + 600, `${whole.sizeBytes} against ${single.sizeBytes}`);
});

test('one refusal refuses all, has the class of the part, and names it', async (t) => {
  const s = await open(t);
  await s.change('ordered', { messageTypes: [2] });
  await s.change('once', { onceMs: 60_000 });
  await s.send(keyed('k', { topic: 'once' }));
  const cases: readonly (readonly [Line, string, RegExp])[] = [
    [{ topic: 'nowhere', body: 'x' }, 'topicNotFound', /nowhere/],
    [{ topic: 'ordered', body: 'x' }, 'typeNotAccepted', /of type fifo/],
    [{ topic: 'once', body: 'x' }, 'illegalKey', /ONCE_KEY/],
    [{ topic: 'once', body: 'x', onceKey: 'k' }, 'illegalKey', /ONCE_CONFLICT/],
    [{ topic: 'audit', body: '' }, 'bodyEmpty', /empty/],
    [{ topic: 'audit' }, 'messageCorrupted', /either "body"/],
    [{ topic: 'audit', body: 'x', group: 'ann' }, 'messageCorrupted', /"group" is unknown/],
    [{ topic: 'audit', body: 'x', deliverAt: 5 }, 'messageCorrupted', /"deliverAt" is not valid/],
    [{ topic: 'audit', body: 'x', deliverAt: '2200-01-01' }, 'illegalDeliveryTime', /days/],
    [{ topic: 'audit', body: 'x', properties: { DELAY: '1' } }, 'illegalPropertyKey', /reserved/],
    [{ topic: '%RETRY%billing', body: 'x' }, 'illegalTopic', /takes no parts/],
    [{ topic: LEDGER, body: 'x' }, 'illegalTopic', /takes no parts/],
  ];
  const before = partsAt(s);
  for (const [line, code, text] of cases) {
    const message = new RegExp(`^BUNDLE_PART 4 .*${text.source}`);
    await rejects(s.sendAll([...PAYMENT, line]), { code, message });
    await rejects(s.sendAll([...PAYMENT, line], HALF), { code, message });
  }
  await rejects(s.serve({ ...bundle(PAYMENT), topics: ['debits'] }, 'bundleSent'), /BUNDLE_PART 2/);
  equal(partsAt(s), before);
});

test('the limits and the form of a bundle', async (t) => {
  const s = await open(t);
  const many = (length: number) => Array.from({ length }, () => PAYMENT[2]!);
  await rejects(s.sendAll(many(1_001)), /1 to 1000 parts/);
  await rejects(s.sendAll(PAYMENT, { delayMs: 1_000 }), /without a delay/);
  await rejects(s.sendAll(PAYMENT, { isTransactional: true }), /only its application/);
  await rejects(s.sendAll(PAYMENT, keyed('k')), /topic create %BUNDLE%NAME --once/);
  await rejects(s.send({ topic: LEDGER, body: bodyOf(PAYMENT) }), /one bundle at a time/);
  await s.sendAll(many(1_000));
  await s.sendAll(PAYMENT, { body: Buffer.from(JSON.stringify(PAYMENT, null, 2)) });
  equal(partsAt(s), `${'a'.repeat(1_000)} dca`);
});

test('level 6 refuses a bundle, and a topic for one', async (t) => {
  const s = scene(await openBroker({ featureLevel: 6 }));
  t.after(() => s.broker.close());
  await rejects(s.change(LEDGER), { code: 'unsupported' });
  await rejects(s.sendAll(PAYMENT), { code: 'unsupported' });
});

test('a retry gets the first receipt, also at the same moment, or if a part would be refused now', async (t) => {
  const s = await open(t);
  const send = () => s.sendAll(PAYMENT, { messageId: 'B1' });
  const [first, second] = await Promise.all([send(), send()]);
  await s.serve({ kind: 'topicDelete', topic: 'audit' }, 'topicDeleted');
  deepEqual([second, await send()], Array(2).fill({ ...first, duplicate: true }));
  equal(partsAt(s), 'dca');
});

test('a key stores a bundle once, and a part whose key is known is left out', async (t) => {
  const s = await open(t);
  for (const topic of [LEDGER, 'debits', 'credits']) await s.change(topic, { onceMs: 60_000 });
  const lines = PAYMENT.map((line) => ({ ...line, onceKey: 'p' }));
  const send = (key: string, all: readonly Line[] = lines) =>
    s.sendAll(all, keyed(key, { topic: LEDGER }));
  const [first, again] = await Promise.all([send('p'), send('p')]);
  equal(again.messageId, first.messageId);
  await rejects(send('p', lines.slice(1)), /: ONCE_CONFLICT/);
  await send('q');
  const twice = [1, 2].map((number) => ({ topic: 'debits', body: String(number), onceKey: 'r' }));
  await rejects(send('r', twice), /BUNDLE_PART 2 .*earlier part/);
  await send('r', twice.slice(1));
  equal(partsAt(s), 'dca a 2');
});

test('a quota counts the parts, and refuses a whole bundle or none of it', async (t) => {
  const s = await open(t);
  const quotas = [{ scope: 'topic', name: 'audit', measure: 'send-messages', limit: 2 }] as const;
  await s.serve({ kind: 'quotaPut', quotas, isDryRun: false }, 'quotaPut');
  await s.sendAll(Array(9).fill(PAYMENT[2]));
  await rejects(s.sendAll(PAYMENT), { code: 'quotaExceeded', message: /^BUNDLE_PART 3/ });
  equal(partsAt(s), 'a'.repeat(9));
});

test('a transaction stores all parts with its commit, or none', async (t) => {
  const s = await open(t);
  await s.change(LEDGER, { onceMs: 60_000 });
  await s.end((await s.sendAll(PAYMENT, keyed('k', HALF))).recallHandle, 'rollback');
  const { recallHandle } = await s.sendAll(PAYMENT, keyed('k', HALF));
  equal(partsAt(s), '');
  await s.end(recallHandle);
  equal((await s.end(recallHandle)).repeated, true);
  await s.end((await s.sendAll(PAYMENT, keyed('k', HALF))).recallHandle);
  equal((await s.sendAll(PAYMENT, keyed('k', { topic: LEDGER }))).duplicate, true);
  equal(partsAt(s), 'dca');
});

test('a commit whose topic is gone stores nothing, and succeeds when the topic is back', async (t) => {
  const s = await open(t);
  const { recallHandle } = await s.sendAll(PAYMENT, HALF);
  await s.serve({ kind: 'topicDelete', topic: 'audit' }, 'topicDeleted');
  await rejects(s.end(recallHandle), /BUNDLE_PART 3/);
  await s.change('audit');
  await s.end(recallHandle);
  equal(partsAt(s), 'dca');
});

test('a topic that is deleted in the same turn refuses all parts, and leaves no gap', async (t) => {
  const s = await open(t);
  await s.sendAll(PAYMENT);
  const deleted = s.serve({ kind: 'topicDelete', topic: 'audit' }, 'topicDeleted');
  const outcomes = [];
  for (let count = 0; count < 20; count++)
    outcomes.push(
      s.sendAll(await PAYMENT).then(
        () => 'dca',
        () => [],
      ),
    );
  const stored = (await Promise.all(outcomes)).flat();
  await deleted;
  await s.sendAll(PAYMENT.slice(0, 2));
  ok(stored.length < 20);
  equal(partsAt(s).replaceAll(' ', ''), `dca${stored.join('')}dc`);
});

test('a user needs the right to each part, and none to the shared topic', async (t) => {
  const s = await open(t, { accessMode: 'enforce' });
  await grant(s, [
    ['topic', 'debits', 'pub'],
    ['topic', 'credits', 'pub'],
  ]);
  const port = {
    gateway: authorizedGateway(s.access, ALICE, s.ownGateway),
    bodies: s.broker.bodies,
  };
  const send = (lines: readonly Line[], topic = '%BUNDLE%') => {
    const messages = [outgoing({ topic, body: deflateSync(bodyOf(lines)), bodyEncoding: 'gzip' })];
    const context = { deadlineAtMonotonicMs: s.clock.monotonicMs() + 1_000, signal: NEVER };
    return askToStore(port, { kind: 'send', messages }, context);
  };
  await rejects(send(PAYMENT), { code: 'forbidden', message: /^BUNDLE_PART 3 .*"audit"/ });
  await rejects(send(PAYMENT.slice(0, 2), LEDGER), /may not pub on topic "%BUNDLE%ledger"/);
  await send(PAYMENT.slice(0, 2));
  equal(partsAt(s), 'dc');
});

test('both ports take a bundle, in the namespace of its topic', async (t) => {
  const ports = await openBothPorts(t);
  const s = scene(ports);
  await s.createAll();
  for (const topic of ['shop%audit', `shop%${LEDGER}`]) await s.change(topic);
  const client = await ports.connect();
  const send = (b: string, id: string, body: Buffer, f = 0) =>
    client.ask(
      REQUEST.sendMessageV2,
      { a: 'p', b, c: 'TBW102', d: 4, e: 0, f, g: 1, i: `UNIQ_KEY\x01${id}\x02` },
      body,
    );
  equal((await send('%BUNDLE%', 'A1', bodyOf(PAYMENT))).code, 0);
  equal((await send(`shop%${LEDGER}`, 'A2', deflateSync(bodyOf(PAYMENT.slice(2))), 0x301)).code, 0);
  match((await send('%BUNDLE%', 'A3', Buffer.from('hello'))).remark ?? '', /BUNDLE_PART 1 .*JSON/);
  equal((await s.receive({ topic: 'shop%audit' })).length, 1);
  equal(partsAt(s), 'dca a');
});
