/** What every official client must do, in whatever language it is: the assertions of the files beside this one. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { DeliveredMessage } from '../../../src/protocol/broker-api.ts';
import { anomaliesOf, brokerGroupOf, clientOf, readWholeTopic } from './audit.ts';
import { aWorkingDirectory, CommandProcess } from './dev-process.ts';
import { ForeignClient, type ReceivedLine } from './foreign-client.ts';
import type { ForeignProgram, Prepared } from './foreign-programs.ts';
import { type Owner, owning } from './owner.ts';
import { TestCluster, waitFor } from './test-cluster.ts';

const START_TIMEOUT_MS = 60_000;
const SENDS_TIMEOUT_MS = 60_000;
/** A minute after it was handed out a message comes again; some more for a busy machine. */
const CONSUMED_TIMEOUT_MS = 80_000;
const EXAMPLES = fileURLToPath(new URL('../../../../docs/examples/java/', import.meta.url));

/** Skips by the reason where the program could not be made. */
export function testWith(
  program: Prepared,
  name: string,
  body: (program: ForeignProgram, t: TestContext) => Promise<void>,
): void {
  if (typeof program === 'string') test(name, { skip: program });
  else test(name, (t) => body(program, t));
}

/**
 * Clients start one after another: one takes a core for seconds, and gives its first call up after three. They end
 * side by side, because a Java client waits 20 s for its last long polls.
 */
export class Starts {
  #last: Promise<unknown> = Promise.resolve();

  inTurn<T>(start: () => Promise<T>): Promise<T> {
    const mine = this.#last.then(start);
    // Its own test fails by it, not the next one.
    this.#last = mine.catch(() => undefined);
    return mine;
  }
}

/** Tag, key and body arrive; a failed consumption is repeated; everything is acknowledged; the end is orderly. */
export async function makesTheTour(
  cluster: TestCluster,
  program: ForeignProgram,
  security: 'tls' | 'plaintext',
  starts: Starts,
): Promise<void> {
  await owning(async (owner) => {
    const topic = `tour-${program.name.replace(/\W+/g, '-')}-${security}`;
    const endpoints = (cluster.nodes[1] ?? cluster.nodes[0]!).grpc;
    const options = { mode: 'tour', endpoints, security, topic } as const;
    const client = await starts.inTurn(async () => {
      const client = new ForeignClient(owner, program, options);
      await client.until('the first send', () => client.sent.size > 0, START_TIMEOUT_MS);
      return client;
    });
    await client.ended();
    const [greeting, again] = [...client.sent.keys()];
    deepEqual([...client.sent.values()], ['你好, mq-raft', 'again']);
    deepEqual(client.failures, []);
    const first = `${greeting} 1 greeting order-1 你好, mq-raft`;
    const second = (attempt: number) => `${again} ${attempt} greeting order-2 again`;
    const once = [first, second(1)];
    const wantOf = { simple: once, pull: once, push: [first, second(1), second(2)] };
    for (const way of program.ways) {
      const lines = client.received.filter((line) => line.way === way);
      deepEqual(new Set(lines.map(textOf)), new Set(wantOf[way]));
      equal(lines.length, wantOf[way].length);
      await nothingIsLeft(cluster, `${topic}-${way}`);
    }
  });
}

function textOf({ messageId, attempt, tag, keys, body }: ReceivedLine): string {
  return `${messageId} ${attempt} ${tag} ${keys} ${body}`;
}

/** A classic client ends without waiting for its last offsets to be saved. */
async function nothingIsLeft(cluster: TestCluster, group: string): Promise<void> {
  const client = clientOf(cluster);
  try {
    await waitFor(`${group} to have nothing left`, async () => {
      const { queues } = await client.groupDescribe(group);
      ok(queues.length > 0);
      return queues.every(({ lag, inFlightCount }) => lag + inFlightCount === 0) || null;
    });
  } finally {
    client.close();
  }
}

/** A program of docs/examples/java, as a user copies it, with the address of this cluster in it. */
export async function runsExample(
  cluster: TestCluster,
  { command: [file, ...args] }: ForeignProgram,
  name: string,
  lines: readonly RegExp[],
): Promise<void> {
  await owning(async (owner) => {
    const directory = aWorkingDirectory(owner);
    const text = readFileSync(join(EXAMPLES, name), 'utf8');
    const source = join(directory, name);
    writeFileSync(source, text.replace('127.0.0.1:8081', cluster.nodes[0]!.grpc));
    const example = new CommandProcess(owner, directory, [source], [file, ...args]);
    for (const line of lines) await example.written('stdout', line, START_TIMEOUT_MS);
  });
}

/** SIGKILL of the leader under load: no send fails, nothing is lost, only a classic retry is stored twice, and all is consumed soon. */
export async function outlivesTheLeader(program: ForeignProgram, t: TestContext): Promise<void> {
  await owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const leader = await cluster.leader();
    const { grpc } = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
    const endpoints = program.isClassic === true ? cluster.nameServer : grpc;
    await survivesTheKill(owner, { program, t, cluster, leader, endpoints });
  });
}

export interface Kill {
  readonly program: ForeignProgram;
  readonly t: TestContext;
  readonly cluster: TestCluster;
  readonly leader: string;
  /** Where the client begins. */
  readonly endpoints: string;
  /** The topic is also in another broker group, where the client's retry is a new message (docs/operations/groups.md). */
  readonly isSpread?: boolean;
}

export async function survivesTheKill(
  owner: Owner,
  { program, t, cluster, leader, endpoints, isSpread = false }: Kill,
): Promise<void> {
  const options = {
    mode: 'load',
    endpoints,
    security: 'plaintext',
    topic: 'load',
  } as const;
  const client = new ForeignClient(owner, program, options);
  await sentMore(client, 50);
  const killedFromMs = Date.now();
  await cluster.kill(leader);
  const killed = { fromMs: killedFromMs, untilMs: Date.now() };
  await sentMore(client, 100);
  await cluster.startNode(leader);
  await sentMore(client, 50);
  await client.stopSending();
  if (program.ways.includes('push')) await consumesEverything(client);
  await client.ended();
  const { sent, received, failures } = client;
  const again = received.filter(({ attempt }) => attempt > 1).length;
  t.diagnostic(
    `${sent.size} sent, ${failures.length} failed, ${received.length} received, ${again} of them again`,
  );
  const timeouts = failures.filter((line) => /timeout/i.test(line));
  deepEqual(failures, timeouts.slice(0, program.timeoutsMax ?? 0));
  for (const { messageId, body } of received) {
    if (!hasFailed(client, body)) equal(sent.get(messageId), body);
  }
  await cluster.converged();
  const stored = await readWholeTopic(cluster, 'load');
  const retries = stored.filter(
    (copy) =>
      (isSpread && isRetryInOtherGroup(copy, stored)) ||
      (program.isClassic === true && isRetryInDoubt(copy, stored, killed)),
  );
  t.diagnostic(`${retries.length} retries were stored again`);
  deepEqual(anomaliesOf(stored, retries), []);
  isStoredOnce(
    stored.filter((copy) => !retries.includes(copy)),
    client,
  );
  const texts = received.map(textOf);
  for (const line of received) {
    const retryCount = retries.filter(({ messageId }) => messageId === line.messageId).length;
    ok(texts.filter((text) => text === textOf(line)).length <= 1 + retryCount, textOf(line));
  }
}

/**
 * Whether it is the only copy in its broker group, and another group has an earlier attempt. The client gives each attempt
 * its own born time, which a broker keeps when it repeats a send.
 */
function isRetryInOtherGroup(copy: DeliveredMessage, stored: readonly DeliveredMessage[]): boolean {
  const others = stored.filter((each) => each !== copy && each.messageId === copy.messageId);
  return (
    others.every((each) => brokerGroupOf(each) !== brokerGroupOf(copy)) &&
    others.some((each) => each.bornTimestampMs < copy.bornTimestampMs)
  );
}

/** Whether the node that took an earlier try died, and so cannot prove that it gave no OK. The client runs on this clock. */
function isRetryInDoubt(
  copy: DeliveredMessage,
  stored: readonly DeliveredMessage[],
  killed: { readonly fromMs: number; readonly untilMs: number },
): boolean {
  const others = stored.filter((each) => each !== copy && each.messageId === copy.messageId);
  return (
    others.length === 1 &&
    others[0]!.bornTimestampMs < copy.bornTimestampMs &&
    others[0]!.bornTimestampMs <= killed.untilMs &&
    copy.bornTimestampMs >= killed.fromMs
  );
}

/** The outcome of such a send is unknown: it may be stored. */
function hasFailed({ failures }: ForeignClient, body: string): boolean {
  return failures.some((line) => line.startsWith(`${body}: `));
}

/** Also what the dead node was handing out, and whatever the client makes of that. */
export async function consumesEverything(client: ForeignClient): Promise<void> {
  const { sent, received } = client;
  const isConsumed = () => {
    const ids = new Set(received.map(({ messageId }) => messageId));
    return [...sent.keys()].every((id) => ids.has(id));
  };
  await client.until('the last messages', isConsumed, CONSUMED_TIMEOUT_MS);
}

export async function sentMore(client: ForeignClient, count: number): Promise<void> {
  const goal = client.sent.size + count;
  await client.until(`${count} more sends`, () => client.sent.size >= goal, SENDS_TIMEOUT_MS);
}

/** Each body was sent once, so that a message which is there under two ids is found too. */
function isStoredOnce(stored: readonly DeliveredMessage[], client: ForeignClient): void {
  const textOfId = ({ messageId, body }: DeliveredMessage) => `${messageId} ${Buffer.from(body)}`;
  const want = [...client.sent].map(([messageId, body]) => `${messageId} ${body}`);
  const known = stored.filter(({ body }) => !hasFailed(client, Buffer.from(body).toString()));
  deepEqual(known.map(textOfId).sort(), want.sort());
}

/** What it sends the other port gives, and the reverse; both ways to consume have all of it; what fails comes again. */
export async function meetsTheOtherPort(
  cluster: TestCluster,
  program: ForeignProgram,
  security: 'tls' | 'plaintext',
  starts: Starts,
): Promise<void> {
  await owning(async (owner) => {
    const topic = `meet-${program.name.replace(/\W+/g, '-')}`;
    const options = { mode: 'tour', endpoints: cluster.nameServer, security, topic } as const;
    const client = await starts.inTurn(async () => {
      const client = new ForeignClient(owner, program, options);
      await client.until('both sends', () => client.sent.size === 2, START_TIMEOUT_MS);
      return client;
    });
    const other = clientOf(cluster);
    owner.after(async () => other.close());
    const messageId = randomUUID();
    await other.send([
      {
        topic,
        messageId,
        tag: 'greeting',
        keys: ['order-3'],
        userProperties: {},
        body: Buffer.from('from the other port'),
        bodyEncoding: 'identity',
        bornTimestampMs: Date.now(),
        bornHost: '127.0.0.1:1',
        traceContext: null,
      },
    ]);
    const isThere = () => client.received.length > 3 * program.ways.length;
    await client.until('all messages in all ways', isThere, START_TIMEOUT_MS);
    await client.ended();
    const own = [...client.sent].map(
      ([id, body], at) => `${id} 1 greeting order-${at + 1} ${body}`,
    );
    const want = [...own, `${messageId} 1 greeting order-3 from the other port`];
    for (const way of program.ways) {
      const lines = client.received.filter((line) => line.way === way);
      const again = way === 'push' ? [own[1]!.replace(' 1 ', ' 2 ')] : [];
      deepEqual(lines.map(textOf).sort(), [...want, ...again].sort());
      await nothingIsLeft(cluster, `${topic}-${way}`);
    }
    const stored = await readWholeTopic(cluster, topic);
    deepEqual(
      stored.map(({ body }) => Buffer.from(body).toString()).sort(),
      [...client.sent.values(), 'from the other port'].sort(),
    );
  });
}
