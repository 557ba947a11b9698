/** Handles of a broker group that the asked node has not heard of yet. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ClusterGateway } from '../../src/broker/cluster/cluster-gateway.ts';
import { ask, type BrokerRequest, type CallContext } from '../../src/broker/common/broker-api.ts';
import { GROUP, receiveRequest, TOPIC } from './broker-fixture.ts';
import { openGroups } from './groups-fixture.ts';

const QUEUE = { group: GROUP, topic: TOPIC } as const;

/** A message of broker-b is in flight, and a node of broker-a knows no other broker group. */
async function openBehind(t: TestContext) {
  const { a, b, clock, groups } = await openGroups(t);
  await groups.createSpread(1);
  await b.send({});
  const { messages } = await b.serve(receiveRequest({}), 'received');
  const nameServer = { isUp: true, lookupCount: 0 };
  const others = {
    names: [] as string[],
    isKnown: true,
    ask: <R extends BrokerRequest>(_: string, request: R, context: CallContext) =>
      ask(b.ownGateway, request, context),
    routes: async () => [],
    refresh: async () => {
      nameServer.lookupCount++;
      if (nameServer.isUp) others.names = [b.groupId];
      return nameServer.isUp;
    },
    forget: () => {},
    close: () => {},
  };
  const gateway = new ClusterGateway({ own: a.ownGateway, groupId: a.groupId, others, clock });
  const { signal } = new AbortController();
  const call = <R extends BrokerRequest>(request: R) =>
    ask(gateway, request, { deadlineAtMonotonicMs: clock.monotonicMs() + 3_000, signal });
  const ack = async (handle: string) =>
    (await call({ kind: 'ack', ...QUEUE, handles: [handle] })).outcomes;
  const offset = () => b.replica.state.progress(GROUP, TOPIC, 0).consumerOffset;
  return { ack, call, handle: `${messages[0]!.handle}.${b.groupId}`, nameServer, offset };
}

test('an acknowledgement reaches a new broker group through a node that is behind', async (t) => {
  const { ack, handle, offset } = await openBehind(t);
  deepEqual([await ack(handle), offset()], [['ok'], 1]);
});

test('so does a change of the invisible time, and a known broker group costs no lookup', async (t) => {
  const { ack, call, handle, nameServer } = await openBehind(t);
  const changed = await call({ kind: 'changeInvisible', ...QUEUE, handle, invisibleMs: 60_000 });
  deepEqual([await ack(changed.handle), nameServer.lookupCount], [['ok'], 1]);
});

test('a handle is invalid only when a name server has not listed its broker group', async (t) => {
  const { ack, handle, nameServer, offset } = await openBehind(t);
  nameServer.isUp = false;
  await rejects(ack(handle), { code: 'timeout' });
  nameServer.isUp = true;
  deepEqual(await ack(handle.replace('broker-b', 'nowhere')), ['invalidHandle']);
  equal(offset(), 0);
});
