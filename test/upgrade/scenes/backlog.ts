/** Unfinished work: deliveries in flight, retries, dead letters and holds, as far as the release had them, and a backup. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  decodeMessageRecord,
  PHYSICAL_OFFSET_AT,
} from '../../../src/protocol/message/message-record.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { ClassicClient } from '../../broker/classic-client.ts';
import type { Release } from '../../compat/releases.ts';
import type { Answer, RawClient } from '../../grpc/raw-client.ts';
import type { Owner } from '../../interop/helpers/owner.ts';
import {
  ackRaw,
  CODE_OK,
  pollOnce,
  pollRequest,
  rawClient,
  rawMessage,
  sendRaw,
  trySend,
} from '../../interop/helpers/raw-calls.ts';
import { waitFor } from '../../interop/helpers/test-cluster.ts';
import { GRPC_OF_A, RAFT_OF_A, REMOTING_PORT_OF_A } from '../frozen-cluster.ts';
import { Puller } from '../frozen-consumers.ts';
import type { Scene, Stage } from './scene.ts';

const GROUP = 'billing';
const WORK = ['done', 'dead', 'retried', 'in flight', 'in work', 'waiting'];
/** Over when the cluster is thawed, a minute after its stop. */
const SOON_SECONDS = 55;
const LATER_SECONDS = 3_600;
/** 30 s. */
const RETRY_DELAY_LEVEL = 4;
const POLL_MS = 20_000;
const ROW_COUNT = 4;
const [DELAY, TRANSACTION, COMMIT] = [3, 4, 1];
const HANDLES_FILE = 'handles.json';

/** What clients keep while the cluster is stopped. */
interface Handles {
  readonly inWork: string;
  readonly transactionId?: string;
  readonly recallHandle?: string;
}

/** The first release has no holds, pulls or classic port. */
const isFirst = ({ level }: Release): boolean => level === 1;

export const CLASSIC_PORT = `--remoting 127.0.0.1:${REMOTING_PORT_OF_A}`;

export const BACKLOG: Scene = {
  title: 'deliveries in flight, retries, dead letters and holds',
  fixtureName: 'backlog',
  since: 1,
  flagsOf: (release) => (program) =>
    program === 'broker-a' && !isFirst(release) ? CLASSIC_PORT : '',
  async make(stage) {
    const { cluster, release } = stage;
    await cluster.start('broker-a');
    if (!isFirst(release))
      await cluster.until('cluster features', new RegExp(`"level":${release.level}`));
    const create = (topic: string) => cluster.run(`topic create ${topic} --queues 1`);
    await create('pulled');
    await cluster.run(`send pulled row --count ${ROW_COUNT}`);
    await cluster.run('backup backup');
    await leaveBacklog(stage, create);
    return {};
  },
  async check(t, stage) {
    await t.test('its backlog is finished', () => finishBacklog(stage));
    await t.test('its restored backup lets no pull consumer skip', () => backupRewinds(stage));
  },
};

/** @param create makes a topic with one queue in broker-a */
export async function leaveBacklog(
  stage: Stage,
  create: (topic: string) => Promise<unknown>,
): Promise<void> {
  const { owner, cluster, release } = stage;
  const client = rawClient(owner, GRPC_OF_A, 'before');
  const topics = isFirst(release) ? ['work'] : ['work', 'held', 'classic'];
  for (const topic of topics) await create(topic);
  const inWork = await leaveDeliveries(client);
  if (!isFirst(release)) await leaveClassicRetry(owner, client);
  const holds = isFirst(release) ? {} : await leaveHolds(stage, client);
  const handles: Handles = { inWork, ...holds };
  writeFileSync(join(cluster.home, HANDLES_FILE), JSON.stringify(handles));
}

/** Each message of `work` ends as its body says. @returns the handle of `in work` */
async function leaveDeliveries(client: RawClient): Promise<string> {
  for (const body of WORK) await sendRaw(client, 'work', body, body);
  const next = async (invisibleSeconds: number) => {
    const options = { waitMs: POLL_MS, batchSize: 1, invisibleSeconds };
    const { messages } = await pollOnce(client, pollRequest('work', GROUP, options));
    const { messageId, receiptHandle } = messages[0]!.systemProperties!;
    const names = { topic: { name: 'work' }, group: { name: GROUP } };
    return { ...names, messageId, receiptHandle: `${receiptHandle}` };
  };
  const delay = async (seconds: number) => {
    const change = { ...(await next(LATER_SECONDS)), invisibleDuration: { seconds } };
    equal(change.messageId, 'retried');
    succeeded(await client.call('changeInvisibleDuration', change));
  };
  succeeded(await ackRaw(client, 'work', GROUP, (await next(LATER_SECONDS)).receiptHandle));
  succeeded(await client.call('forwardMessageToDeadLetterQueue', await next(LATER_SECONDS)));
  await delay(0);
  await delay(SOON_SECONDS);
  await next(SOON_SECONDS);
  return (await next(LATER_SECONDS)).receiptHandle;
}

async function leaveClassicRetry(owner: Owner, client: RawClient): Promise<void> {
  await sendRaw(client, 'classic', 'sent back', 'sent back');
  const classic = await classicClient(owner);
  // With several broker groups it is beyond 2^53.
  const offset = `${(await pullFirst(classic, 'classic')).readBigInt64BE(PHYSICAL_OFFSET_AT)}`;
  const back = { group: 'legacy', offset, originTopic: 'classic', delayLevel: RETRY_DELAY_LEVEL };
  equal((await classic.ask(REQUEST_CODE.consumerSendMessageBack, back)).code, 0);
}

async function leaveHolds({ cluster }: Stage, client: RawClient) {
  const hold = async (messageId: string, system: object) => {
    const message = rawMessage('held', { messageId, ...system }, { body: Buffer.from(messageId) });
    const answer = await trySend(client, message);
    succeeded(answer);
    return answer.entries[0]!;
  };
  const delayed = (seconds: number) => ({
    messageType: DELAY,
    deliveryTimestamp: { seconds: Math.floor(cluster.nowMs / 1_000) + seconds },
  });
  await hold('due', delayed(SOON_SECONDS));
  const { recallHandle } = await hold('later', delayed(LATER_SECONDS));
  const { transactionId } = await hold('undecided', { messageType: TRANSACTION });
  return { recallHandle, transactionId };
}

export async function finishBacklog({ owner, cluster, release }: Stage): Promise<void> {
  const client = rawClient(owner, GRPC_OF_A, 'after');
  const handles: Handles = JSON.parse(readFileSync(join(cluster.home, HANDLES_FILE), 'utf8'));
  const gets = async (topic: string, group: string, wanted: readonly string[]) =>
    deepEqual(await received(client, topic, group, wanted.length), wanted);
  succeeded(await ackRaw(client, 'work', GROUP, handles.inWork));
  await gets('work', GROUP, ['in flight 2', 'retried 3', 'waiting 1']);
  await gets(`%DLQ%${GROUP}`, 'auditor', ['dead 1']);
  if (isFirst(release)) return;

  const retry = await pullFirst(await classicClient(owner), '%RETRY%legacy');
  const { body, reconsumeTimes } = decodeMessageRecord(
    retry.fill(0, PHYSICAL_OFFSET_AT, PHYSICAL_OFFSET_AT + 8),
  );
  equal(`${Buffer.from(body)} ${reconsumeTimes}`, 'sent back 1');
  await gets('held', GROUP, ['due 1']);
  const { recallHandle, transactionId } = handles;
  const topic = { name: 'held' };
  succeeded(await client.call('recallMessage', { topic, recallHandle }));
  const decision = { topic, messageId: 'undecided', transactionId, resolution: COMMIT };
  succeeded(await client.call('endTransaction', decision));
  await gets('held', GROUP, ['undecided 1']);
}

/** A consumer has read two rows that the backup lacks, and new messages have their offsets now. */
async function backupRewinds({ owner, cluster }: Stage): Promise<void> {
  await cluster.stop();
  cluster.ids = { cluster: 'undo', nodeNumber: 2 };
  await cluster.run(`restore backup --cluster-id undo --to . --node a2=${RAFT_OF_A}`);
  await cluster.start('broker-a');
  await cluster.run(`send pulled new --count ${ROW_COUNT}`);
  const nextOffset = await new Puller(owner, 'returning', 'member').pull(ROW_COUNT + 2);
  ok(nextOffset !== null && nextOffset <= ROW_COUNT, `it goes on at ${nextOffset}`);
  const bodies = await cluster.bodiesOf('message peek pulled --from earliest');
  equal(bodies.length, 2 * ROW_COUNT);
}

/** Waits for `countMin` messages, and then takes whatever else is there. @returns their bodies and attempts, sorted */
async function received(client: RawClient, topic: string, group: string, countMin: number) {
  const all: string[] = [];
  for (;;) {
    const waitMs = all.length < countMin ? POLL_MS : 0;
    const { messages } = await pollOnce(client, pollRequest(topic, group, { waitMs }));
    if (messages.length === 0) return all.sort();
    for (const { body, systemProperties } of messages)
      all.push(`${Buffer.from(body)} ${systemProperties?.deliveryAttempt}`);
  }
}

async function classicClient(owner: Owner): Promise<ClassicClient> {
  const client = await ClassicClient.connect(REMOTING_PORT_OF_A);
  owner.after(async () => client.close());
  return client;
}

/** @returns the record */
function pullFirst(client: ClassicClient, topic: string): Promise<Buffer> {
  const place = { consumerGroup: 'legacy', topic, queueId: 0, queueOffset: 0 };
  const limits = { maxMsgNums: 1, sysFlag: 4, commitOffset: 0, suspendTimeoutMillis: 0 };
  const pull = { ...place, ...limits, subscription: '*', subVersion: 0 };
  return waitFor(`a message in ${topic}`, async () => {
    const { code, body } = await client.ask(REQUEST_CODE.pullMessage, pull);
    return code === 0 ? Buffer.from(body) : null;
  });
}

function succeeded({ status }: Answer): void {
  equal(status?.code, CODE_OK, status?.message);
}
