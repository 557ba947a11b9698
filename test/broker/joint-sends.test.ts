/** Sends that come together go on as one call, and each has the outcome that it would have alone. */

import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { NodeId } from '../../src/base/units.ts';
import { createGateway, type Gateway } from '../../src/broker/cluster/gateway.ts';
import type {
  BrokerCall,
  BrokerReply,
  Send,
  SendOutcome,
  SendRequest,
} from '../../src/broker/common/broker-api.ts';
import { ask, BrokerError } from '../../src/broker/common/broker-api.ts';
import { draftsOf } from '../../src/broker/common/drafts.ts';
import { BrokerCallFailure } from '../../src/client/broker-call-client.ts';
import { type Fixture, openBroker, outgoing } from './broker-fixture.ts';
import { loneGateway } from './lone-gateway.ts';
import { sendTogether } from './send-together.ts';

const CONTEXT = { deadlineAtMonotonicMs: 2_000, signal: new AbortController().signal };

const aSend: fc.Arbitrary<Send> = fc
  .record({
    topic: fc.constantFrom('a', 'b', 'no such name!'),
    messageId: fc.constantFrom('m1', 'm2', 'm3', ''),
    body: fc.constantFrom('x', 'y', ''),
    clientId: fc.constantFrom('c1', 'c2'),
    queueId: fc.option(fc.nat(5), { nil: undefined }),
    more: fc.constantFrom({}, {}, {}, { messageGroup: 'g' }, { delayMs: 60_000 }, { priority: 1 }),
    isTwice: fc.boolean(),
  })
  .map(({ topic, messageId, body, clientId, queueId, more, isTwice }) => {
    const message = outgoing({ topic, messageId, body: Buffer.from(body), ...more });
    const messages = isTwice ? [message, message] : [message];
    return queueId === undefined ? { messages, clientId } : { messages, clientId, queueId };
  })
  // Any other send goes to the leader alone.
  .filter((send) => draftsOf(send) !== null);

/** What does not depend on who came first within the same turn. */
function seen(outcomes: readonly SendOutcome[]) {
  return outcomes.map(({ failure, receipts }) => failure ?? receipts.map((each) => each.messageId));
}

async function storedIn({ replica }: Fixture): Promise<readonly number[]> {
  return ['a', 'b'].map((topic) => {
    const { queueCount = 0 } = replica.state.topic(topic) ?? {};
    let count = 0;
    for (let queueId = 0; queueId < queueCount; queueId++) {
      count += replica.state.queueRange(topic, queueId).next;
    }
    return count;
  });
}

test('each has the outcome that it would have alone, and the log holds as much', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.array(aSend, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 4 }),
      async (rounds) => {
        const [together, alone] = [await openBroker(), await openBroker()];
        for (const sends of rounds) {
          const outcomes = await sendTogether(together.serve, sends);
          const expected: SendOutcome[] = [];
          for (const send of sends) {
            expected.push(await outcomeOf(alone.serve({ kind: 'send', ...send }, 'sent')));
          }
          deepEqual(seen(outcomes), seen(expected));
        }
        deepEqual(await storedIn(together), await storedIn(alone));
        deepEqual(together.broker.counters.sent, alone.broker.counters.sent);
      },
    ),
    { numRuns: 60 },
  );
});

async function outcomeOf(
  sending: Promise<{ readonly receipts: SendOutcome['receipts'] }>,
): Promise<SendOutcome> {
  try {
    return { receipts: (await sending).receipts, message: '' };
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return { receipts: [], failure: error.code, message: error.message };
  }
}

interface Relay extends Fixture {
  readonly gateway: Gateway;
  readonly calls: BrokerCall[];
}

/** A node that does not lead. @param answer of the leader */
async function openRelay(answer: (call: BrokerCall) => Promise<BrokerReply>): Promise<Relay> {
  const fixture = await openBroker();
  // Calls overlap only for a topic that the node knows.
  await fixture.send({ messageId: 'creates the topic' });
  const calls: BrokerCall[] = [];
  const own = createGateway({
    ...fixture,
    transport: {
      call: (_address, call) => {
        calls.push(call);
        return answer(call);
      },
      close: () => {},
    },
    ownAddresses: { raft: 'self:1', grpc: 'self:2', http: 'self:3' },
    memberRaftAddress: () => 'n2:1',
  });
  fixture.replica.loseLeadership(NodeId('n2'));
  return { ...fixture, gateway: loneGateway(own, fixture), calls };
}

const send = (messageId: string): SendRequest => ({
  kind: 'send',
  clientId: 'c1',
  messages: [outgoing({ messageId })],
});

test('a node that does not lead passes sends of one turn on in one call', async () => {
  const leader = await openBroker();
  const { gateway, calls } = await openRelay(async ({ request }) => {
    const response = await leader.serve(request, 'draftsSent');
    return { kind: 'answer', response };
  });
  const bad = { ...send('m2'), messages: [outgoing({ delayMs: 2 ** 50 })] };
  const sending = [send('m1'), bad, send('m3')].map((each) => gateway.call(each, CONTEXT));
  await rejects(sending[1]!, { code: 'illegalDeliveryTime' });
  const answers = await Promise.all([sending[0], sending[2]]);
  deepEqual(
    answers.map((answer) => answer?.kind === 'sent' && answer.receipts[0]?.messageId),
    ['m1', 'm3'],
  );
  equal(calls.length, 1);
  equal(gateway.waitingCount, 0);
});

test('calls that are tried again after a lost connection reach the leader in their order', async () => {
  const leader = await openBroker();
  await leader.send({ messageId: 'creates the topic' });
  let isReachable = false;
  const relay = await openRelay(async ({ request }) => {
    if (!isReachable) throw new BrokerCallFailure('unreachable', 'the connection is lost');
    return { kind: 'answer', response: await leader.serve(request, 'draftsSent') };
  });
  const sending = [];
  for (const id of ['m1', 'm2', 'm3']) {
    isReachable = id === 'm3';
    sending.push(ask(relay.gateway, { ...send(id), queueId: 7 }, CONTEXT));
    await relay.clock.advanceSettling(20);
  }
  await relay.clock.advanceSettling(100);
  const offsets = (await Promise.all(sending)).map(({ receipts }) => receipts[0]?.queueOffset);
  deepEqual(offsets, [0, 1, 2]);
});

for (const openEntries of ['survive', 'vanish'] as const) {
  test(`sends that go together are stored once when the leader loses its office and their entries ${openEntries}`, async () => {
    const fixture = await openBroker();
    const { replica, clock } = fixture;
    await fixture.send({ topic: 'a', messageId: 'first' });
    const own = createGateway({
      ...fixture,
      transport: { call: () => Promise.reject(new Error('no other node')), close: () => {} },
      ownAddresses: { raft: 'self:1', grpc: 'self:2', http: 'self:3' },
      memberRaftAddress: () => null,
    });
    const gateway = loneGateway(own, fixture);
    replica.commitMode = 'held';
    const ids = ['m1', 'm2', 'm3', 'm4', 'm5'];
    const sending = ids.map((messageId) => {
      const messages = [outgoing({ topic: 'a', messageId })];
      return gateway.call({ kind: 'send', clientId: 'c1', messages }, CONTEXT);
    });
    await clock.advanceSettling(0);
    equal(replica.openCount > 0, true);
    replica.loseLeadership(null, openEntries);
    replica.commitMode = 'auto';
    replica.lead();
    await clock.advanceSettling(100);
    const answers = await Promise.all(sending);
    deepEqual(
      answers.map((answer) => answer.kind === 'sent' && answer.receipts[0]?.messageId),
      ids,
    );
    const [count] = await storedIn(fixture);
    equal(count, 1 + ids.length);
  });
}
