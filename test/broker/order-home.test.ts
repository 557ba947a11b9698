/** The ordered messages of a topic stay in the broker group that stored the first one. */
import { deepEqual, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ClusterGateway } from '../../src/broker/cluster/cluster-gateway.ts';
import { createGateway } from '../../src/broker/cluster/gateway.ts';
import {
  type AnswerTo,
  ask,
  BrokerError,
  type BrokerRequest,
  type CallContext,
  type OutgoingMessage,
} from '../../src/broker/common/broker-api.ts';
import { openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const CONTEXT: CallContext = {
  deadlineAtMonotonicMs: Number.MAX_SAFE_INTEGER,
  signal: new AbortController().signal,
};
const NO_OTHER_NODES = { call: () => Promise.reject(new Error('no other node')), close: () => {} };

async function aGroup(t: TestContext, groupId: string) {
  const fixture = await openBroker({ featureLevel: 2 });
  const own = createGateway({
    ...fixture,
    transport: NO_OTHER_NODES,
    memberRaftAddress: () => null,
    ownAddresses: { raft: 'self:1', grpc: 'self:2', http: 'self:3' },
  });
  t.after(() => {
    own.close();
    fixture.broker.close();
  });
  return { ...fixture, groupId, own };
}

type Group = Awaited<ReturnType<typeof aGroup>>;

/** The door of a node, and what it knows of the other group. */
function aDoor(here: Group, there: Group) {
  const view = { isSilent: false, isRouteOld: false, isNameServerUp: true, isKnown: true };
  const others = {
    get names() {
      return view.isKnown ? [there.groupId] : [];
    },
    get isKnown() {
      return view.isKnown;
    },
    refresh: async () => {
      view.isKnown = view.isNameServerUp;
    },
    ask: async <R extends BrokerRequest>(_: string, request: R): Promise<AnswerTo<R>> => {
      if (view.isSilent) throw new BrokerError('timeout', 'No answer.');
      return ask(there.own, request, CONTEXT);
    },
    routes: async (name: string) => {
      const topic = view.isSilent || view.isRouteOld ? null : there.own.local.topic(name);
      return [{ group: there.groupId, topic, nodes: [], hasLeader: !view.isSilent }];
    },
    forget: () => undefined,
    close: () => undefined,
  };
  const gateway = new ClusterGateway({ ...here, others });
  const send = (message: Partial<OutgoingMessage>) =>
    ask(gateway, { kind: 'send', messages: [outgoing(message)] }, CONTEXT);
  return { view, send };
}

const KINDS = [
  ['a message group', { messageGroup: 'alice' }],
  ['a lite topic', { liteTopic: 'alice' }],
] as const;

for (const [kind, ordered] of KINDS) {
  /** Group b has the first message; then the topic was extended to a. */
  const extended = async (t: TestContext) => {
    const [a, b] = [await aGroup(t, 'broker-a'), await aGroup(t, 'broker-b')];
    const [atA, atB] = [aDoor(a, b), aDoor(b, a)];
    await b.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    await atA.send(ordered);
    await a.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    return { atA, atB, stored: () => [a, b].map(({ broker }) => broker.counters.sent) };
  };

  test(`messages of ${kind} stay where they are when the topic is extended`, async (t) => {
    const { atA, atB, stored } = await extended(t);
    await atA.send(ordered);
    await atB.send(ordered);
    atA.view.isRouteOld = true;
    await atA.send(ordered);
    atB.view.isSilent = true;
    await atB.send(ordered);
    deepEqual(stored(), [0, 5]);
  });

  test(`messages of ${kind} are refused while their group is unknown, and others are not`, async (t) => {
    const { atA, stored } = await extended(t);
    atA.view.isSilent = true;
    await rejects(atA.send(ordered), /when broker group broker-b answers/);
    Object.assign(atA.view, { isSilent: false, isKnown: false, isNameServerUp: false });
    await rejects(atA.send(ordered), /when a name server answers/);
    await atA.send({});
    atA.view.isNameServerUp = true;
    await atA.send(ordered);
    deepEqual(stored(), [1, 2]);
  });
}
