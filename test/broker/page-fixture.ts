/** The page's API on a port of its own, over brokers in this process. */
import { equal } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { WholeCluster } from '../../src/broker/cluster/whole-cluster.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { TOKEN_HEADER } from '../../src/broker/front/http/api/callers.ts';
import { PageApi } from '../../src/broker/front/http/api/page-api.ts';
import type { Changes, ErrorBody, Questions } from '../../src/page/api.ts';
import { failureReplyOf } from '../../src/protocol/broker-error.ts';
import { adminError } from '../../src/protocol/failures/errors.ts';
import { type Fixture, openBroker } from './broker-fixture.ts';

export const TOKEN = 'of-this-start';

interface Told<Answer> {
  readonly status: number;
  readonly answer: Answer;
}

interface Page {
  readonly broker: Fixture;
  ask<N extends keyof Questions>(
    name: N,
    asks: Questions[N]['asks'],
  ): Promise<Questions[N]['answer']>;
  change<N extends keyof Changes>(
    name: N,
    order: Changes[N]['asks'],
  ): Promise<Changes[N]['answer']>;
  /** Whatever is sent. */
  raw(path: string, init?: RequestInit): Promise<Told<ErrorBody>>;
}

/** @param other the broker group g2. It comes with g3, which is silent. */
function clusterOf({ broker, clock }: Fixture, other?: Fixture): WholeCluster {
  const others: ConstructorParameters<typeof WholeCluster>[0]['others'] = {
    isKnown: true,
    refresh: async () => true,
    names: other === undefined ? [] : ['g2', 'g3'],
    ask: (group, request) =>
      other !== undefined && group === 'g2'
        ? clusterOf(other).ask('g1', request, 1_000)
        : Promise.reject(new BrokerError('timeout', 'No node answers.')),
  };
  const gateway: ConstructorParameters<typeof WholeCluster>[0]['gateway'] = {
    answer: async ({ remainingMs, request }, signal) => {
      try {
        const response = await broker.serve(request, { remainingMs, signal, isRetry: false });
        return { kind: 'answer', response };
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return failureReplyOf(error);
      }
    },
  };
  return new WholeCluster({ gateway, groupId: 'g1', others, clock });
}

export async function openPage(t: TestContext, other?: Fixture, own?: Fixture): Promise<Page> {
  const broker = own ?? (await openBroker());
  const api = new PageApi(
    {
      clock: broker.clock,
      cluster: clusterOf(broker, other),
      gateway: {
        call: (request, { signal }) =>
          broker.broker.serve(request, { remainingMs: 1_000, signal, isRetry: false }),
      },
      people: broker.people,
      token: TOKEN,
      hostNames: [],
      identity: { nodeId: 'n1', groupId: 'g1', clusterId: 'shop', version: '0' },
      status: async () => ({ groups: [], nameServers: [] }),
      administer: () => Promise.reject(adminError('noMajority')),
      files: new Map(),
      bodies: broker.broker.bodies,
      audit: async () => ({ records: [], hasOlder: false, problems: [] }),
    },
    broker.access,
  );
  const server = createServer((request, response) => {
    const url = new URL(request.url ?? '', 'http://node');
    api.respond(request, response, url).catch((error: unknown) => response.destroy(error as Error));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  t.after(() => server.closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const raw: Page['raw'] = async (path, init = {}) => {
    const response = await fetch(`http://127.0.0.1:${port}/api/${path}`, init);
    return { status: response.status, answer: (await response.json()) as ErrorBody };
  };
  const told = async (path: string, init?: RequestInit): Promise<unknown> => {
    const { answer, status } = await raw(path, init);
    equal(status, 200, answer.error);
    return answer;
  };
  return {
    broker,
    raw,
    ask: async (name, asks) => (await told(`${name}?${new URLSearchParams({ ...asks })}`)) as never,
    change: async (name, order) => (await told(name, posted(order))) as never,
  };
}

export function posted(
  order: unknown,
  headers: Readonly<Record<string, string>> = {},
): RequestInit {
  const body = typeof order === 'string' ? order : JSON.stringify(order);
  return { method: 'POST', body, headers: { [TOKEN_HEADER]: TOKEN, ...headers } };
}
