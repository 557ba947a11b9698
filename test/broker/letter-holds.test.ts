/** A dead letter holds its message group until it is replayed and consumed, or discarded. It runs the commands of docs/operations/dead-letters.md. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { CONSUME_LIMITS } from '../../src/broker/common/limits/consume.ts';
import { type Fixture, GROUP, openBroker, receiveRequest, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openScene } from './keeping-scene.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { finished } from './moved-scene.ts';
import { PullingMember } from './pulling-member.ts';

const AGE_MS = 60_000;
const POLICY = { kind: 'groupChange', group: GROUP, mayCreate: true, holdsOrder: true } as const;
const LETTERS = { group: GROUP, offsets: [QueueOffset(0)], copyTo: null, isRepeated: false };

/** The first letter of an id is its message group. */
const ordered = (messageId: string) => ({ messageId, messageGroup: messageId[0]! });

/** Gives up the messages with the failing ids, and acknowledges the others. @returns all ids, in order */
async function consume(
  { serve }: Pick<Fixture, 'serve'>,
  failing = '',
  request: Partial<ReceiveRequest> = {},
): Promise<string> {
  const ids: string[] = [];
  for (;;) {
    const { messages } = await serve(receiveRequest(request), 'received');
    if (messages.length === 0) return ids.join();
    const about = { group: GROUP, topic: TOPIC };
    await Promise.all(
      messages.map(({ handle, messageId }) => {
        ids.push(messageId);
        return failing.split(',').includes(messageId)
          ? serve({ kind: 'deadLetter', ...about, handle, messageId }, 'deadLettered')
          : serve({ kind: 'ack', ...about, handles: [handle] }, 'acked');
      }),
    );
  }
}

async function open(t: TestContext) {
  const scene = await openScene(t, { retention: { ageMsMax: AGE_MS, sizeBytesMax: null } });
  const run = async (...args: readonly string[]) => {
    const { stderr, stdout } = await runAt(scene, ...args);
    return stdout || stderr;
  };
  await scene.set({ queueCount: 1 });
  await run('group', 'create', GROUP);
  await run('group', 'set', GROUP, '--on-dead-letter', 'hold');
  return {
    ...scene,
    run,
    sendAll: async (ids: string) => {
      for (const id of ids.split(',')) await scene.send(ordered(id));
    },
    account: async () => {
      const account = JSON.parse(await run('account', TOPIC, '-o', 'json'));
      equal(account.balanced, true);
      const { dead, inFlight, replayed, skipped } = account.groups[0];
      return `in flight ${inFlight}, dead ${dead}, replayed ${replayed}, skipped ${skipped}`;
    },
  };
}

test('later messages wait for a replay that is consumed, or for a discard', async (t) => {
  const scene = await open(t);
  const { account, run } = scene;
  await scene.sendAll('a1,b1,a2,b2,c1,c2');
  equal(await consume(scene, 'a1,b1'), 'a1,b1,c1,c2');
  const described = await run('group', 'describe', GROUP);
  match(described, /2 message groups\n.*\n +0 +a +payments\/0@0 .* given up\n +1 +b /);
  match(await run('dlq', 'list', GROUP), /given up +holds/);
  equal(await account(), 'in flight 2, dead 0, replayed 0, skipped 0');
  await scene.pass(2 * AGE_MS);
  await run('dlq', 'replay', GROUP, '0');
  equal(await consume(scene, 'a1'), 'a1');
  const copy = { offsets: [QueueOffset(1)], copyTo: 'other', runId: 'copy' };
  await scene.serve({ kind: 'deadLetterReplay', ...LETTERS, ...copy }, 'deadLettersReplayed');
  equal(await consume(scene), '');
  equal(await run('dlq', 'discard', GROUP, '1'), '1 message was discarded\n');
  equal(await consume(scene), 'b2');
  await run('dlq', 'replay', GROUP, '--all');
  equal(await consume(scene), 'a1,a2');
  equal(await account(), 'in flight 0, dead 3, replayed 2, skipped 0');
  deepEqual(scene.replica.state.letterHoldCounts(), []);
});

test('a message without a message group holds only consumers in queue order', async (t) => {
  const scene = await open(t);
  await scene.sendEach('1', '2');
  equal(await consume(scene, '1'), '1,2');
  equal(await scene.account(), 'in flight 0, dead 1, replayed 0, skipped 0');
  await scene.sendEach('3', '4');
  equal(await consume(scene, '3', { isInQueueOrder: true }), '3');
  await scene.run('dlq', 'discard', GROUP, '--all');
  equal(await consume(scene, '', { isInQueueOrder: true }), '4');
});

test('other message groups go on behind a long held run', async (t) => {
  const scene = await open(t);
  await scene.sendAll('a1');
  await consume(scene, 'a1');
  for (let count = 0; count <= CONSUME_LIMITS.scannedUnitsMax; count += 128)
    await scene.send(...Array.from({ length: 128 }, (_, at) => ordered(`a${count + at + 2}`)));
  await scene.sendAll('b1');
  const polling = scene.receive({ waitMs: 1_000 });
  await scene.clock.advanceSettling(100);
  equal((await polling).map(({ messageId }) => messageId).join(), 'b1');
});

test('no reset, and no loss of the letter, lets a later message overtake', async (t) => {
  const scene = await open(t);
  await scene.sendAll('a1,a2');
  await consume(scene, 'a1');
  await scene.reset('earliest');
  equal(await consume(scene, 'a1'), 'a1');
  await scene.run('dlq', 'discard', GROUP, '0');
  const reset = { group: GROUP, topic: TOPIC, queueId: null, to: { kind: 'latest' } } as const;
  const asked = { kind: 'resetOffset', ...reset, dryRun: true, isPlan: true } as const;
  const plan = (await scene.serve(asked, 'offsetReset')).queues[0]?.plan;
  deepEqual([plan?.inFlightCount, plan?.blockedCount], [0, 1]);
  await scene.reset('latest');
  await scene.sendAll('a3');
  equal(await consume(scene), '');
  equal(await scene.account(), 'in flight 1, dead 0, replayed 0, skipped 1');
  await scene.run('topic', 'purge', `%DLQ%${GROUP}`, '--yes');
  await scene.clock.advanceSettling(2_000);
  equal(await consume(scene), 'a1,a3');
  equal(await scene.account(), 'in flight 0, dead 1, replayed 1, skipped 1');
});

test('a hold follows its queue through moves, and holds no other message group', async (t) => {
  const { a, ask, b, c, carryOut, create, groups, run, send } = await aCluster(t);
  await create(1);
  await ask(POLICY);
  const round = async (...ids: readonly string[]) => {
    for (const id of ids) await send(b, ordered(id));
    const got: string[] = [];
    for (let count = 0; count < 3; count++, await run(2_000))
      for (const at of [a, b, c]) got.push(await finished(groups, consume(at, failing)));
    return got.filter((each) => each !== '').join();
  };
  let failing = 'a1';
  equal(await round('a1', 'a2'), 'a1');
  for (const [at, to] of ['broker-b', 'broker-c'].entries()) {
    equal(await carryOut(moveTo(to)), null);
    equal(await round(`a${at + 3}`, `b${at}`), `b${at}`);
  }
  failing = '';
  await ask({ kind: 'deadLetterReplay', ...LETTERS, runId: 'r' }, a);
  equal(await round(), 'a1,a2,a3,a4');
});

test('the policy is refused for consumers that pull, and at level 6', async (t) => {
  const scene = await open(t);
  await scene.sendAll('a1');
  const member = new PullingMember(scene);
  await rejects(member.take(TOPIC), /cannot hold later messages/);
  await scene.run('group', 'set', GROUP, '--on-dead-letter', 'continue');
  equal((await member.take(TOPIC)).length, 1);
  const old = await openBroker({ featureLevel: 6 });
  t.after(() => old.broker.close());
  await rejects(old.serve(POLICY, 'groupChanged'), /feature level/);
  ok(old.replica.state.group(GROUP) === null);
});
