/** Consumer groups with members of both ports: the classic Java client and the official Node client of RocketMQ 5. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { suite } from 'node:test';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { QueueOffset } from '../../../src/base/units.ts';
import { expandedBody } from '../../../src/cli/message/body.ts';
import type { DeadLetter } from '../../../src/protocol/requests/dead-letters.ts';
import { clientOf } from '../helpers/audit.ts';
import { type ForeignArguments, ForeignClient } from '../helpers/foreign-client.ts';
import {
  classicJavaProgram,
  type ForeignProgram,
  mqadmin,
  outputOf,
} from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { startPushConsumer, startSimpleConsumer } from '../helpers/official-client.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const START_TIMEOUT_MS = 60_000;
/** Members that receive get the queues a minute after the last one that pulled. */
const TURN_TIMEOUT_MS = 110_000;
const ATTEMPTS_MAX = 5;
const INVISIBLE_MS = 2_000;
const MESSAGE_COUNT = 120;

suite('groups with members of both ports', { timeout: 500_000 }, async () => {
  testWith(
    await classicJavaProgram('4.9.8', 'GroupMember'),
    'a message that all fail to consume has one count of attempts, and one dead letter',
    countsTogether,
  );
  testWith(
    await classicJavaProgram('5.5.0', 'GroupMember'),
    'a group is set to POP, and shares its messages with members of RocketMQ 5',
    sharesByPop,
  );
});

function countsTogether(program: ForeignProgram): Promise<void> {
  return owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const [topic, group] = ['poison', 'poison-members'];
    const broker = clientOf(cluster);
    owner.after(async () => broker.close());
    await broker.groupPut(group, ATTEMPTS_MAX);
    const java = startMember(owner, cluster, program, { mode: 'member', topic });
    await java.until('its start', () => java.said.includes('ready'), START_TIMEOUT_MS);
    java.tell('bad');
    await java.until('two attempts', () => java.received.length >= 2, TURN_TIMEOUT_MS);
    await java.ended();
    const attempts = java.received.map(({ attempt }) => attempt);

    const consumer = await startSimpleConsumer(owner, cluster.nodes[0]!.grpc, topic, group);
    const isLast = async (): Promise<true | null> => {
      const views = await consumer.receive(1, INVISIBLE_MS);
      for (const { deliveryAttempt } of views) attempts.push(deliveryAttempt ?? 0);
      return attempts.length < ATTEMPTS_MAX ? null : true;
    };
    await waitFor('the last attempt', isLast, TURN_TIMEOUT_MS);
    deepEqual(attempts, [1, 2, 3, 4, 5]);
    const letters = await waitFor('the dead letter', async () => {
      equal((await consumer.receive(1, INVISIBLE_MS)).length, 0);
      const page = await broker.deadLetters({ group, from: QueueOffset(0), countMax: 10 });
      return page.letters.length > 0 ? page.letters : null;
    });
    const textOf = (letter: DeadLetter) => Buffer.from(expandedBody(letter)).toString().trim();
    deepEqual(
      letters.map((letter) => [textOf(letter), letter.death?.attempts]),
      [['bad', ATTEMPTS_MAX]],
    );
  });
}

/** Each member sends messages that it compresses in another way. */
function sharesByPop(program: ForeignProgram): Promise<void> {
  return owning(async (owner) => {
    const tool = await mqadmin('5.5.0');
    if (typeof tool === 'string') throw new Error(tool);
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const [topic, group] = ['shared', 'shared-members'];
    const run = (words: string) => outputOf(tool, words, cluster);
    await run(`updateTopic -c test -t ${topic} -r 4 -w 4`);
    const mode = await run(`setConsumeMode -c test -t ${topic} -g ${group} -m POP -q 0`);
    match(mode, /set consume mode to \S+ success/);

    const members = ['LZ4', 'ZSTD'].map((type) => {
      const [java, ...words] = program.command;
      const command = [java, `-Drocketmq.message.compressType=${type}`, ...words] as const;
      return startMember(owner, cluster, { ...program, command }, { mode: 'pop', topic });
    });
    for (const member of members) {
      await member.until('its start', () => member.said.includes('ready'), START_TIMEOUT_MS);
    }
    const ofNode: string[] = [];
    const { grpc } = cluster.nodes[1]!;
    await startPushConsumer(owner, grpc, topic, group, (view) => {
      ofNode.push(view.body.toString().trim());
      return ConsumeResult.SUCCESS;
    });

    const bodies = Array.from({ length: MESSAGE_COUNT }, (_, i) => `message ${i}`);
    for (const [i, body] of bodies.entries()) members[i % members.length]!.tell(body);
    const received = () => [
      ...ofNode,
      ...members.flatMap((member) => member.received.map(({ body }) => body)),
    ];
    const isDone = () => received().length >= MESSAGE_COUNT;
    await members[0]!.until('all messages', isDone, TURN_TIMEOUT_MS);
    deepEqual(received().sort(), [...bodies].sort());
    ok(ofNode.length > 0, 'the member of RocketMQ 5 has its part');
    for (const member of members) ok(member.received.length > 0, 'each member has its part');

    // Comes again later, to whoever asks.
    members[0]!.tell('good after bad');
    await members[0]!.until('the last one', () => received().includes('good after bad'));
    match(await run(`consumerProgress -g ${group}`), /Consume Diff Total: 0$/m);
    // Clients send traces when they have some, or after a while; the first ones may find no topic.
    const { messageId } = members[0]!.received.at(-1)!;
    const lines = await waitFor('the trace of a message', async () => {
      const trace = await run(`queryMsgTraceById -i ${messageId}`);
      return /^Sub .*success *$/m.test(trace) ? trace.match(/^(Pub|Sub) .*success *$/gm) : null;
    });
    // Though the leader is new, and the group has two names in the routes.
    equal(lines.length, 2, lines.join('\n'));
    await Promise.all(members.map((member) => member.ended()));
  });
}

function startMember(
  owner: Owner,
  { nameServer: endpoints }: TestCluster,
  program: ForeignProgram,
  options: Pick<ForeignArguments, 'mode' | 'topic'>,
): ForeignClient {
  return new ForeignClient(owner, program, { ...options, endpoints, security: 'plaintext' });
}
