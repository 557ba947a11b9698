/** For workloads with an operator and the official Java clients of both protocols, under access control. */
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
  PLAIN_TOPICS,
  startKeyedClients,
  startMixedClients,
} from '../../interop/helpers/keyed-clients.ts';
import { type Cluster, until } from '../harness/cluster.ts';
import type { Action, Outcome } from '../history/operation.ts';
import type { Recorder } from '../history/recorder.ts';
import { DRAIN_TIMEOUT_MS, HEAL_TIMEOUT_MS } from '../limits.ts';
import type { WorkloadContext } from './workload.ts';

/**
 * Each client has a fixed topic.
 * @param releases gets what stops them
 * @param hasPlain two more clients have a plain topic each
 */
export async function startKeyed(
  { cluster, grpcEndpoints }: Pick<WorkloadContext, 'cluster' | 'grpcEndpoints'>,
  releases: (() => Promise<void>)[],
  { hasPlain = false } = {},
): Promise<readonly KeyedClient[]> {
  const programs = await keyedPrograms();
  if (typeof programs === 'string') throw new Error(`This workload ${programs}`);
  const secretPath = join(cluster.slot.folder, 'app.secret');
  writeFileSync(secretPath, APP.secret);
  await succeed(cluster, 'user', 'add', APP.user, '--secret-file', secretPath);
  for (const resource of ['--topic', '--group']) {
    const rule = ['--user', APP.user, resource, KEYED_NAMES, '--action', 'pub,sub'];
    await succeed(cluster, 'acl', 'allow', ...rule);
  }
  for (const topic of Object.values(KEYED_TOPICS)) {
    await succeed(cluster, 'topic', 'create', topic, '--fixed', '--queues', '8');
  }
  for (const topic of hasPlain ? Object.values(PLAIN_TOPICS) : []) {
    await succeed(cluster, 'topic', 'create', topic);
  }
  const owner = { after: (release: () => Promise<void>) => void releases.push(release) };
  const addresses = { grpc: grpcEndpoints, classic: cluster.nameServers };
  try {
    return await (hasPlain ? startMixedClients : startKeyedClients)(owner, programs, addresses);
  } catch (error) {
    // The workload will not run, and a client that lives keeps this process from ending.
    for (const release of releases.splice(0)) await release();
    throw error;
  }
}

/** It must still be able to send, and its consumers must get everything. */
export async function end(client: ForeignClient): Promise<void> {
  const sentCount = client.sent.size;
  await client.until('a send', () => client.sent.size > sentCount, HEAL_TIMEOUT_MS);
  await client.stopSending();
  await client.until('every message', () => hasReceivedAll(client), DRAIN_TIMEOUT_MS);
}

/** Repeats the command until it succeeds. */
export async function succeed({ operator }: Cluster, ...words: readonly string[]): Promise<void> {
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
export async function told(
  recorder: Recorder,
  row: string,
  kind: string,
  step: () => Promise<unknown>,
): Promise<void> {
  const line = { row, kind, targets: [], skipped: null, beginMs: recorder.nowMs() };
  const note = await step().then(
    () => '',
    (error: Error) => `NOT WHOLE: ${error.message}`,
  );
  recorder.fault({ ...line, endMs: recorder.nowMs(), note });
}

/** The clients tell neither places on disk nor durations. A body is a key and a number. */
export function record(recorder: Recorder, workload: string, { topic, client }: KeyedClient): void {
  const add = (outcome: Outcome, error: string | null, action: Action): void => {
    const [startMs, endMs] = [recorder.nowMs(), recorder.nowMs()];
    recorder.operation({
      workload,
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
    const [group = '', id = '', attempt, , , body = '', place] = fields;
    const unknown = { queueId: -1, queueOffset: -1, bodyCrc: 0, intact: true };
    const keyed = { ...wordsOf(body), ...(place !== undefined && { place }) };
    const deliveries = [{ ...unknown, id, attempt: Number(attempt), keyed }];
    add('ok', null, { verb: 'receive', topic, group, deliveries, final: false });
  });
}

function wordsOf(body: string): { readonly key: string; readonly sequence: number } {
  const [key = '', number] = body.split(' ');
  return { key, sequence: Number(number) };
}
