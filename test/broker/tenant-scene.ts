/**
 * A broker that enforces, with two tenants. Each has a message in every state, with a body that says whose it is, and the
 * scene knows every offset, handle and id by which a request could name one.
 */

import { PhysicalOffset } from '../../src/base/units.ts';
import { createGateway, type Gateway } from '../../src/broker/cluster/gateway.ts';
import type {
  BrokerGateway,
  CallContext,
  OutgoingMessage,
} from '../../src/broker/common/broker-api.ts';
import type { BrokerGroups } from '../../src/broker/common/broker-groups.ts';
import type { Principal } from '../../src/broker/front/access/access-gate.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { checkedAnswer } from '../../src/protocol/requests/broker-requests.ts';
import type { Action, ResourceKind } from '../../src/protocol/security/access.ts';
import { type Fixture, openBroker } from './broker-fixture.ts';

export const TENANTS = [
  { topic: 'orders', group: 'billing' },
  { topic: 'payroll', group: 'hr' },
] as const;
export type Tenant = (typeof TENANTS)[number];

export type Right = readonly [resource: ResourceKind, name: string, action: Action];

export const USER = { user: 'alice', secret: 'correct horse' };
export const ALICE: Principal = { kind: 'user', name: USER.user, from: '10.0.0.1' };

export interface Names {
  readonly offsets: PhysicalOffset[];
  /** Receipt handles, recall handles and transaction ids. */
  readonly handles: string[];
  /** Message ids, which are keys too. */
  readonly ids: string[];
}

export interface TenantScene extends Fixture {
  /** Without any check. */
  readonly gateway: Gateway;
  readonly context: CallContext;
  readonly names: Names;
}

/** `failed`: it also lies in the retry or dead-letter topic of the tenant's group. */
export function secretOf({ topic }: Tenant, state: 'fresh' | 'failed'): string {
  return `secret-${topic}-${state}`;
}

export async function grant({ serve }: Fixture, rights: readonly Right[], user = USER.user) {
  await serve({ kind: 'userChange', mayCreate: true, ...USER, user }, 'user');
  const rules = rights.map(([resource, pattern, action]) => {
    return { resource, pattern, actions: [action], isDenied: false, sources: [] };
  });
  await serve({ kind: 'accessPut', user, rules, isReplaced: false }, 'user');
}

export async function openTenants(
  rights: readonly Right[],
  options: Parameters<typeof openBroker>[0] = {},
): Promise<TenantScene> {
  // A plan of moves asks every broker group, also its own.
  const brokerGroups = (): BrokerGroups => ({
    groups: [replica.status().groupId],
    ask: async (_, request, remainingMs) => {
      const call = { remainingMs, signal: new AbortController().signal, isRetry: false };
      return checkedAnswer(request, await broker.serve(request, call));
    },
  });
  const fixture = await openBroker({ accessMode: 'enforce', brokerGroups, ...options });
  const { broker, clock, replica } = fixture;
  await grant(fixture, rights);
  const names: Names = { offsets: [PhysicalOffset(0)], handles: [], ids: [] };
  for (const tenant of TENANTS) await populate(fixture, tenant, names);
  // The retries come into their queues.
  await clock.advanceSettling(2_000);
  const gateway = createGateway({
    broker,
    clock,
    replica,
    memberRaftAddress: () => null,
    transport: { call: () => Promise.reject(new Error('no other node')), close: () => {} },
    ownAddresses: { raft: 'self:1', grpc: 'self:2', http: 'self:3' },
  });
  const { signal } = new AbortController();
  const context = { deadlineAtMonotonicMs: clock.monotonicMs() + 60_000, signal };
  return { ...fixture, gateway, context, names };
}

export function asAlice({ access, gateway }: TenantScene): BrokerGateway {
  return authorizedGateway(access, ALICE, gateway);
}

/** The tenant's own consumer gives up a new message. */
export async function failOne(fixture: Fixture, tenant: Tenant): Promise<void> {
  const body = Buffer.from(secretOf(tenant, 'failed'));
  const [receipt] = await fixture.send({ topic: tenant.topic, body });
  for (const { handle, messageId } of await fixture.receive(tenant)) {
    if (messageId !== receipt?.messageId) continue;
    await fixture.serve({ kind: 'deadLetter', ...tenant, handle, messageId }, 'deadLettered');
  }
}

async function populate(fixture: Fixture, tenant: Tenant, names: Names): Promise<void> {
  const { serve, receive } = fixture;
  const { topic, group } = tenant;
  const send = async (state: 'fresh' | 'failed', more: Partial<OutgoingMessage> = {}) => {
    const secret = secretOf(tenant, state);
    const messageId = `id${names.ids.length}`;
    const contents = { messageId, body: Buffer.from(secret), userProperties: { secret } };
    const receipt = (await fixture.send({ topic, keys: [messageId], ...contents, ...more }))[0]!;
    names.ids.push(messageId);
    names.offsets.push(receipt.physicalOffset);
    if (receipt.recallHandle !== undefined) names.handles.push(receipt.recallHandle);
    return receipt;
  };
  const change = { mayCreate: true, queueCount: 1, messageTypes: [0] };
  await serve({ kind: 'topicChange', topic, ...change }, 'topicChanged');
  await serve({ kind: 'groupPut', group, maxAttempts: 5 }, 'groupPut');
  await failOne(fixture, tenant);
  const { physicalOffset } = await send('failed');
  await send('fresh');
  names.handles.push(...(await receive(tenant)).map(({ handle }) => handle));
  const retry = { copy: null, reconsumeTimes: 0, delayLevel: 1, isGivenUp: false };
  await serve({ kind: 'sendBack', group, physicalOffset, ...retry }, 'sentBack');
  await send('fresh');
  await send('fresh', { delayMs: 3_600_000 });
  await send('fresh', { isTransactional: true });
  await send('fresh', { liteTopic: 'a' });
}
