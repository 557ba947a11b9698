/** `site reconcile --resend` after the topic or the broker group of a lost message has changed. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { METADATA_LIMITS } from '../../src/broker/common/limits/metadata.ts';
import { MESSAGE_TYPES } from '../../src/protocol/message/message-types.ts';
import { GROUP, outgoing, receiveRequest, TOPIC } from './broker-fixture.ts';
import { diskOf, giveUpLoss, reconcile } from './lost-site.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { finished, storedAt } from './moved-scene.ts';
import { backUp, finishAll, restore } from './restore-scene.ts';

const LOST = 'broker-b';
const LITE_CONSUMER = { group: 'lites', topic: TOPIC, clientId: 'c1' };
const KINDS = {
  plain: {},
  priority: { priority: 5 },
  ordered: { messageGroup: 'key' },
  delayed: { delayMs: 1_000 },
  lite: { liteTopic: 'chat' },
} as const;
type Kind = keyof typeof KINDS;

/** `broker-b` has lost one message of each kind, named after it. The topic is spread, and has one queue. */
async function afterLoss(t: TestContext, ...kinds: readonly Kind[]) {
  const scene = await aCluster(t);
  const { b, groups, run } = scene;
  // No node routes these requests.
  const sendAt = (name: string, message: Partial<OutgoingMessage>) => {
    const request = { kind: 'send', clientId: 'p1', messages: [outgoing(message)] } as const;
    return finished(groups, groups.named(name).serve(request, 'sent'));
  };
  await scene.create(1, false);
  const kept = backUp(b);
  for (const kind of kinds) await sendAt(LOST, { messageId: kind, ...KINDS[kind] });
  const disk = diskOf(b);
  const survivor = await restore(t, groups, LOST, kept, 1);
  await finishAll(scene, [survivor]);
  const receiveAt = async (name: string, more = {}) => {
    const at = groups.named(name);
    const { messages } = await finished(groups, at.serve(receiveRequest(more), 'received'));
    const handles = messages.map(({ handle }) => handle);
    if (handles.length > 0)
      await at.serve({ kind: 'ack', group: GROUP, topic: TOPIC, handles, ...more }, 'acked');
    return messages;
  };
  return {
    ...scene,
    receiveAt,
    sendAt,
    survivor,
    idsAt: async (name: string) => (await storedAt(groups.named(name))).map(({ id }) => id),
    resend: async () => {
      const { states } = await reconcile(survivor, [disk], '--resend', '--even-if-recalled');
      await run();
      return states;
    },
    subscribeAt: (name: string) => {
      const from = { kind: 'earliest', value: 0 } as const;
      const sync = { action: 'add', liteTopics: ['chat'], from } as const;
      const request = { kind: 'liteSync', ...LITE_CONSUMER, ...sync } as const;
      return finished(groups, groups.named(name).serve(request, 'liteSynced'));
    },
    liteIdsAt: async (name: string) =>
      (await receiveAt(name, { ...LITE_CONSUMER, isLite: true })).map(({ messageId }) => messageId),
  };
}

const withState = (state: string, ...kinds: readonly Kind[]) =>
  kinds.map((kind) => `${kind} ${state}`);

for (const owner of ['broker-a', LOST]) {
  test(`a topic that has become fixed in ${owner} takes lost messages of every kind`, async (t) => {
    const kinds = Object.keys(KINDS) as readonly Kind[];
    const scene = await afterLoss(t, ...kinds);
    equal(await scene.carryOut(moveTo(owner, { makesFixed: true })), null);
    deepEqual(await scene.resend(), withState('resent', ...kinds));
    deepEqual(await scene.resend(), withState('resentBefore', ...kinds));
    // In a queue that has moved, the first poll stops before an ordered message.
    const received = [...(await scene.receiveAt(owner)), ...(await scene.receiveAt(owner))];
    deepEqual(
      received.map(({ messageId, priority = 0 }) => `${messageId} ${priority}`),
      ['plain 0', 'priority 5', 'ordered 0', 'delayed 0'],
    );
    equal(scene.groups.named(LOST).replica.state.topic(TOPIC)?.queueCount, 1);
    const homes = [];
    for (const at of scene.groups.all) {
      const { topic } = await at.serve({ kind: 'topicDescribe', topic: TOPIC }, 'topic');
      if (topic.hasOrder === true) homes.push(at.groupId);
    }
    // Nodes route lite consumers by this, and one that has not heard yet is sent on.
    deepEqual(homes, [LOST]);
    await rejects(scene.subscribeAt('broker-a'), new RegExp(LOST));
    await scene.subscribeAt(LOST);
    deepEqual(await scene.liteIdsAt(LOST), ['lite']);
  });
}

test('during a conversion, lost messages go to the home and do not hold it up', async (t) => {
  const scene = await afterLoss(t, 'plain', 'priority', 'ordered');
  await scene.sendAt('broker-a', { messageId: 'first', messageGroup: 'key' });
  await scene.sendAt('broker-c', { messageId: 'backlog' });
  const wish = moveTo('broker-a', { makesFixed: true });
  match((await scene.carryOut(wish)) ?? '', /in broker-c/);

  const home = scene.groups.named('broker-a');
  home.isSilent = true;
  deepEqual(await scene.resend(), withState('refused', 'plain', 'priority', 'ordered'));
  home.isSilent = false;
  await scene.run();
  deepEqual(await scene.resend(), withState('resent', 'plain', 'priority', 'ordered'));
  await scene.receiveAt('broker-c');
  await scene.run();
  equal((await scene.progress(wish)).isDone, true);
  deepEqual(await scene.idsAt('broker-a'), ['first', 'plain', 'priority', 'ordered']);
});

for (const makesFixed of [false, true]) {
  const form = makesFixed ? 'fixed' : 'spread';
  test(`a lost lite message of a ${form} topic follows its consumers to another broker group`, async (t) => {
    const scene = await afterLoss(t, 'lite');
    if (makesFixed) equal(await scene.carryOut(moveTo(LOST, { makesFixed })), null);
    await scene.subscribeAt('broker-c');
    deepEqual(await scene.resend(), ['lite resent']);
    deepEqual(await scene.resend(), ['lite resentBefore']);
    deepEqual(await scene.liteIdsAt('broker-c'), ['lite']);
  });
}

test('a message that was passed on is stored once, although the answer was lost', async (t) => {
  const scene = await afterLoss(t, 'lite');
  await scene.subscribeAt('broker-c');
  const { groups } = scene;
  const { intercept } = groups;
  groups.intercept = async ({ request }, pass) => {
    const answer = await pass();
    if (request.kind === 'lostResend') throw new BrokerError('timeout', 'The answer is lost.');
    return answer;
  };
  deepEqual(await scene.resend(), ['lite refused']);
  groups.intercept = intercept;
  deepEqual(await scene.resend(), ['lite present']);
  equal((await storedAt(groups.named('broker-c'), 0, `%LITE%${TOPIC}`)).length, 1);
});

test('a dead letter with a priority can be copied back to a topic that has become fixed', async (t) => {
  const scene = await afterLoss(t, 'priority');
  equal(await scene.carryOut(moveTo(LOST, { makesFixed: true })), null);
  deepEqual(await scene.resend(), ['priority resent']);
  const at = scene.groups.named(LOST);
  const [{ handle } = { handle: '' }] = (await at.serve(receiveRequest(), 'received')).messages;
  await at.call({ kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId: 'priority' });
  const list = { group: GROUP, from: QueueOffset(0), countMax: 1 };
  const { letters } = await at.serve({ kind: 'deadLetterList', ...list }, 'deadLetters');
  const copy = {
    offsets: letters.map(({ letterOffset }) => letterOffset),
    runId: 'copy',
    isRepeated: false,
    copyTo: TOPIC,
  };
  await at.call({ kind: 'deadLetterReplay', group: GROUP, ...copy });
  deepEqual(await scene.idsAt(LOST), ['priority', 'priority']);
  equal(at.replica.state.topic(TOPIC)?.queueCount, 1);
});

test('a lost ordered message goes to the order home that producers have chosen since', async (t) => {
  const scene = await afterLoss(t, 'plain', 'ordered');
  await scene.sendAt('broker-c', { messageId: 'later', messageGroup: 'key' });
  deepEqual(await scene.resend(), withState('resent', 'plain', 'ordered'));
  deepEqual(await scene.idsAt('broker-c'), ['later', 'ordered']);
  deepEqual(await scene.idsAt(LOST), ['plain']);
});

test('a broker group in which the topic is closed passes a lost ordered message on', async (t) => {
  const scene = await afterLoss(t, 'ordered');
  equal(await scene.carryOut(moveTo('broker-a')), null);
  deepEqual(await scene.resend(), ['ordered resent']);
  deepEqual(await scene.idsAt('broker-a'), ['ordered']);
  equal(scene.groups.named(LOST).replica.state.orderedQueueCount(TOPIC), null);
});

test('a broker group that is leaving passes on the lost messages of a topic that is closed there', async (t) => {
  const kinds = ['plain', 'priority', 'ordered', 'lite'] as const;
  const scene = await afterLoss(t, ...kinds);
  await scene.sendAt('broker-a', { messageId: 'first' });
  await scene.sendAt(LOST, { messageId: 'backlog' });
  match((await scene.carryOut(retire(LOST))) ?? '', /1 message of payments in broker-b/);
  deepEqual(await scene.resend(), withState('resent', ...kinds));
  deepEqual(await scene.idsAt(LOST), ['backlog']);
  await scene.subscribeAt('broker-a');
  deepEqual(await scene.liteIdsAt('broker-a'), ['lite']);
});

test('a broker group that has retired passes lost messages on', async (t) => {
  const kinds = ['plain', 'ordered', 'delayed', 'lite'] as const;
  const scene = await afterLoss(t, ...kinds);
  await finished(scene.groups, giveUpLoss(scene.survivor));
  equal(await scene.carryOut(retire(LOST)), null);
  deepEqual(await scene.resend(), withState('resent', ...kinds));
  deepEqual(await scene.idsAt('broker-a'), ['plain', 'ordered', 'delayed']);
  await scene.subscribeAt('broker-a');
  deepEqual(await scene.liteIdsAt('broker-a'), ['lite']);
});

test('a broker group that has retired passes on a lost retry and a lost dead letter', async (t) => {
  const scene = await aCluster(t);
  const { a, b, groups } = scene;
  await scene.create(1, false);
  await scene.ask({ kind: 'groupChange', group: GROUP, mayCreate: true });
  await scene.run();
  const kept = backUp(b);
  for (const isGivenUp of [false, true]) {
    const how = { physicalOffset: PhysicalOffset(0), delayLevel: 9, reconsumeTimes: 0, isGivenUp };
    const copy = outgoing({ messageId: isGivenUp ? 'letter' : 'retry' });
    await b.serve({ kind: 'sendBack', group: GROUP, copy, ...how }, 'sentBack');
  }
  const disk = diskOf(b);
  const survivor = await restore(t, groups, LOST, kept, 1);
  await finishAll(scene, [survivor]);
  await finished(groups, giveUpLoss(survivor));
  equal(await scene.carryOut(retire(LOST)), null);
  deepEqual((await reconcile(survivor, [disk], '--resend')).states, [
    'retry resent',
    'letter resent',
  ]);
  deepEqual(await storedAt(a, 0, `%DLQ%${GROUP}`), [{ id: 'letter', offset: 0 }]);
  equal(a.replica.state.findByKey(`%RETRY%${GROUP}`, 'retry', 2).length, 1);
});

test('a leaving broker group does not begin the lite topics of a fixed topic', async (t) => {
  const scene = await afterLoss(t, 'lite');
  equal(await scene.carryOut(moveTo(LOST, { makesFixed: true })), null);
  await scene.sendAt(LOST, { messageId: 'backlog' });
  match((await scene.carryOut(retire(LOST))) ?? '', /1 message of payments in broker-b/);
  deepEqual(await scene.resend(), ['lite resent']);
  await scene.subscribeAt('broker-a');
  deepEqual(await scene.liteIdsAt('broker-a'), ['lite']);
});

test('a retirement waits for the lite messages of a fixed topic', async (t) => {
  const scene = await afterLoss(t, 'lite');
  equal(await scene.carryOut(moveTo('broker-a', { makesFixed: true })), null);
  await scene.subscribeAt(LOST);
  deepEqual(await scene.resend(), ['lite resent']);
  await finished(scene.groups, giveUpLoss(scene.survivor));
  match(
    (await scene.carryOut(retire(LOST))) ?? '',
    new RegExp(`lites to finish 1 message .* topic purge ${TOPIC} `),
  );
  deepEqual(await scene.liteIdsAt(LOST), ['lite']);
  await scene.run();
  equal((await scene.progress(retire(LOST))).isDone, true);
});

test('a topic that no longer accepts their types takes lost messages', async (t) => {
  const kinds = Object.keys(KINDS) as readonly Kind[];
  const scene = await afterLoss(t, ...kinds);
  const change = { topic: TOPIC, mayCreate: false, messageTypes: [MESSAGE_TYPES.normal] };
  await scene.ask({ kind: 'topicChange', ...change });
  await scene.run();
  deepEqual(await scene.resend(), withState('resent', ...kinds));
});

test('a lost message goes to an ordinary queue if its priority can get none', async (t) => {
  const scene = await afterLoss(t, 'priority');
  for (let at = 0; at < METADATA_LIMITS.prioritiesMax; at++)
    await scene.sendAt(LOST, { messageId: `other ${at}`, priority: 6 + at });
  deepEqual(await scene.resend(), ['priority resent']);
  deepEqual(await scene.idsAt(LOST), ['priority']);
});
