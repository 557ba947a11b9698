/**
 * A second broker group joins, ordered topics move there and back while its leader is killed, and it retires when all is
 * healed. The official Java clients of both protocols work throughout, under access control. The faults of the
 * schedule hit the first group, which has the catalogue.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { APP } from '../../interop/helpers/access-scene.ts';
import type { ForeignClient } from '../../interop/helpers/foreign-client.ts';
import {
  hasReceivedAll,
  KEYED_NAMES,
  KEYED_TOPICS,
  type KeyedClient,
  keyedPrograms,
  startKeyedClients,
} from '../../interop/helpers/keyed-clients.ts';
import { Prng } from '../../prng.ts';
import { GROUP_ID, LATER_GROUP_ID } from '../harness/broker-node.ts';
import { type Cluster, until } from '../harness/cluster.ts';
import type { Action, Outcome } from '../history/operation.ts';
import type { Recorder } from '../history/recorder.ts';
import { DRAIN_TIMEOUT_MS, HEAL_TIMEOUT_MS } from '../limits.ts';
import { pauseFor, type Workload, type WorkloadContext } from './workload.ts';

const TOPICS = Object.values(KEYED_TOPICS);
const QUEUE_CHOICES = ['0-7', '0-3', '2-5', '1,3,5,7'];
const MOVE_PAUSE_MS_MAX = 2_000;
/** A command takes about this long to begin its move. */
const KILL_DELAY_MS_MAX = 1_500;
const KILL_ONE_IN = 3;

const releases: (() => Promise<void>)[] = [];
let clients: readonly KeyedClient[] = [];

export const movesWorkload: Workload = {
  name: 'moves',
  topics: [],
  prepare: async ({ cluster, grpcEndpoints }) => {
    const programs = await keyedPrograms();
    if (typeof programs === 'string') throw new Error(`The workload moves ${programs}`);
    const secretPath = join(cluster.slot.folder, 'app.secret');
    writeFileSync(secretPath, APP.secret);
    await succeed(cluster, 'user', 'add', APP.user, '--secret-file', secretPath);
    for (const resource of ['--topic', '--group']) {
      const rule = ['--user', APP.user, resource, KEYED_NAMES, '--action', 'pub,sub'];
      await succeed(cluster, 'acl', 'allow', ...rule);
    }
    for (const topic of TOPICS) {
      await succeed(cluster, 'topic', 'create', topic, '--fixed', '--queues', '8');
    }
    const owner = { after: (release: () => Promise<void>) => void releases.push(release) };
    const addresses = { grpc: grpcEndpoints, classic: cluster.nameServers };
    clients = await startKeyedClients(owner, programs, addresses);
  },
  run: async (context) => {
    const { cluster, recorder } = context;
    try {
      for (const each of clients) record(recorder, each);
      await Promise.all(cluster.laterNodes.map((node) => node.start()));
      await keepMoving(context);
      await told(recorder, 'retire', () => retire(cluster));
      await told(recorder, 'consume', () => Promise.all(clients.map(({ client }) => end(client))));
    } finally {
      for (const release of releases.splice(0)) await release();
    }
  },
};

async function keepMoving({ cluster, recorder, seed, stopping }: WorkloadContext): Promise<void> {
  const random = new Prng(seed, 'moves');
  for (let round = 0; !stopping.aborted; round++) {
    const to = round % 2 === 0 ? LATER_GROUP_ID : GROUP_ID;
    const queues = QUEUE_CHOICES[random.below(QUEUE_CHOICES.length)]!;
    const moves = TOPICS.map(async (topic) => {
      const beginMs = recorder.nowMs();
      const words = ['topic', 'move', topic, '--to', to, '--queues', queues, '--yes'];
      const { code, output } = await cluster.operator.inCluster(...words);
      // Under faults a move may be refused, or outlive its command.
      const skipped = code === 0 ? null : `exit code ${code}: ${output.slice(-300)}`;
      const line = { row: 'moves', kind: 'move', targets: [to], note: `${topic} ${queues}` };
      recorder.fault({ ...line, beginMs, endMs: recorder.nowMs(), skipped });
    });
    if (random.below(KILL_ONE_IN) === 0) {
      await pauseFor(random, KILL_DELAY_MS_MAX, stopping);
      await restartLaterLeader(cluster);
    }
    await Promise.all(moves);
    await pauseFor(random, MOVE_PAUSE_MS_MAX, stopping);
  }
}

async function restartLaterLeader({ laterNodes, laterWatch, recorder }: Cluster): Promise<void> {
  const leader = laterNodes.find(({ nodeId }) => nodeId === laterWatch.leader());
  if (leader === undefined) return;
  const line = { row: 'moves', kind: 'kill', targets: [leader.nodeId], note: '', skipped: null };
  const beginMs = recorder.nowMs();
  await leader.kill('killed');
  await leader.start();
  recorder.fault({ ...line, beginMs, endMs: recorder.nowMs() });
}

async function retire(cluster: Cluster): Promise<void> {
  await succeed(cluster, 'cluster', 'retire', LATER_GROUP_ID, '--allow-duplicates', '--yes');
  await cluster.untilEqual(HEAL_TIMEOUT_MS, cluster.laterNodes);
  await Promise.all(cluster.laterNodes.map((node) => node.kill('retired', 'SIGTERM')));
}

/** It must still be able to send, and its consumers must get everything. */
async function end(client: ForeignClient): Promise<void> {
  const sentCount = client.sent.size;
  await client.until('a send', () => client.sent.size > sentCount, HEAL_TIMEOUT_MS);
  await client.stopSending();
  await client.until('every message', () => hasReceivedAll(client), DRAIN_TIMEOUT_MS);
}

/** Repeats the command until it succeeds. */
async function succeed({ operator }: Cluster, ...words: readonly string[]): Promise<void> {
  let last = '';
  const isDone = async () => {
    const { code, output } = await operator.inCluster(...words);
    last = output;
    return code === 0 || null;
  };
  await until(words.join(' '), HEAL_TIMEOUT_MS, isDone).catch((error: Error) => {
    throw new Error(`${error.message}: ${last.slice(-600)}`);
  });
}

/** A step that fails becomes the anomaly `not-recovered`. */
async function told(recorder: Recorder, kind: string, step: () => Promise<unknown>): Promise<void> {
  const line = { row: 'moves', kind, targets: [], skipped: null, beginMs: recorder.nowMs() };
  const note = await step().then(
    () => '',
    (error: Error) => `NOT WHOLE: ${error.message}`,
  );
  recorder.fault({ ...line, endMs: recorder.nowMs(), note });
}

/** The clients tell neither places nor durations. A body is a key and a number. */
function record(recorder: Recorder, { topic, client }: KeyedClient): void {
  const add = (outcome: Outcome, error: string | null, action: Action): void => {
    const [startMs, endMs] = [recorder.nowMs(), recorder.nowMs()];
    recorder.operation({
      workload: 'moves',
      client: topic,
      startMs,
      endMs,
      outcome,
      error,
      action,
    });
  };
  const sendOf = (id: string, body: string): Action => {
    const { key, sequence } = wordsOf(body);
    const messages = [{ id, sequence, messageGroup: key }];
    return { verb: 'send', topic, producer: key, messages, receipts: [] };
  };
  client.listen(([kind, ...fields]) => {
    if (kind === 'sent') add('ok', null, sendOf(fields[0]!, fields[1]!));
    if (kind === 'failed') add('info', fields[1]!.slice(0, 200), sendOf(fields[0]!, fields[0]!));
    if (kind !== 'received') return;
    const [group = '', id = '', attempt, , , body = ''] = fields;
    const unknown = { queueId: -1, queueOffset: -1, bodyCrc: 0, intact: true };
    const deliveries = [{ ...unknown, id, attempt: Number(attempt), keyed: wordsOf(body) }];
    add('ok', null, { verb: 'receive', topic, group, deliveries, final: false });
  });
}

function wordsOf(body: string): { readonly key: string; readonly sequence: number } {
  const [key = '', number] = body.split(' ');
  return { key, sequence: Number(number) };
}
