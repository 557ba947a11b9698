/** Forwarded calls between real servers and clients of gRPC. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { once, setMaxListeners } from 'node:events';
import { type TestContext, test } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { QueueOffset, Term } from '../../base/units.ts';
import { brokerService } from '../front/native/broker-service.ts';
import type { BrokerCall, BrokerReply, BrokerRequest } from './broker-api.ts';
import { connectOtherGroup, createGrpcForwardTransport } from './forward-transport.ts';

const never = new AbortController().signal;
setMaxListeners(0, never);

function aSend(id: string, sizeBytes = 1): BrokerCall {
  const request: BrokerRequest = {
    kind: 'send',
    messages: [
      {
        topic: 't',
        messageId: id,
        body: new Uint8Array(sizeBytes),
        bodyEncoding: 'identity',
        tag: null,
        keys: [],
        userProperties: {},
        traceContext: null,
        bornTimestampMs: 1,
        bornHost: '10.0.0.1:1',
      },
    ],
  };
  return { remainingMs: 60_000, hops: 1, leaderTerm: Term(1), retried: false, request };
}

/** Says back which message it got. */
const echo = async ({ request }: BrokerCall): Promise<BrokerReply> => {
  const message = request.kind === 'send' ? (request.messages[0]?.messageId ?? '') : request.kind;
  return { kind: 'failure', code: 'busy', message };
};

async function listen(
  t: TestContext,
  answer: (call: BrokerCall, signal: AbortSignal) => Promise<BrokerReply>,
  { port = 0 } = {},
): Promise<{ readonly server: Server; readonly port: number }> {
  const server = new Server();
  const { definition, implementation } = brokerService({ answer });
  server.addService(definition, implementation);
  t.after(() => server.forceShutdown());
  const bound = await new Promise<number>((resolve, reject) => {
    const credentials = ServerCredentials.createInsecure();
    server.bindAsync(`127.0.0.1:${port}`, credentials, (error, at) => {
      if (error === null) resolve(at);
      else reject(error);
    });
  });
  return { server, port: bound };
}

function transportOf(t: TestContext) {
  const transport = createGrpcForwardTransport();
  t.after(() => transport.close());
  return transport;
}

const textOf = (reply: BrokerReply) => (reply.kind === 'failure' ? reply.message : reply.kind);

test('each call gets its own answer', async (t) => {
  const { port } = await listen(t, echo);
  const transport = transportOf(t);
  const ids = Array.from({ length: 300 }, (_, i) => `m${i}`);
  const sends = ids.map((id, i) => aSend(id, i % 50 === 0 ? 200_000 : 100));
  const replies = await Promise.all(
    sends.map((call) => transport.call(`127.0.0.1:${port}`, call, never)),
  );
  deepEqual(replies.map(textOf), ids);
});

test('when a node dies its callers hear that the outcome is open, and the next call finds its successor', async (t) => {
  let onAsked: () => void = () => {};
  const asked = new Promise<void>((resolve) => {
    onAsked = resolve;
  });
  const silent = (): Promise<BrokerReply> => {
    onAsked();
    return new Promise(() => {});
  };
  const { server, port } = await listen(t, silent);
  const transport = transportOf(t);
  const address = `127.0.0.1:${port}`;
  const lost = transport.call(address, aSend('lost'), never);
  await asked;
  server.forceShutdown();
  await rejects(lost, { reason: 'unreachable' });
  await listen(t, echo, { port });
  for (;;) {
    try {
      equal(textOf(await transport.call(address, aSend('next'), never)), 'next');
      return;
    } catch (error) {
      // Until gRPC has connected again.
      if (!(error instanceof Error && 'reason' in error && error.reason === 'unreachable')) {
        throw error;
      }
    }
  }
});

test('a caller that gives up hears so at once, and the others get their answers', async (t) => {
  const answers = new Map<string, () => void>();
  const { port } = await listen(t, async (call) => {
    const reply = await echo(call);
    await new Promise<void>((resolve) => answers.set(textOf(reply), resolve));
    return reply;
  });
  const transport = transportOf(t);
  const leaving = new AbortController();
  const address = `127.0.0.1:${port}`;
  const left = transport.call(address, aSend('left'), leaving.signal);
  const stays = transport.call(address, aSend('stays'), never);
  while (answers.size < 2) await new Promise((resolve) => setImmediate(resolve));
  leaving.abort();
  await rejects(left, { reason: 'cancelled' });
  for (const answer of answers.values()) answer();
  equal(textOf(await stays), 'stays');
});

test('a poll ends at the leader when its caller gives up, and all do when the stream is lost', async (t) => {
  const signals: AbortSignal[] = [];
  const { port } = await listen(t, async (call, signal) => {
    signals.push(signal);
    await once(signal, 'abort');
    return echo(call);
  });
  const transport = transportOf(t);
  const request: BrokerRequest = {
    kind: 'pull',
    group: 'g',
    topic: 't',
    queueId: 0,
    queueOffset: QueueOffset(0),
    filter: { tags: [] },
    waitMs: 60_000,
    countMax: 1,
  };
  const poll = (signal: AbortSignal) =>
    transport.call(`127.0.0.1:${port}`, { ...aSend(''), request }, signal);
  const leaving = new AbortController();
  const left = rejects(poll(leaving.signal), { reason: 'cancelled' });
  const lost = rejects(poll(never), { reason: 'unreachable' });
  while (signals.length < 2) await new Promise((resolve) => setImmediate(resolve));
  leaving.abort();
  await Promise.all([left, once(signals[0]!, 'abort')]);
  equal(signals[1]!.aborted, false);
  transport.close();
  await Promise.all([lost, once(signals[1]!, 'abort')]);
});

test('a call to another broker group ends at its deadline or by its caller, and the next one is answered', async (t) => {
  const { port } = await listen(t, async (call) => {
    const reply = await echo(call);
    return textOf(reply) === 'stalls' ? new Promise<never>(() => {}) : reply;
  });
  const client = connectOtherGroup(`127.0.0.1:${port}`);
  t.after(() => client.close());
  await rejects(client.call({ ...aSend('stalls'), remainingMs: 20 }, never), {
    reason: 'timedOut',
  });
  const caller = new AbortController();
  const cancelled = client.call(aSend('stalls'), caller.signal);
  caller.abort();
  await rejects(cancelled, { reason: 'cancelled' });
  equal(textOf(await client.call(aSend('next'), never)), 'next');
});
