import { deepEqual, equal, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { Server, status } from '@grpc/grpc-js';
import { nodeClient } from '../io/node-channel.ts';
import {
  NOTHING,
  requireValid,
  single,
  streaming,
  unary,
} from '../protocol/nodes/define-method.ts';
import { orNull } from '../protocol/requests/call-fields.ts';
import { u64 } from '../protocol/wire/record-fields.ts';
import { call, stream } from './client.ts';
import { RpcError } from './rpc-error.ts';
import { bind, rpcService } from './server.ts';

const small = single(u64).checked((value) => requireValid(value < 100, 'too large'));
const METHODS = {
  half: unary('/test.Test/Half', small, single(orNull(u64))),
  count: streaming('/test.Test/Count', small, single(u64)),
  wait: streaming('/test.Test/Wait', NOTHING, NOTHING),
  bug: unary('/test.Test/Bug', NOTHING, NOTHING),
};

async function serving(t: TestContext) {
  const events = new EventTarget();
  const { definition, implementation } = rpcService(
    METHODS,
    {
      half: (value) => {
        if (value === 0) throw new RpcError(status.NOT_FOUND, 'nothing');
        return value % 2 === 0 ? value / 2 : null;
      },
      count: async (count, { write }) => {
        for (let i = 0; i < count; i++) write(i);
        if (count === 0) throw new RpcError(status.FAILED_PRECONDITION, 'none');
      },
      wait: async (_, { write, signal }) => {
        write(null);
        await once(signal, 'abort');
        events.dispatchEvent(new Event('cancelled'));
      },
      bug: () => Promise.reject(new Error('bug')),
    },
    () => events.dispatchEvent(new Event('fatal')),
  );
  const server = new Server();
  server.addService(definition, implementation);
  const client = nodeClient(`127.0.0.1:${await bind(server, '127.0.0.1:0', String)}`, {});
  t.after(() => {
    client.close();
    server.forceShutdown();
  });
  return { client, events };
}

test('a call returns its response, also null, or the refusal of its handler or its declaration', async (t) => {
  const { client } = await serving(t);
  equal(await call(client, METHODS.half, 8, {}), 4);
  equal(await call(client, METHODS.half, 7, {}), null);
  await rejects(call(client, METHODS.half, 0, {}), { code: status.NOT_FOUND, message: 'nothing' });
  await rejects(call(client, METHODS.half, 100, {}), {
    code: status.INVALID_ARGUMENT,
    message: 'too large',
  });
  await rejects(call(client, METHODS.half, 8, { signal: AbortSignal.abort() }), {
    code: status.CANCELLED,
  });
});

test('a stream yields its responses in order and ends with its handler', async (t) => {
  const { client } = await serving(t);
  const values: number[] = [];
  for await (const value of stream(client, METHODS.count, 50, {})) values.push(value);
  deepEqual(values, [...Array(50).keys()]);
  await rejects(stream(client, METHODS.count, 0, {}).next(), {
    code: status.FAILED_PRECONDITION,
    message: 'none',
  });
});

test('leaving a stream early cancels its handler', async (t) => {
  const { client, events } = await serving(t);
  const cancelled = once(events, 'cancelled');
  for await (const _ of stream(client, METHODS.wait, null, {})) break;
  await cancelled;
});

test('a rejection that is no refusal is fatal', async (t) => {
  const { client, events } = await serving(t);
  const ending = new AbortController();
  const pending = rejects(call(client, METHODS.bug, null, { signal: ending.signal }), RpcError);
  await once(events, 'fatal');
  ending.abort();
  await pending;
});
