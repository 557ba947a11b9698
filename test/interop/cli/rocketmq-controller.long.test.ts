/** Import, proof and export against a real RocketMQ in controller mode that enforces TLS. The cases share it, in order. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { SourceError } from '../../../src/client/rocketmq/classic-connection.ts';
import { messagesThere } from '../../../src/client/rocketmq/queue-messages.ts';
import { createGroup, createTopic, sendBatch } from '../../../src/client/rocketmq/writes.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { BROKER, ControlledRocketMq, SERVER_NAME } from '../helpers/controlled-rocketmq.ts';
import { aWorkingDirectory, CommandProcess, jsonLines } from '../helpers/dev-process.ts';
import { rocketMqServer } from '../helpers/foreign-programs.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const STEP_MS = 45_000;
const RETRIES = '%RETRY%pay_order_events';
const ORDERS = { broker: BROKER, topic: 'orders', queueId: 0 };

interface Report {
  readonly queues: readonly {
    readonly topic: string;
    readonly hereTopic: string;
    readonly here: { readonly count: string };
  }[];
}

class Scene {
  readonly old: ControlledRocketMq;
  readonly trust: readonly string[];
  readonly identity: readonly string[];
  readonly start: (...words: readonly string[]) => CommandProcess;
  #sentCount = 0;

  constructor(owner: Owner, old: ControlledRocketMq, { nameServer }: TestCluster) {
    const [directory, { path }] = [aWorkingDirectory(owner), old.client];
    this.old = old;
    this.trust = ['--rocketmq-ca', `${old.authority.path}.crt`, '--rocketmq-name', SERVER_NAME];
    this.identity = ['--rocketmq-cert', `${path}.crt`, '--rocketmq-key', `${path}.key`];
    this.start = (...words) =>
      new CommandProcess(owner, directory, [...words, '--namesrv', nameServer]);
  }

  /** The words that point a command at RocketMQ. */
  get there(): readonly string[] {
    return [this.old.nameServer, ...this.trust, ...this.identity];
  }

  async run(exit: number, ...words: readonly string[]) {
    const { code, stdout, stderr } = await this.start(...words).end(STEP_MS);
    equal(code, exit, `${words.join(' ')}: ${stdout}${stderr}`);
    return { stdout, why: stderr.replaceAll(/\s+/g, ' ') };
  }

  createTopic(topic: string): Promise<void> {
    return createTopic(this.old.master, { topic, queueCount: 1, messageType: null });
  }

  async send(topic: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const id = `ID${++this.#sentCount}`;
      const message = { flag: 0, body: Buffer.from(id), properties: new Map([['UNIQ_KEY', id]]) };
      const shared = { sysFlag: 0, bornTimestampMs: Date.now(), reconsumeTimes: 0 };
      await sendBatch(this.old.master, { ...ORDERS, topic }, { ...shared, messages: [message] });
    }
  }

  /** Requires that the proof succeeds once nothing is to come. @returns where the topic's messages are here, and how many */
  async verified(topic: string, ...more: readonly string[]) {
    const prove = async () => {
      const words = ['import', ...this.there, '--verify', '-o', 'json', ...more];
      const end = await this.start(...words).end(STEP_MS);
      return end.stdout.includes('"verdict":"incomplete"') ? null : end;
    };
    const { code, stdout, stderr } = await waitFor('a complete import', prove, STEP_MS);
    equal(code, 0, stdout + stderr);
    const queue = jsonLines<Report>(stdout)[0]?.queues.find((each) => each.topic === topic);
    return [queue?.hereTopic, Number(queue?.here.count)];
  }
}

async function refusesStrangers(scene: Scene): Promise<void> {
  const { old, trust, identity } = scene;
  for (const [flags, why] of [
    [[], /--rocketmq-ca/],
    [trust, /TLS|ended the connection|ECONNRESET|EPIPE/],
    [identity, /unable to verify|self-signed/],
    [[...trust.slice(0, 2), ...identity], /does not match certificate's altnames/],
  ] as const)
    match((await scene.run(11, 'import', old.nameServer, '--dry-run', ...flags)).why, why);
  match((await scene.run(0, 'import', ...scene.there, '--dry-run')).stdout, /^ready to import/m);
}

/** The group `pay` takes three messages, and lets their invisible time pass. */
async function failPayments(scene: Scene): Promise<void> {
  for (const topic of ['order_events', 'events']) await scene.createTopic(topic);
  for (const group of ['pay', 'pay_order'])
    await createGroup(scene.old.master, {
      group,
      retriesMax: 9,
      isOrdered: false,
      isPaused: false,
    });
  await scene.send('order_events', 3);
  const queue = { ...ORDERS, topic: 'order_events' };
  await waitFor('the messages', async () => (await scene.old.source.end(queue)) === 3 || null);
  const times = { invisibleTime: 1_000, pollTime: 0, bornTime: Date.now() };
  const what = { consumerGroup: 'pay', topic: queue.topic, queueId: -1, maxMsgNums: 3 };
  await scene.old.ask(REQUEST_CODE.popMessage, { ...what, ...times, initMode: 0 });
}

async function findsOwnerOfRetries(scene: Scene): Promise<void> {
  const isDue = async () => (await scene.old.source.end({ ...ORDERS, topic: RETRIES })) === 3;
  await waitFor('the retries', async () => (await isDue()) || null, STEP_MS);
  await scene.run(0, 'import', ...scene.there, '--once');
  deepEqual(await scene.verified(RETRIES), ['%RETRY%pay', 3]);
}

async function stopsAtBatchQueue(scene: Scene): Promise<void> {
  const sizes = { readQueueNums: 1, writeQueueNums: 1, perm: 6 };
  const fixed = { defaultTopic: 'TBW102', topicFilterType: 'SINGLE_TAG', order: 'false' };
  const own = { topic: 'packed', attributes: '+queue.type=BatchCQ' };
  await scene.old.ask(REQUEST_CODE.putTopic, { ...sizes, ...fixed, ...own });
  try {
    for (const mode of ['--once', '--verify'])
      match((await scene.run(4, 'import', ...scene.there, mode)).why, /queue\.type=BatchCQ/);
  } finally {
    await scene.old.ask(REQUEST_CODE.deleteTopicInBroker, { topic: own.topic });
  }
}

/** No later case uses this topic: a slave that has missed the deletion mixes the two queues. */
async function followsNewTopic(scene: Scene, running: CommandProcess): Promise<void> {
  await scene.createTopic('drafts');
  await scene.send('drafts', 10);
  deepEqual(await scene.verified('drafts'), ['drafts', 10]);
  running.kill('SIGSTOP');
  await scene.old.ask(REQUEST_CODE.deleteTopicInBroker, { topic: 'drafts' });
  await scene.createTopic('drafts');
  await scene.send('drafts', 30);
  running.kill('SIGCONT');
  await running.written('stderr', /already imported; continuing at 0/, STEP_MS);
  deepEqual(await scene.verified('drafts'), ['drafts', 30]);
}

async function waitsForSlave(scene: Scene): Promise<void> {
  const { old } = scene;
  const before = await old.source.end(ORDERS);
  await scene.run(0, 'send', 'orders', 'paid', '--count', '5');
  old.signal(old.slaveAddress, 'SIGSTOP');
  const running = scene.start('export', ...scene.there);
  // The export prints its counts only when its advice changes, so its saved progress is asked.
  const refusalOfEnd = async () => (await scene.run(4, 'export', '--end')).why;
  try {
    await running.written('stderr', /has stored .* not confirmed/, STEP_MS);
    match(await refusalOfEnd(), /may not be at RocketMQ/);
  } finally {
    old.signal(old.slaveAddress, 'SIGCONT');
  }
  const owesOnlyRetries = async () => /only for pay\b/.test(await refusalOfEnd()) || null;
  await waitFor('the confirmed messages', owesOnlyRetries, STEP_MS);
  running.kill('SIGINT');
  doesNotMatch((await running.end()).stderr, /lost/);
  const bodies: string[] = [];
  for await (const { body } of messagesThere(old.source, ORDERS, before)) bodies.push(`${body}`);
  equal(bodies.length, 5, bodies.join());
}

async function followsNewMaster(scene: Scene, running: CommandProcess): Promise<void> {
  const { old } = scene;
  const heir = old.slaveAddress;
  await scene.send('orders', 3);
  deepEqual(await scene.verified('orders'), ['orders', 3]);
  const saidBefore = running.stderr.length;
  await scene.send('orders', 4);
  old.signal(old.master.address, 'SIGKILL');
  const isElected = async () => {
    const found = await old.source.findBrokers().catch((error: unknown) => {
      if (!(error instanceof SourceError)) throw error;
    });
    return (found !== undefined && old.master.address === heir) || null;
  };
  await waitFor('the new master', isElected, STEP_MS);
  await scene.send('orders', 6);
  await running.written('stdout', /has\s+only\s+just\s+restarted/, STEP_MS);
  deepEqual(await scene.verified('orders', '--topic', 'orders'), ['orders', 13]);
  doesNotMatch(running.stderr.slice(saidBefore), /lost/);
  await scene.run(0, 'send', 'orders', 'after');
  const { stdout } = await scene.run(0, 'export', ...scene.there, '--once');
  match(stdout, /^1 message exported, 0 to go\n/);
}

const server = await rocketMqServer('5.5.0');
const NAME = 'RocketMQ 5.5.0 in controller mode, with TLS';
if (typeof server === 'string') test(NAME, { skip: server });
else {
  test(NAME, (t) =>
    owning(async (owner) => {
      const old = await ControlledRocketMq.start(owner, server);
      const cluster = await TestCluster.start({ nodeCount: 1 });
      owner.after(() => cluster.close());
      const scene = new Scene(owner, old, cluster);
      await scene.createTopic('orders');
      await failPayments(scene);
      await t.test('both certificates are checked', () => refusesStrangers(scene));
      await t.test('a batch queue stops import and proof', () => stopsAtBatchQueue(scene));
      await t.test('retries go to the group that failed them', () => findsOwnerOfRetries(scene));
      const running = scene.start('import', ...scene.there);
      await running.written('stdout', /0 to come/, STEP_MS);
      await t.test('a topic that is made again arrives whole', () =>
        followsNewTopic(scene, running),
      );
      await t.test('the export waits for a slave that stands still', () => waitsForSlave(scene));
      await t.test('both go on with a new master', () => followsNewMaster(scene, running));
    }, LONG_BODY_TIMEOUT_MS),
  );
}
