/** A paused consumer group gets no messages, and loses none. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { groupChange } from '../../src/protocol/requests/consumer-groups.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { messagesIn, openFollowerScene, pullAt, sendNumbered } from './follower-scene.ts';

const PAUSED = { code: 'forbidden', message: /is paused\. Resume it with: mq-raft group resume/ };
const CHANGE = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;

function setPaused({ serve }: Fixture, isPaused: boolean) {
  return serve({ ...CHANGE, isPaused }, 'groupChanged');
}

async function withTopic(options?: Parameters<typeof openBroker>[0]): Promise<Fixture> {
  const fixture = await openBroker(options);
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  return fixture;
}

test('a paused group acknowledges what it has, spends no attempts, and other groups go on', async () => {
  const fixture = await withTopic();
  const { ack, clock, receive, send } = fixture;
  await send({ messageId: 'acked' }, { messageId: 'expired' }, { messageId: 'new' });
  const [first] = await receive({ batchSize: 2, invisibleMs: 1_000 });
  await setPaused(fixture, true);
  deepEqual(await ack(first!.handle), ['ok']);
  for (let round = 0; round < 3; round++) {
    await clock.advanceSettling(5_000);
    await rejects(receive(), PAUSED);
  }
  equal((await receive({ group: 'audit' })).length, 3);
  await setPaused(fixture, false);
  const attempts = (await receive()).map(({ attempt, messageId }) => `${messageId} ${attempt}`);
  deepEqual(attempts.sort(), ['expired 2', 'new 1']);
});

test('a poll waits through a pause, is refused at its end, and is served at once by a resume', async () => {
  const fixture = await withTopic();
  const { clock, receive, send, serve } = fixture;
  const refused = rejects(receive({ waitMs: 5_000 }), PAUSED);
  const waiting = receive({ waitMs: 20_000 });
  await clock.advanceSettling(0);
  await setPaused(fixture, true);
  await send({ messageId: 'a' });
  await clock.advanceSettling(5_000);
  await refused;
  const deletion = { group: GROUP, withOffsets: true, withTopics: true };
  await rejects(serve({ kind: 'groupDelete', ...deletion }, 'groupDeleted'), /has consumers/);
  await setPaused(fixture, false);
  deepEqual(ids(await waiting), ['a']);
});

test('a paused pull member is refused, follows a reset, and keeps its queue', async () => {
  const fixture = await withTopic();
  const { clock, receive, replica, send, serve } = fixture;
  await send({ messageId: 'a' });
  await serve(pullAt(0), 'pulled');
  const waiting = rejects(serve(pullAt(1, { waitMs: 15_000 }), 'pulled'), PAUSED);
  await clock.advanceSettling(0);
  await setPaused(fixture, true);
  await send({ messageId: 'b' });
  await waiting;
  const reset = { group: GROUP, topic: TOPIC, queueId: 0, dryRun: false };
  await runAt(fixture, 'group', 'reset-offset', GROUP, '--topic', TOPIC, '--to', 'earliest');
  const moved = await serve(pullAt(1), 'pulled');
  deepEqual([moved.outcome, moved.nextOffset], ['moved', 0]);
  for (let round = 0; round < 3; round++) {
    await clock.advanceSettling(PULL_LIMITS.silenceMsMax / 2);
    await rejects(serve(pullAt(0), 'pulled'), PAUSED);
    await rejects(receive(), PAUSED);
  }
  equal(replica.state.pulling.isPulled(reset), true);
  await setPaused(fixture, false);
  equal(messagesIn(await serve(pullAt(0), 'pulled')).length, 2);
});

test('a follower serves no paused group, also before it has the pause itself', async () => {
  const scene = await openFollowerScene();
  await sendNumbered(scene.leader, 20);
  await scene.leader.serve(pullAt(0), 'pulled');
  scene.catchUp();
  await setPaused(scene.leader, true);
  await rejects(scene.call(pullAt(2)), PAUSED);
  scene.catchUp();
  await scene.loseLeader();
  await rejects(scene.call(pullAt(2)), { code: 'timeout' });
});

test('a pause outlasts other changes of the group, and ends with its deletion', async () => {
  const fixture = await withTopic();
  const { receive, serve } = fixture;
  await setPaused(fixture, true);
  await serve({ ...CHANGE, maxAttempts: 3, deadLetterTopic: 'graves' }, 'groupChanged');
  await rejects(receive(), PAUSED);
  const deletion = { group: GROUP, withOffsets: false, withTopics: false };
  await serve({ kind: 'groupDelete', ...deletion }, 'groupDeleted');
  deepEqual(await receive(), []);
});

test('the command line pauses, shows and resumes a group', async () => {
  const fixture = await withTopic();
  const run = async (...args: string[]) => (await runAt(fixture, 'group', ...args)).stdout;
  await fixture.receive();
  equal(await run('pause', GROUP, '--dry-run'), 'consumer group billing would be paused\n');
  deepEqual(await fixture.receive(), []);
  equal(await run('pause', GROUP), 'consumer group billing paused\n');
  match(await run('list'), /^ {2}billing \(paused\) /m);
  const { groups } = await fixture.serve({ kind: 'activity', withTopics: false }, 'activity');
  equal(groups[0]?.isPaused, true, 'for top');
  match(await run('describe', GROUP), /paused +until: mq-raft group resume billing/);
  equal(JSON.parse(await run('resume', GROUP, '-o', 'json')).group.isPaused, false);
  deepEqual(await fixture.receive(), []);
});

test('answers of several broker groups say whether all of them pause the group', async () => {
  const fixture = await withTopic();
  const [paused, running] = [await setPaused(fixture, true), await setPaused(fixture, false)];
  const merged = (...parts: (typeof paused)[]) => {
    const { isPartlyPaused, isPaused } = parts.reduce((a, b) =>
      groupChange.routing.merge!(a, b),
    ).group;
    return [isPaused, isPartlyPaused];
  };
  deepEqual(merged(running, running), [undefined, undefined]);
  deepEqual(merged(paused, paused), [true, undefined]);
  deepEqual(merged(running, paused, paused), [true, true]);
  deepEqual(merged(paused, running), [true, true]);
});
