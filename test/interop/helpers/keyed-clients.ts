/**
 * The official Java clients of both protocols, each with an ordered topic of its own. They sign as the user of
 * access-scene.ts, send numbered messages under eight keys, and consume them in order.
 */
import { ok } from 'node:assert/strict';
import { APP } from './access-scene.ts';
import { ForeignClient } from './foreign-client.ts';
import { classicJavaProgram, type ForeignProgram, javaProgram } from './foreign-programs.ts';
import { OrderBook } from './order-book.ts';
import type { Owner } from './owner.ts';

export const KEYED_TOPICS = { grpc: 'keyed-grpc', classic: 'keyed-classic' } as const;
export const PLAIN_TOPICS = { grpc: 'keyed-plain-grpc', classic: 'keyed-plain-classic' } as const;
/** Matches the names of these topics and their consumer groups. */
export const KEYED_NAMES = 'keyed-*';
/** One in 100 messages fails for the simple consumer, which stops its key for 10 s. Faster sends would outrun it. */
const SEND_PAUSE_MS = 250;
const KEY_COUNT = 8;
const MESSAGES_PER_STAGE = 100;
/** A killed node's deliveries come back after their invisible time, and a classic client asks for routes every 30 s. */
export const KEYED_CATCH_UP_MS = 120_000;

type Addresses = Readonly<Record<keyof KeyedPrograms, readonly string[]>>;
export type KeyedPrograms = Readonly<Record<keyof typeof KEYED_TOPICS, ForeignProgram>>;

export interface KeyedClient {
  readonly topic: string;
  readonly client: ForeignClient;
}

/** A text is the reason why there are none. */
export async function keyedPrograms(): Promise<KeyedPrograms | string> {
  const [grpc, classic] = [await javaProgram('5.2.2'), await classicJavaProgram('5.5.0')];
  if (typeof grpc === 'string') return grpc;
  return typeof classic === 'string' ? classic : { grpc, classic };
}

/** Resolves when each has consumed a message. */
export async function startKeyedClients(
  owner: Owner,
  programs: KeyedPrograms,
  addresses: Addresses,
  pausesMs = { grpc: SEND_PAUSE_MS, classic: SEND_PAUSE_MS },
): Promise<readonly KeyedClient[]> {
  const started: KeyedClient[] = [];
  for (const protocol of ['grpc', 'classic'] as const) {
    const how = { protocol, mode: 'order', pauseMs: pausesMs[protocol] } as const;
    started.push(await startClient(owner, programs, addresses, how));
  }
  return started;
}

/** Adds a client of each protocol that sends plain messages. All four start together, and send half as fast. */
export function startMixedClients(owner: Owner, programs: KeyedPrograms, addresses: Addresses) {
  const all = (['grpc', 'classic'] as const).flatMap((protocol) =>
    (['order', 'load'] as const).map((mode) => ({ protocol, mode, pauseMs: 2 * SEND_PAUSE_MS })),
  );
  return Promise.all(all.map((how) => startClient(owner, programs, addresses, how)));
}

async function startClient(
  owner: Owner,
  programs: KeyedPrograms,
  addresses: Addresses,
  {
    protocol,
    mode,
    pauseMs,
  }: { protocol: keyof KeyedPrograms; mode: 'order' | 'load'; pauseMs: number },
): Promise<KeyedClient> {
  const [program, topic] = [
    programs[protocol],
    (mode === 'order' ? KEYED_TOPICS : PLAIN_TOPICS)[protocol],
  ];
  const settings = { ACCESS_KEY: APP.user, SECRET_KEY: APP.secret, SEND_PAUSE_MS: pauseMs };
  const variables = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  const client = new ForeignClient(
    owner,
    { ...program, command: ['env', ...variables, ...program.command] },
    { mode, endpoints: addresses[protocol].join(';'), security: 'plaintext', topic },
  );
  await client.until('the first message', () => client.received.length > 0);
  return { topic, client };
}

/** Each of its consumer groups has been given every acknowledged message. */
export function hasReceivedAll({ sent, received }: ForeignClient): boolean {
  const ways = new Set(received.map(({ way }) => way));
  const given = new Set(received.map(({ way, messageId }) => `${way} ${messageId}`));
  return [...ways].every((way) => [...sent.keys()].every((id) => given.has(`${way} ${id}`)));
}

/** Until messages that were sent after this call have been consumed. */
export async function untilMoreConsumed(clients: readonly KeyedClient[]): Promise<void> {
  const marks = clients.map(({ client }) => client.sent.size + MESSAGES_PER_STAGE);
  for (const [at, { client }] of clients.entries()) {
    const isThere = () => {
      const id = [...client.sent.keys()][marks[at]!];
      return client.received.some(({ messageId }) => messageId === id);
    };
    await client.until('later messages', isThere, KEYED_CATCH_UP_MS);
  }
}

/**
 * Each message has one offset. Only a classic send that was in flight at a killed node has another, and each key has
 * one send in flight at a time (docs/messages.md#classic-clients).
 */
export function checkOffsets({ topic, client }: KeyedClient, offsetSum: number, killCount: number) {
  // A send that the gRPC client gave up may have been stored; its repetition has another id.
  const idCount = new Set(client.received.map(({ messageId }) => messageId)).size;
  ok(idCount <= client.sent.size + client.failures.length);
  const spareCountMax = topic === KEYED_TOPICS.classic ? killCount * KEY_COUNT : 0;
  const what = `${topic} has ${offsetSum} offsets for ${idCount} messages`;
  ok(offsetSum >= idCount && offsetSum <= idCount + spareCountMax, what);
}

export function checkOrder({ received }: KeyedClient['client']): void {
  for (const way of new Set(received.map((line) => line.way))) {
    const book = new OrderBook();
    for (const { body, attempt } of received.filter((line) => line.way === way)) {
      book.saw(body, !(body.startsWith('group') && body.endsWith('17') && attempt === 1));
    }
    book.isInOrder();
  }
}
