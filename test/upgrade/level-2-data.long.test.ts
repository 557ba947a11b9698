/**
 * What a release stored with the features of level 2 has the same effect under this build at its highest level.
 * It is made by the release's own command line and by official clients, and is checked the same way.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { Producer } from 'rocketmq-client-nodejs';
import definitions from 'rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { LAST_RELEASE, RELEASES, type Release } from '../compat/releases.ts';
import { CLUSTER_KEY, OPERATOR_HEADERS } from '../interop/helpers/access-scene.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import {
  closeClients,
  INVISIBLE_MS,
  shutDown,
  startLiteConsumer,
  startProducer,
  startSimpleConsumer,
} from '../interop/helpers/official-client.ts';
import { type Owner, owning } from '../interop/helpers/owner.ts';
import { quietLogger } from '../interop/helpers/quiet-client.ts';
import { TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const SHORT_INVISIBLE_MS = 1_000;
const HOUR_MS = 3_600_000;
/** Time enough to stop the release before. */
const SOON_MS = 8_000;

interface Scene {
  readonly owner: Owner;
  readonly cluster: TestCluster;
  readonly cwd: string;
  readonly grpc: string;
  /** With the command line of the release. */
  readonly before: FeatureOperator;
  /** With that of this build. */
  readonly after: FeatureOperator;
}

/** Stores something under the release. @returns its check under this build */
type Feature = (scene: Scene) => Promise<() => Promise<void>>;

/** In the order in which they are made. They are checked in reverse, so that access control is enforced last. */
const FEATURES: Readonly<Record<string, Feature>> = {
  'users and rules': usersAndRules,
  'a quota': quota,
  'the policy of a group and its dead letter': deadLetter,
  'ordered messages': ordered,
  priorities,
  'lite topics': liteTopics,
  'an undecided transaction': transaction,
  'delayed messages': delayed,
};

for (const release of RELEASES.filter(({ level }) => level >= 2)) {
  const options = { timeout: 290_000, skip: whyNoReleasedProgram(release) };
  suite(`data of feature level 2, stored by ${release.version}`, options, () => {
    test('works after the upgrade and the rise of the level', async (t) => {
      let { binFolder } = releasedProgram(release);
      await owning(async (owner) => {
        const scene = await startScene(owner, release, () => binFolder);
        const checks: (readonly [string, () => Promise<void>])[] = [];
        for (const [name, make] of Object.entries(FEATURES)) {
          checks.unshift([name, await make(scene)]);
          await closeClients(owner);
        }
        binFolder = THIS_BUILD;
        await restart(scene.cluster);
        await scene.after.raise(LAST_RELEASE.level, FEATURE_LEVEL_MAX);
        for (const [name, check] of checks) {
          await t.test(name, check);
          await closeClients(owner);
        }
      });
    });
  });
}

async function startScene(
  owner: Owner,
  release: Release,
  binFolderOf: () => string,
): Promise<Scene> {
  const cwd = aWorkingDirectory(owner);
  const keyPath = join(cwd, 'access.key');
  writeFileSync(keyPath, CLUSTER_KEY);
  const cluster = await TestCluster.start({
    brokerArgs: ['--access-key-file', keyPath],
    nodeCount: 1,
    binFolderOf,
    httpHeaders: OPERATOR_HEADERS,
  });
  owner.after(() => cluster.close());
  const before = new FeatureOperator(owner, cluster, cwd, binFolderOf());
  const after = new FeatureOperator(owner, cluster, cwd);
  await before.awaitLevelOf(release);
  return { owner, cluster, cwd, grpc: cluster.node('n1').grpc, before, after };
}

async function restart(cluster: TestCluster): Promise<void> {
  await cluster.kill('n1', 'SIGTERM');
  await cluster.startNode('n1');
  await cluster.leader();
}

/** @returns the bodies that the group gets; all that are there by default */
async function consumed(
  operator: FeatureOperator,
  topic: string,
  group: string,
  count?: number,
): Promise<readonly string[]> {
  const until = count === undefined ? ['--until-empty'] : ['--max', String(count)];
  const words = ['consume', topic, '--group', group, ...until];
  return (await operator.lines<{ readonly body: string }>(...words)).map(({ body }) => body);
}

async function usersAndRules({ cluster, cwd, before, after }: Scene) {
  const [added] = await before.lines<{ readonly secret: string }>('user', 'add', 'app');
  await before.run('acl', 'allow', '--user', 'app', '--topic', 'shop*', '--action', 'pub');
  await before.run('acl', 'deny', '--user', 'app', '--topic', 'shop-safe', '--action', 'pub');
  for (const topic of ['shop', 'shop-safe']) await before.run('topic', 'create', topic);
  return async () => {
    cluster.brokerArgs = [...cluster.brokerArgs, '--access-mode', 'enforce'];
    await restart(cluster);
    const send = (topic: string, secret: string) => {
      const path = join(cwd, 'credentials');
      writeFileSync(path, `accessKey: app\nsecretKey: ${secret}\n`, { mode: 0o600 });
      return after.attempt('send', topic, 'hello', '--credentials', path);
    };
    const allowed = await send('shop', added!.secret);
    equal(allowed.code, 0, allowed.stderr);
    // Like any client, `send` first asks for the route, which one of three actions allows.
    const denied = await send('shop-safe', added!.secret);
    match(denied.stderr, /"app" may not get or pub or sub on topic "shop-safe"/);
    match((await send('shop', 'not its secret')).stderr, /There is no user/);
  };
}

async function quota({ before, after }: Scene) {
  interface QuotaList {
    readonly quotas: readonly Readonly<Record<string, string | number>>[];
  }
  await before.run('quota', 'set', '--topic', 'limited', '--send-messages', '2');
  return async () => {
    await after.run('send', 'limited', 'hello', '--count', '5', '--in-flight', '1');
    const [list] = await after.lines<QuotaList>('quota', 'list');
    deepEqual(
      list!.quotas.map(({ scope, name, limit }) => `${scope} ${name} ${limit}`),
      ['topic limited 2'],
    );
    ok(Number(list!.quotas[0]!['throttledCount']) > 0, 'the sender was slowed down');
  };
}

async function deadLetter({ owner, grpc, before, after }: Scene) {
  interface Letter {
    readonly body: string;
    readonly attempts: number;
    readonly reason: string;
  }
  /** Sends one more message and acknowledges nothing until the group has `count` dead letters. */
  const failed = async (operator: FeatureOperator, body: string, count: number) => {
    await operator.run('send', 'invoices', body);
    const consumer = await startSimpleConsumer(owner, grpc, 'invoices', 'billing');
    const letters = await waitFor(`${count} dead letters`, async () => {
      await consumer.receive(1, SHORT_INVISIBLE_MS);
      const all = await operator.lines<Letter>('dlq', 'export', 'billing');
      return all.length >= count ? all : null;
    });
    await closeClients(owner);
    return letters.map((each) => `${each.body} ${each.attempts} ${each.reason}`);
  };
  const policy = ['--attempts', '2', '--backoff', '100ms', '--dead-letter-topic', 'graves'];
  await before.run('group', 'create', 'billing', ...policy);
  await failed(before, 'old', 1);
  return async () => {
    type Line = { readonly group: { readonly backoff: unknown } };
    const [described] = await after.lines<Line>('group', 'describe', 'billing');
    deepEqual(described!.group.backoff, { firstMs: 100, lastMs: 100 });
    deepEqual(await failed(after, 'new', 2), ['old 2 expired', 'new 2 expired']);
    deepEqual((await consumed(after, 'graves', 'auditor')).toSorted(), ['new', 'old']);
    await after.run('dlq', 'replay', 'billing', '--all');
    deepEqual((await consumed(after, 'invoices', 'billing', 2)).toSorted(), ['new', 'old']);
  };
}

async function ordered({ owner, grpc, before, after }: Scene) {
  for (const step of ['open', 'deposit', 'withdraw']) {
    await before.run('send', 'accounts', step, '--message-group', 'alice');
  }
  deepEqual(await consumed(before, 'accounts', 'ledger', 1), ['open']);
  return async () => {
    await after.run('send', 'accounts', 'close', '--message-group', 'alice');
    const consumer = await startSimpleConsumer(owner, grpc, 'accounts', 'ledger');
    for (const step of ['deposit', 'withdraw', 'close']) {
      const views = await waitFor(step, async () => {
        const received = await consumer.receive(32, INVISIBLE_MS);
        return received.length > 0 ? received : null;
      });
      deepEqual(
        views.map(({ body, messageGroup }) => `${messageGroup} ${body}`),
        [`alice ${step}`],
      );
      await consumer.ack(views[0]!);
    }
  };
}

async function priorities({ owner, grpc, before, after }: Scene) {
  const producer = await startProducer(owner, grpc, 'alarms');
  await producer.send({ topic: 'alarms', body: Buffer.from('none') });
  for (const priority of [1, 9, 5]) {
    await producer.send({ topic: 'alarms', priority, body: Buffer.from(`${priority}`) });
  }
  deepEqual(await consumed(before, 'alarms', 'watch', 1), ['9']);
  return async () => {
    await after.run('send', 'alarms', '3', '--priority', '3');
    deepEqual(await consumed(after, 'alarms', 'watch'), ['5', '3', '1', 'none']);
  };
}

async function liteTopics({ owner, grpc }: Scene) {
  const send = async (...messages: readonly (readonly [string, string])[]): Promise<void> => {
    const producer = await startProducer(owner, grpc, 'chats');
    for (const [liteTopic, text] of messages) {
      await producer.send({ topic: 'chats', liteTopic, body: Buffer.from(text) });
    }
  };
  await send(['alice', 'hello'], ['bob', 'psst'], ['alice', 'again']);
  return async () => {
    await send(['alice', 'bye']);
    const seen: string[] = [];
    const consumer = await startLiteConsumer(owner, grpc, 'chats', 'servers', (view) => {
      seen.push(`${view.liteTopic} ${view.body}`);
    });
    await consumer.subscribeLite('alice');
    await waitFor('the last message', async () => seen.includes('alice bye') || null);
    deepEqual(seen, ['alice hello', 'alice again', 'alice bye']);
  };
}

async function transaction({ grpc, after }: Scene) {
  const producer = new Producer({
    endpoints: grpc,
    topic: 'payments',
    namespace: '',
    logger: quietLogger as never,
    checker: {
      check: async () => definitions.TransactionResolution.TRANSACTION_RESOLUTION_UNSPECIFIED,
    },
  });
  try {
    await producer.startup();
    for (const key of ['paid', 'cancelled']) {
      const message = { topic: 'payments', keys: [key], body: Buffer.from(key) };
      await producer.send(message, producer.beginTransaction());
    }
  } finally {
    await shutDown(producer);
  }
  return async () => {
    deepEqual(await consumed(after, 'payments', 'accounting'), []);
    await after.run('transaction', 'rollback', 'cancelled');
    await after.run('transaction', 'commit', 'paid');
    deepEqual(await consumed(after, 'payments', 'accounting'), ['paid']);
  };
}

async function delayed({ owner, grpc, after }: Scene) {
  const producer = await startProducer(owner, grpc, 'reminders');
  const send = (text: string, atMs: number) =>
    producer.send({
      topic: 'reminders',
      deliveryTimestamp: new Date(atMs),
      body: Buffer.from(text),
    });
  const { recallHandle } = await send('later', Date.now() + HOUR_MS);
  const dueAtMs = Date.now() + SOON_MS;
  await send('soon', dueAtMs);
  const waitingCount = async (): Promise<number> => {
    type Line = { readonly topic: { readonly delayedCount: string | number } };
    const [line] = await after.lines<Line>('topic', 'describe', 'reminders');
    return Number(line!.topic.delayedCount);
  };
  return async () => {
    deepEqual(await consumed(after, 'reminders', 'reminder', 1), ['soon']);
    ok(Date.now() >= dueAtMs, 'not before its time');
    equal(await waitingCount(), 1);
    await after.run('message', 'recall', 'reminders', recallHandle!);
    equal(await waitingCount(), 0);
  };
}
