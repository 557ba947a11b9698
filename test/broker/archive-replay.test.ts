/** `mq-raft archive replay` when something goes wrong on its way. put-back.test.ts has the kinds of messages and topics. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { unqueuedAt } from '../../src/broker/group/core/messages/hold-records.ts';
import { directoryStore } from '../../src/io/object-store.ts';
import { encodeMessageRecord } from '../../src/protocol/message/message-record.ts';
import { storedMessageOf } from '../../src/protocol/message-contents.ts';
import { failed } from '../cli/memory-environment.ts';
import { ArchiveScene } from './archive-scene.ts';
import { outgoing, TOPIC } from './broker-fixture.ts';
import { terminalAt } from './broker-terminal.ts';
import { openGroups } from './groups-fixture.ts';
import { finished, wholeQueue } from './moved-scene.ts';

const INTO = 'again';

/** `broker-b` has archived three messages of one message group. The command asks that broker group. */
async function archived(t: TestContext) {
  const scene = await openGroups(t);
  const { groups, b, clock } = scene;
  await groups.createSpread(1);
  const terminal = terminalAt(b);
  const archive = new ArchiveScene(directoryStore(terminal.writable, '/a'));
  await archive.capture(b);
  for (const key of ['1', '2', '3']) await b.send({ messageGroup: 'alice', keys: [key] });
  await clock.advanceSettling(1_000);
  await archive.capture(b);
  return {
    ...scene,
    terminal,
    replay: (into = INTO) =>
      finished(groups, terminal.run('archive', 'replay', '/a', TOPIC, '--into', into)),
    keysAt: async (at: typeof b) => (await at.receive({ topic: INTO })).flatMap(({ keys }) => keys),
  };
}

test('a message group goes to the order home of the topic', async (t) => {
  const { groups, c, replay } = await archived(t);
  await groups.createSpread(1, INTO);
  await c.send({ topic: INTO, messageGroup: 'bob' });
  equal(await replay(), 0);
  const counts = groups.all.map(({ replica }) => replica.state.queueRange(INTO, 0).next);
  deepEqual(counts, [0, 0, 4]);
});

test('a replay that resumes after its queue has moved stores nothing twice', async (t) => {
  const { groups, a, c, replay, keysAt } = await archived(t);
  await groups.createFixed([a], INTO);
  const { intercept } = groups;
  groups.intercept = async ({ request }, pass) => {
    const answer = await pass();
    if (request.kind === 'putBack') throw new BrokerError('internal', 'The answer is lost.');
    return answer;
  };
  equal((await replay()) === 0, false);
  groups.intercept = intercept;
  deepEqual(await keysAt(a), ['1']);
  await groups.move(0, c, INTO);
  equal(await replay(), 0);
  equal((await wholeQueue(groups, 0, INTO)).length, 3);
});

test('a read-only topic takes no message of another topic', async (t) => {
  const { b, replay, terminal } = await archived(t);
  const change = { topic: INTO, mayCreate: true, messageTypes: [], permission: 4 };
  await b.serve({ kind: 'topicChange', ...change }, 'topicChanged');
  equal(await replay(), 4);
  match(terminal.stderr.text, /"again" does not accept messages/);
});

test("the messages of a user who is no operator are sent as a producer's", async (t) => {
  const refusal = {
    ...failed('forbidden', 'A super user is needed.'),
    reason: { code: 'superUserNeeded', values: { user: 'ann' } },
  };
  const { b, groups, replay, terminal } = await archived(t);
  await groups.createSpread(1, INTO);
  const { answer } = terminal.cluster;
  terminal.cluster.answer = (request, address) =>
    request.kind === 'putBack' ? refusal : answer(request, address);
  equal(await replay(), 0);
  match(terminal.stderr.text, /sending as a producer/);
  equal(b.replica.state.queueRange(INTO, 0).next, 3);
});

test('a request is stored once, however often it comes, and only into the topic that it names', async (t) => {
  const { groups, a } = await openGroups(t);
  await groups.createSpread(1);
  const recordOf = (sender: string | null, topic = TOPIC) =>
    encodeMessageRecord(
      storedMessageOf(outgoing({ messageId: 'm', topic }), sender, unqueuedAt(0), '10.0.0.1:1'),
    );
  const how = { topic: TOPIC, isOwnTopic: true, mayBeStored: false, passedBy: [], isDryRun: false };
  const putBack = (...records: readonly Uint8Array[]) =>
    a.serve({ kind: 'putBack', ...how, records }, 'putBack');
  await Promise.all([1, 2].map(() => putBack(recordOf('first'), recordOf('second'))));
  equal(a.replica.state.queueRange(TOPIC, 0).next, 2);
  for (const record of [recordOf(null), recordOf('third', INTO), Buffer.from('no record')])
    await rejects(putBack(record), { code: 'badRequest' });
});
