/** `site reconcile` against real brokers in memory. The forms of old logs are in store/offline/reconcile/. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { type Fixture, GROUP, outgoing, TOPIC } from '../../../../test/broker/broker-fixture.ts';
import {
  diskOf,
  failOver,
  keptCountOf,
  openMainSite,
  reconcile,
  reconcilingTerminal,
} from '../../../../test/broker/lost-site.ts';
import { failed } from '../../../../test/cli/memory-environment.ts';
import { writeOldDirectory } from '../../../../test/store/old-directory.ts';
import { PhysicalOffset, QueueOffset } from '../../../base/units.ts';
import type { OutgoingMessage } from '../../../protocol/broker-api.ts';
import { RECONCILE_LIMITS } from '../../../protocol/requests/reconcile.ts';
import { resentRanges } from '../../../store/state/features/reconcile/resent-ranges.ts';

const MINUTE_MS = 60_000;

async function sendAs(site: Fixture, message: Partial<OutgoingMessage>, clientId = 'shop-1') {
  const request = { kind: 'send', clientId, messages: [outgoing(message)] } as const;
  return (await site.serve(request, 'sent')).receipts[0]?.recallHandle ?? '';
}

async function sendAll(site: Fixture, ...ids: readonly string[]): Promise<void> {
  for (const messageId of ids) await sendAs(site, { messageId, keys: [`key-${messageId}`] });
}

function decide(site: Fixture, transactionId: string, decision: 'commit' | 'rollback') {
  const request = { kind: 'transactionEnd', topic: TOPIC, transactionId, decision } as const;
  return site.serve(request, 'transactionEnded');
}

async function pullAll(site: Fixture): Promise<void> {
  const asked = { group: GROUP, topic: TOPIC, filter: { tags: [] }, countMax: 32, waitMs: 0 };
  for (const queueId of [0, 1]) {
    await site.serve({ kind: 'pull', ...asked, queueId, queueOffset: QueueOffset(0) }, 'pulled');
  }
}

/** Consumes everything, as a new consumer group unless one is named. */
async function idsAt(site: Fixture, group = 'audit', topic = TOPIC): Promise<readonly string[]> {
  const ids: string[] = [];
  for (;;) {
    const messages = await site.receive({ group, topic });
    if (messages.length === 0) return ids;
    ids.push(...messages.map(({ messageId }) => messageId));
    const handles = messages.map(({ handle }) => handle);
    await site.serve({ kind: 'ack', group, topic, handles }, 'acked');
  }
}

test('it lists lost messages, acknowledgements, decisions and changes, and changes nothing', async () => {
  const main = await openMainSite();
  await sendAll(main, 'kept');
  const half = await sendAs(main, { messageId: 'half', keys: ['k'], isTransactional: true });
  const keptCount = keptCountOf(main);
  await sendAll(main, 'lost');
  await idsAt(main, GROUP);
  await decide(main, half, 'commit');
  const user = { user: 'alice', mayCreate: true, secret: 'a-secret-of-alice' };
  await main.serve({ kind: 'userChange', ...user }, 'user');
  await sendAs(main, { messageId: 'last', keys: ['\u001b[2J'] });
  const survivor = await failOver(main, keptCount);
  const appliedCount = keptCountOf(survivor);

  const { exit, of } = await reconcile(survivor, [diskOf(main)]);
  equal(exit, 0);
  deepEqual(of('lostMessage', 'messageId', 'certainty', 'state'), [
    'lost committed lacking',
    'last unknown lacking',
  ]);
  deepEqual(of('lostAcknowledgement', 'group', 'messageId', 'keys').sort(), [
    'billing kept key-kept',
    'billing lost key-lost',
  ]);
  deepEqual(of('lostDecision', 'messageId', 'keys', 'outcome', 'isOfLostMessage'), [
    'half k committed false',
  ]);
  deepEqual(of('lostChange', 'change'), ['groupPut', 'userPut', 'userSecretPut']);

  const { terminal, words } = await reconcilingTerminal(survivor, [diskOf(main)]);
  const { writable: disk } = terminal;
  const files = disk.paths.map((path) => [path, disk.contentOf(path).slice()]);
  equal(await terminal.run(...words, '--export', '/lost.jsonl'), 0);
  match(
    terminal.stdout.text,
    /committed {2}message +payments {2}id=lost {2}key=key-lost {2}\(lacking\)/,
  );
  match(terminal.stdout.text, /key=\\x1b\[2J/);
  match(
    terminal.stdout.text,
    /^lost: 2 messages \(1 unknown\), 2 acknowledgements, 1 decision, 3 ch/m,
  );
  const exported = Buffer.from(disk.contentOf('/lost.jsonl')).toString();
  match(exported, /"messageId":"lost".*"body":"pay 5 to bob"/);
  ok(!/sealed/i.test(exported + terminal.stdout.text));
  const exporting = [...words, '--export', '/lost.jsonl'];
  equal(await terminal.run(...exporting), 0, 'the same list may be written again');
  equal(await terminal.run(...exporting, '--resend'), 4);
  await disk.writeFile('/lost.jsonl', Buffer.from(exported.replace('pay 5', 'pay 6')));
  equal(await terminal.run(...exporting), 4);
  match(terminal.stderr.text, /lost\.jsonl has another list.*--overwrite/s);
  match(Buffer.from(disk.contentOf('/lost.jsonl')).toString(), /pay 6/);
  equal(await terminal.run(...exporting, '--overwrite'), 0);
  equal(Buffer.from(disk.contentOf('/lost.jsonl')).toString(), exported);
  equal(await terminal.run(...words, '-o', 'json'), 0);
  match(terminal.stdout.text, /"kind":"reconciled".*"isComplete":false/);
  const after = disk.paths.filter((path) => path.startsWith('/old/'));
  deepEqual(
    after.map((path) => [path, disk.contentOf(path)]),
    files,
  );
  equal(keptCountOf(survivor), appliedCount);
});

test('copies of messages that the survivors have are not lost messages', async () => {
  const main = await openMainSite();
  const policy = { group: GROUP, mayCreate: true, maxAttempts: 1 };
  await main.serve({ kind: 'groupChange', ...policy }, 'groupChanged');
  await sendAll(main, 'poison');
  await sendAs(main, { messageId: 'due', delayMs: 40_000 });
  const keptCount = keptCountOf(main);
  await main.receive();
  await main.clock.advanceSettling(31_000);
  await main.receive();
  await main.clock.advanceSettling(10_000);
  deepEqual(await idsAt(main, 'letters', `%DLQ%${GROUP}`), ['poison']);
  deepEqual(await idsAt(main, GROUP), ['due']);
  const survivor = await failOver(main, keptCount);

  const { of, states } = await reconcile(survivor, [diskOf(main)], '--resend');
  deepEqual(states, []);
  ok(of('lostChange', 'change', 'messageId').includes('deadLetter poison'));
  deepEqual(of('lostAcknowledgement', 'group', 'messageId'), ['letters poison', 'billing due']);
  await survivor.clock.advanceSettling(1_000);
  deepEqual([...(await idsAt(survivor))].sort(), ['due', 'poison']);
});

test('what a new pulling consumer sent back is restored, unless the message itself is lost', async () => {
  const main = await openMainSite();
  await main.serve({ kind: 'groupChange', group: GROUP, mayCreate: true }, 'groupChanged');
  const kept = await main.send({ messageId: 'retried' }, { messageId: 'dead' });
  const keptCount = keptCountOf(main);
  await pullAll(main);
  for (const { messageId, physicalOffset } of [
    ...kept,
    ...(await main.send({ messageId: 'lost' })),
  ]) {
    const how = { isGivenUp: messageId === 'dead', delayLevel: 1, reconsumeTimes: 0, copy: null };
    await main.serve({ kind: 'sendBack', group: GROUP, physicalOffset, ...how }, 'sentBack');
  }
  const survivor = await failOver(main, keptCount);

  const { of } = await reconcile(survivor, [diskOf(main)], '--resend');
  deepEqual(of('lostMessage', 'messageId', 'form', 'state'), [
    'lost plain resent',
    'retried sentBack resent',
    'dead sentBack resent',
  ]);
  await survivor.clock.advanceSettling(2_000);
  deepEqual(await idsAt(survivor, 'audit', `%RETRY%${GROUP}`), ['retried']);
  deepEqual(await idsAt(survivor, 'audit', `%DLQ%${GROUP}`), ['dead']);
});

test('a dead letter of POP consumers is restored if a new pulling consumer has passed its message', async () => {
  const main = await openMainSite();
  const policy = { group: GROUP, mayCreate: true, maxAttempts: 1 };
  await main.serve({ kind: 'groupChange', ...policy }, 'groupChanged');
  await sendAll(main, 'kept');
  const keptCount = keptCountOf(main);
  await sendAll(main, 'lost');
  await main.receive();
  await main.clock.advanceSettling(31_000);
  await main.receive();
  await main.clock.advanceSettling(10_000);
  deepEqual([...(await idsAt(main, 'letters', `%DLQ%${GROUP}`))].sort(), ['kept', 'lost']);
  await sendAll(main, 'later');
  const worse = diskOf(main);
  await pullAll(main);
  const survivor = await failOver(main, keptCount);
  for (const queueId of [0, 1]) {
    const queue = { group: GROUP, topic: TOPIC, queueId };
    const { state } = main.replica;
    const queueOffset = state
      .shownQueue(TOPIC, queueId)
      .shown(state.queueRange(TOPIC, queueId).next);
    await survivor.serve({ kind: 'offsetPut', ...queue, queueOffset }, 'offsetKept');
  }

  await reconcile(survivor, [worse], '--resend');
  for (const state of ['resent', 'resentBefore']) {
    const { of } = await reconcile(survivor, [diskOf(main)], '--resend');
    deepEqual(of('lostMessage', 'messageId', 'form', 'state'), [
      'lost plain resentBefore',
      `kept sentBack ${state}`,
      'later plain resentBefore',
    ]);
  }
  deepEqual([...(await idsAt(survivor, GROUP))].sort(), ['later', 'lost']);
  deepEqual(await idsAt(survivor, 'audit', `%DLQ%${GROUP}`), ['kept']);
});

test('a send-back is only listed if the failover has rewound its consumer', async () => {
  const main = await openMainSite();
  const [{ physicalOffset } = { physicalOffset: PhysicalOffset(0) }] = await main.send({
    messageId: 'retried',
  });
  await pullAll(main);
  const keptCount = keptCountOf(main);
  const how = { isGivenUp: false, delayLevel: 1, reconsumeTimes: 0, copy: null };
  await main.serve({ kind: 'sendBack', group: GROUP, physicalOffset, ...how }, 'sentBack');
  const survivor = await failOver(main, keptCount);

  const { of, states } = await reconcile(survivor, [diskOf(main)], '--resend');
  deepEqual(states, []);
  ok(of('lostChange', 'change', 'messageId').includes('sentBack retried'));
});

test('a recalled message is not delivered, whichever disk comes first', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  const handle = await sendAs(main, { messageId: 'm', delayMs: MINUTE_MS });
  const worse = diskOf(main);
  await main.serve({ kind: 'recall', topic: TOPIC, handle }, 'recalled');
  const anyway = ['--resend', '--even-if-recalled'];
  for (const runs of [
    [
      [worse, ['--resend'], 'refused'],
      [diskOf(main), ['--resend'], 'withdrawn'],
      [worse, anyway, 'resentBefore'],
    ],
    [
      [worse, anyway, 'resent'],
      [diskOf(main), [], 'resentBefore'],
      [diskOf(main), anyway, 'withdrawn'],
      [diskOf(main), [], 'withdrawn'],
    ],
  ] as const) {
    const survivor = await failOver(main, keptCount);
    for (const [disk, flags, state] of runs) {
      deepEqual((await reconcile(survivor, [disk], ...flags)).states, [`m ${state}`]);
    }
    await survivor.clock.advanceSettling(2 * MINUTE_MS);
    deepEqual(await idsAt(survivor), []);
  }
});

test('the directory of a failover that has lost against another one is reconciled like any other', async () => {
  const main = await openMainSite();
  const fewer = keptCountOf(main);
  await sendAll(main, 'a');
  const [loser, winner] = [
    await failOver(main, fewer, 4),
    await failOver(main, keptCountOf(main), 7),
  ];
  await sendAll(loser, 'b');
  deepEqual((await reconcile(winner, [diskOf(loser)], '--resend')).states, ['b resent']);
  deepEqual([...(await idsAt(winner))].sort(), ['a', 'b']);
});

test('repeating it, losing its answers and bringing a better disk store each message once', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  const ids = Array.from({ length: 2 * RECONCILE_LIMITS.messagesMax + 10 }, (_, at) => `id-${at}`);
  // Equal in every field, so only the recorded progress can tell that one was stored.
  const twins = [outgoing({ messageId: 'twin' }), outgoing({ messageId: 'twin' })];
  await main.serve({ kind: 'send', clientId: 'shop-1', messages: twins }, 'sent');
  await sendAll(main, ...ids.slice(0, 300));
  const behind = diskOf(main);
  await sendAll(main, ...ids.slice(300));
  const survivor = await failOver(main, keptCount);

  const { terminal, words } = await reconcilingTerminal(survivor, [behind]);
  const { answer } = terminal.cluster;
  let count = 0;
  terminal.cluster.answer = async (request, address) => {
    const reply = await answer(request, address);
    return request.kind === 'lostResend' && ++count === 1 ? failed('internal', 'gone') : reply;
  };
  equal(await terminal.run(...words, '--resend'), 1);
  const runs = await Promise.all([1, 2].map(() => reconcile(survivor, [behind], '--resend')));
  equal(runs.flatMap(({ states }) => states).filter((each) => each.endsWith(' resent')).length, 46);
  const { states } = await reconcile(survivor, [behind, diskOf(main)], '--resend');
  deepEqual(
    states.slice(2),
    ids.map((id, at) => `${id} ${at < 300 ? 'resentBefore' : 'resent'}`),
  );
  deepEqual([...(await idsAt(survivor))].sort(), [...ids, 'twin', 'twin'].sort());
  equal([...survivor.replica.state.rows(resentRanges).rows()].length, 1);
});

test('a message that its producer sends again, before or afterwards, is stored once', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  await sendAll(main, 'before', 'after', 'namesake');
  const survivor = await failOver(main, keptCount);
  await sendAll(survivor, 'before');
  await sendAs(survivor, { messageId: 'namesake', keys: ['key-namesake'] }, 'shop-2');

  const { states } = await reconcile(survivor, [diskOf(main)], '--resend');
  deepEqual(states, ['before present', 'after resent', 'namesake resent']);
  await sendAll(survivor, 'after');
  deepEqual([...(await idsAt(survivor))].sort(), ['after', 'before', 'namesake', 'namesake']);
  equal((await reconcile(survivor, [diskOf(main)])).states[0], 'before resentBefore');
});

test('another try of a classic message never stands for a lost one', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  const classic = { messageId: 'again', isTraced: true };
  await sendAs(main, { ...classic, bornTimestampMs: 1 });
  const survivor = await failOver(main, keptCount);
  await sendAs(survivor, { ...classic, bornTimestampMs: 2 });
  deepEqual((await reconcile(survivor, [diskOf(main)], '--resend')).states, ['again resent']);
  deepEqual(await idsAt(survivor), ['again', 'again']);
});

test('held messages keep their due time and their decision', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  await sendAs(main, { messageId: 'was due', delayMs: 1_000 });
  await sendAs(main, { messageId: 'later', delayMs: 10 * MINUTE_MS });
  const handle = await sendAs(main, { messageId: 'recalled', delayMs: MINUTE_MS });
  await main.serve({ kind: 'recall', topic: TOPIC, handle }, 'recalled');
  const begin = (messageId: string) => sendAs(main, { messageId, isTransactional: true });
  await decide(main, await begin('committed'), 'commit');
  await decide(main, await begin('rolled back'), 'rollback');
  await begin('open');
  await main.clock.advanceSettling(5 * MINUTE_MS);
  const survivor = await failOver(main, keptCount);

  deepEqual((await reconcile(survivor, [diskOf(main)], '--resend', '--even-if-recalled')).states, [
    'was due resent',
    'later resent',
    'recalled withdrawn',
    'committed resent',
    'rolled back withdrawn',
    'open resent',
  ]);
  await survivor.clock.advanceSettling(5 * MINUTE_MS - 1_000);
  deepEqual([...(await idsAt(survivor))].sort(), ['committed', 'was due']);
  await survivor.clock.advanceSettling(2_000);
  deepEqual(await idsAt(survivor), ['later']);
  const listing = {
    kind: 'transactionList',
    topic: TOPIC,
    id: '',
    onlyParked: false,
    countMax: 10,
  } as const;
  const [open, ...others] = (await survivor.serve(listing, 'transactions')).transactions;
  deepEqual([open?.message.messageId, others], ['open', []]);
  await decide(survivor, open?.transactionId ?? '', 'commit');
  deepEqual(await idsAt(survivor), ['open']);
});

test('ordered, lite and priority messages get what the lost commands gave them', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  for (const messageId of ['a', 'b', 'c']) await sendAs(main, { messageId, messageGroup: 'order' });
  await sendAs(main, { messageId: 'urgent', priority: 5 });
  await sendAs(main, { messageId: 'lite', liteTopic: 'chat' });
  const survivor = await failOver(main, keptCount);
  await sendAs(survivor, { messageId: 'other', liteTopic: 'news' });

  equal((await reconcile(survivor, [diskOf(main)], '--resend')).exit, 0);
  deepEqual(await idsAt(survivor), ['urgent', 'a', 'b', 'c']);
  const who = { group: 'lites', topic: TOPIC, clientId: 'c1' };
  const sync = { kind: 'liteSync', ...who, action: 'add', liteTopics: ['chat'] } as const;
  await survivor.serve({ ...sync, from: { kind: 'earliest', value: 0 } }, 'liteSynced');
  deepEqual(await idsAt(survivor, 'lites'), ['lite']);
});

test('a message waits for its topic, and enters a new one only on request', async () => {
  const main = await openMainSite();
  const keptCount = keptCountOf(main);
  await sendAll(main, 'first');
  await sendAs(main, { messageId: 'homeless', topic: 'refunds' });
  await sendAll(main, 'second');
  const survivor = await failOver(main, keptCount);
  const disks = [diskOf(main)];

  const missing = await reconcile(survivor, disks, '--resend');
  deepEqual(
    [missing.exit, ...missing.states],
    [1, 'first resent', 'homeless refused', 'second resent'],
  );
  await survivor.serve({ kind: 'topicPut', topic: 'refunds', queueCount: 1 }, 'topicPut');
  const { of } = await reconcile(survivor, disks, '--resend');
  match(of('lostMessage', 'reason')[1] ?? '', /--into-new-topics/);
  const { exit, states } = await reconcile(survivor, disks, '--resend', '--into-new-topics');
  deepEqual([exit, states[1]], [0, 'homeless resent']);
  deepEqual(await idsAt(survivor, 'audit', 'refunds'), ['homeless']);
});

test('after a second failover, what was sent again and lost again is stored once', async () => {
  const first = await openMainSite();
  const firstCount = keptCountOf(first);
  await sendAll(first, 'a');
  const second = await failOver(first, firstCount);
  const secondCount = keptCountOf(second);
  await reconcile(second, [diskOf(first)], '--resend');
  await sendAll(second, 'b');
  const third = await failOver(second, secondCount);

  const { states } = await reconcile(third, [diskOf(first), diskOf(second)], '--resend');
  deepEqual(states, ['a resent', 'b resent', 'a present']);
  deepEqual([...(await idsAt(third))].sort(), ['a', 'b']);
});

test('it refuses a foreign directory, one in use, and a group that never failed over', async () => {
  const main = await openMainSite();
  const early = await reconcile(main, [diskOf(main)]);
  deepEqual([early.exit, /has never failed over/.test(early.stderr)], [4, true]);
  const namesake = await openMainSite();
  await sendAll(namesake, 'other');
  await sendAll(main, 'own');
  const survivor = await failOver(main, keptCountOf(main));
  const other = await reconcile(survivor, [diskOf(namesake)], '--resend');
  deepEqual([other.exit, /a different history/.test(other.stderr)], [4, true]);

  const { terminal, words } = await reconcilingTerminal(survivor, [diskOf(main)]);
  const foreign = { directory: '/b', clusterId: 'pay', groupId: 'broker-b', nodeId: 'b1' };
  await writeOldDirectory(terminal.writable, { ...foreign, entries: [] });
  equal(await terminal.run(...words, '/b'), 4);
  match(terminal.stderr.text, /\/b belongs to broker group broker-b of cluster pay/);
  equal(await terminal.run(...words, '--export', '/old/n1/lost.jsonl'), 2);
  terminal.lockHolders.set('/old/n1', { pid: 7 });
  equal(await terminal.run(...words), 4);
  match(terminal.stderr.text, /\/old\/n1 is in use/);
  equal(terminal.stdout.text, '');
});
