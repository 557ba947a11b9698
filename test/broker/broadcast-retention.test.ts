/** Retention keeps what a broadcasting member has not pulled, and what it may have pulled but not finished. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { Needs } from '../../src/store/state/features/keeping/needs.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { AGE_MS, openScene } from './keeping-scene.ts';
import { aCluster, moveTo } from './move-scene.ts';

const POLL_MS = 15_000;
const SETTLED_MS = 2 * RETENTION.broadcastSettleMs + 4 * POLL_MS;

class Member {
  readonly got: string[] = [];
  readonly #clientId: string;
  #queueOffset = QueueOffset(0);
  #answeredEpoch: number | undefined;
  #isFirst = true;

  constructor(clientId: string) {
    this.#clientId = clientId;
  }

  async pull(ask: (request: Extract<BrokerRequest, { kind: 'pull' }>) => Promise<Pulled>) {
    const { epoch, nextOffset, records } = await ask({
      kind: 'pull',
      group: GROUP,
      topic: TOPIC,
      queueId: 0,
      filter: { tags: [] },
      countMax: 32,
      waitMs: 0,
      queueOffset: this.#queueOffset,
      broadcaster: this.#clientId,
      isFirst: this.#isFirst,
      answeredEpoch: this.#answeredEpoch,
    });
    [this.#queueOffset, this.#answeredEpoch, this.#isFirst] = [nextOffset, epoch, false];
    this.got.push(...decodeMessageRecords(records).map((each) => messageIdOf(each)!));
  }
}

interface Pulled {
  readonly epoch?: number | undefined;
  readonly nextOffset: QueueOffset;
  readonly records: Uint8Array;
}

async function open(t: TestContext, options: Parameters<typeof openScene>[1] = {}) {
  const scene = await openScene(t, options);
  const { state } = scene.replica;
  await scene.set({ queueCount: 1 });
  const pull = (member: Member) => member.pull((request) => scene.serve(request, 'pulled'));
  return {
    ...scene,
    pull,
    /** The members pull until the leader counts what they have got as finished. */
    run: async (...members: readonly Member[]) => {
      for (let atMs = 0; atMs < SETTLED_MS; atMs += POLL_MS) {
        for (const member of members) await pull(member);
        await scene.clock.advanceSettling(POLL_MS);
      }
    },
    /** @returns how many messages of the topic outlive the retention */
    age: async () => {
      await scene.send({ topic: 'unread', body: new Uint8Array(64 * 1_024) });
      await scene.send({ topic: 'unread' });
      await scene.pass(AGE_MS);
      return state.messageCount(TOPIC, 0);
    },
  };
}

test('a stopped member gets what it has missed, also from the next leader, and the rest expires', async (t) => {
  const first = await open(t);
  const [stopped, running] = [new Member('stopped'), new Member('running')];
  for (const member of [stopped, running]) await first.pull(member);
  await first.sendEach('a', 'b');
  await first.run(stopped, running);
  await first.sendEach('c', 'd');
  await first.run(running);
  const { age, pull, replica, run } = await open(t, { log: first.replica.applied });
  await age();
  equal(await first.age(), 2);
  ok(first.replica.state.logStart.offset > 0, 'they are carried');
  await pull(stopped);
  deepEqual(stopped.got, [...'abcd']);
  await run(stopped);
  await age();
  equal(replica.state.messageCount(TOPIC, 0), 0);
});

test('what a member pulled just before it stopped stays, since it may not have finished that', async (t) => {
  const { age, pull, run, sendEach } = await open(t);
  const member = new Member('m');
  await pull(member);
  await sendEach('finished');
  await run(member);
  await sendEach('in its memory');
  await pull(member);
  await pull(member);
  equal(await age(), 1);
});

test('a member that comes back at an earlier offset is owed that again', async (t) => {
  const { age, clock, pull, run, sendEach } = await open(t);
  await sendEach('a', 'b');
  await run(new Member('m'));
  await pull(new Member('m'));
  await clock.advanceSettling(POLL_MS);
  equal(await age(), 2);
});

test('a full disk names the way out, which forgets only the members that have stopped', async (t) => {
  const scene = await open(t);
  const { age, broker, disk, pull, run, send, sendLarge } = scene;
  const [gone, running] = [new Member('gone'), new Member('running')];
  for (const member of [gone, running]) await pull(member);
  await sendLarge(...'abc');
  await run(running);
  equal(await age(), 3);
  await broker.outlook.latest();
  disk.level = 'full';
  const command = `group unsubscribe ${GROUP} --topic ${TOPIC} --stopped-members`;
  await rejects(send({}), new RegExp(`billing holds .+ with 3 messages .+${command}`));
  await pull(running);
  const said = async (flag: string) => (await runAt(scene, ...command.split(' '), flag)).stdout;
  match(await said('--dry-run'), /would forget 1 stopped member.*\n.*\n {2}gone\n$/);
  equal(scene.keptCount(), 3);
  match(await said('--yes'), /forgot 1 stopped member/);
  disk.level = 'ok';
  await scene.sendEach('d');
  equal(await age(), 1);
  await runAt(scene, 'group', 'unsubscribe', GROUP, '--topic', TOPIC, '--yes');
  equal(await age(), 0);
});

test('the former owner of a queue keeps nothing for a member that has passed it', async (t) => {
  const { a, ask, b, c, carryOut, clock, create, send } = await aCluster(t);
  await create(1);
  const owner = [a, b, c].find(({ replica }) => replica.state.layout(TOPIC)?.queues[0]?.open)!;
  const member = new Member('m');
  await member.pull(ask);
  await send(owner, { messageId: 'a' });
  equal(await carryOut(moveTo(owner === c ? 'broker-a' : 'broker-c')), null);
  const { tables } = owner.replica.state;
  const isKept = () => new Needs(tables).isKeptBefore(tables.topics.get(TOPIC)!, Infinity);
  ok(isKept());
  for (let round = 0; round < 8; round++) {
    await member.pull(ask);
    await clock.advanceSettling(POLL_MS);
  }
  deepEqual([member.got, isKept()], [['a'], false]);
});
