/** One message object, sent twice for a queue of another broker group, while a node is cut off from its own group. */
import { equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import type { ForwardTransport } from '../../src/broker/common/forward-transport.ts';
import type { ReceiptHeard } from '../../src/broker/common/front-requests.ts';
import { SentReceipts } from '../../src/broker/front/sessions/sent-receipts.ts';
import { GroupNodes } from '../../src/broker/group/core/leader/group-nodes.ts';
import { BrokerCallFailure } from '../../src/client/broker-call-client.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { bootstrapMembership } from '../../src/raft/membership.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassicAt } from './classic-client.ts';
import { openGroups } from './groups-fixture.ts';
import { storedAt } from './moved-scene.ts';

const NODES = ['n1', 'n2', 'n3'].map(NodeId);
const [N1, N2] = NODES as [NodeId, NodeId];

/** The three nodes have their own classic ports and receipts, and share the gateway of n1. */
async function openScene(t: TestContext) {
  const { groups, clock, a, b } = await openGroups(t);
  await groups.createFixed([b]);
  a.replica.membership = bootstrapMembership(
    NODES.map((nodeId) => ({ nodeId, raftAddress: nodeId })),
  );
  for (const raft of NODES) {
    a.replica.addresses.set(raft, { raft, grpc: '', http: '' });
    a.replica.connected.add(raft);
  }
  const [cutOff, leaderless] = [new Set<string>(), new Set<string>()];
  const leaderAt = (nodeId: NodeId) => (cutOff.has(nodeId) || leaderless.has(nodeId) ? null : N2);
  const receipts = new Map<string, SentReceipts>();
  const ports = new Map<NodeId, () => Promise<ClassicClient>>();
  for (const nodeId of NODES) {
    const call: ForwardTransport['call'] = async (to, { request }) => {
      if (cutOff.has(nodeId) || cutOff.has(to)) throw new BrokerCallFailure('timedOut', to);
      return { kind: 'answer', response: await receipts.get(to)!.answer(request as ReceiptHeard) };
    };
    const status = () => ({ ...a.replica.status(), nodeId, leader: leaderAt(nodeId) });
    const nodes = new GroupNodes(withOverrides(a.replica, { status }), { call, close: () => {} });
    const told = new SentReceipts(nodes, clock);
    receipts.set(nodeId, told);
    ports.set(nodeId, await openClassicAt(t, { ...a, sessions: { ...a.sessions, told } }));
  }
  let sendCount = 0;
  const send = async (via: NodeId) => {
    a.replica.setLeader(leaderAt(via));
    const client = await ports.get(via)!();
    const g = clock.wallMs() + sendCount++;
    const fields = { a: 'g', b: TOPIC, e: 0, f: 0, g, i: 'UNIQ_KEY\x01M\x02' };
    const answer = await client.ask(REQUEST_CODE.sendMessageV2, fields, 'x');
    equal(answer.code, RESPONSE_CODE.success, answer.remark ?? '');
    return client;
  };
  const sendUnheard = async (via: NodeId) => (await send(via)).hangUp();
  const copyCount = async () => (await storedAt(b)).length;
  return { cutOff, leaderless, send, sendUnheard, copyCount };
}

for (const [which, first, second] of [
  ['first', N1, N2],
  ['second', N2, N1],
] as const) {
  test(`a send on purpose is stored again if the node of the ${which} send is cut off`, async (t) => {
    const { cutOff, send, copyCount } = await openScene(t);
    cutOff.add(N1);
    await send(first);
    await send(second);
    equal(await copyCount(), 2);
  });
}

test('a send whose OK may have been lost is stored again during an election', async (t) => {
  const { cutOff, leaderless, send, sendUnheard, copyCount } = await openScene(t);
  await sendUnheard(N1);
  cutOff.add(N1);
  leaderless.add(N2);
  await send(N2);
  equal(await copyCount(), 2);
});
