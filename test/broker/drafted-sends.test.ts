/** A send that travels as drafts has the answer and the records that it has as `send` (ADR-15). */

import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { Term } from '../../src/base/units.ts';
import { passedOn } from '../../src/broker/cluster/forwarded-sends.ts';
import { createGateway } from '../../src/broker/cluster/gateway.ts';
import {
  ask,
  BrokerError,
  type BrokerGateway,
  type BrokerRequest,
  type OutgoingMessage,
  type SendRequest,
} from '../../src/broker/common/broker-api.ts';
import { draftOf, draftsOf } from '../../src/broker/common/drafts.ts';
import { senderOf } from '../../src/broker/common/message-identity.ts';
import { findMessageAt } from '../../src/broker/group/core/messages/message-reader.ts';
import { pendingDraftsOf } from '../../src/broker/group/messaging/produce/send-drafts.ts';
import { encodeMessageRecord, SYS_FLAG } from '../../src/protocol/message/message-record.ts';
import { storedMessageOf } from '../../src/protocol/message-contents.ts';
import { BROKER_CALLS, routeOf } from '../../src/protocol/requests/broker-requests.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { loneGateway } from './lone-gateway.ts';

const CONTEXT = { deadlineAtMonotonicMs: 2_000, signal: new AbortController().signal };

function overTheWire(request: BrokerRequest): BrokerRequest {
  const call = { remainingMs: 0, hops: 0, leaderTerm: Term(0), retried: false, request };
  return BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall(call)).request;
}

/** Passes each send on as drafts, if it has that form. */
function drafting(gateway: BrokerGateway): BrokerGateway {
  const call: BrokerGateway['call'] = async (request, context) => {
    const drafts = request.kind === 'send' ? draftsOf(request) : null;
    if (drafts === null) return gateway.call(request, context);
    const [outcome] = (await ask(gateway, drafts, context)).outcomes;
    ok(outcome !== undefined && outcome.failure === undefined, 'a lone refusal is a failure');
    return { kind: 'sent', receipts: outcome.receipts };
  };
  return withOverrides(gateway, { call });
}

/** A leader that gets every request through the codec. */
async function openNode() {
  const fixture = await openBroker();
  const served: BrokerRequest[] = [];
  const gateway = createGateway({
    ...fixture,
    broker: withOverrides(fixture.broker, {
      serve: (request, scope) => {
        served.push(request);
        return fixture.broker.serve(overTheWire(request), scope);
      },
    }),
    transport: { call: () => Promise.reject(new Error('it leads')), close: () => {} },
    ownAddresses: { raft: 'self:1', grpc: 'self:2', http: 'self:3' },
    memberRaftAddress: () => null,
  });
  const outcomeOf = async (acceptor: Pick<BrokerGateway, 'call'>, request: SendRequest) => {
    try {
      const { receipts } = await ask(acceptor, request, CONTEXT);
      const records = receipts.map(async ({ physicalOffset }) => {
        const stored = await findMessageAt(fixture.replica, physicalOffset);
        ok(stored !== null);
        const hold = fixture.replica.state.holds.get(stored.topic, physicalOffset);
        return { hold, record: Buffer.from(encodeMessageRecord(stored)).toString('latin1') };
      });
      return { receipts, records: await Promise.all(records) };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return { code: error.code, message: error.message };
    }
  };
  return { ...fixture, gateway, batcher: loneGateway(gateway, fixture), served, outcomeOf };
}

const replyTo = { clientId: 'c', correlationId: 'é', ttlMs: 3_000, clusterName: 'main' };
const VALID: readonly Partial<OutgoingMessage>[] = [
  { messageGroup: 'g' },
  { messageGroup: '订单 1' },
  { keys: ['订单', 'é'], userProperties: { a: '\u{1f4e6}' } },
  { messageGroup: 'g', userProperties: { __SHARDINGKEY: 'own', a: 'v' } },
  { userProperties: { __SHARDINGKEY: 'own' } },
  { liteTopic: 'chat' },
  { priority: 0 },
  { priority: 2 },
  { delayMs: 60_000 },
  { delayLevel: 0 },
  { delayLevel: 3 },
  { deliverAtMs: 5 },
  { isTransactional: true },
  { isTransactional: true, firstCheckAfterMs: 0, producerGroup: 'p' },
  { isTransactional: true, firstCheckAfterMs: 77 },
  { replyTo },
  { replyTo, classicProperties: { CORRELATION_ID: 'own', BUYER_ID: '7' } },
  { classicProperties: { TTL: '1', INSTANCE_ID: '' } },
  { userFlag: 0xffff_fffe },
  { bodyEncoding: 'gzip', body: gzipSync('pay') },
  { body: new Uint8Array(70_000) },
  { tag: 't' },
  { tag: '不|' },
  { keys: ['a', 'b'] },
  { keys: ['a', 'a', ' b  c'] },
  { userProperties: { b: '', 2: 'two', a: 'v' } },
  { userProperties: JSON.parse('{"__proto__":"é"," x":"\\n"}') },
  { traceContext: '' },
  { traceContext: '00-ab-cd-01' },
  { bornHost: '[::1]:80' },
  { messageId: 'é "' },
];
const INVALID: readonly Partial<OutgoingMessage>[] = [
  { topic: 'no name!' },
  { messageId: '' },
  { body: new Uint8Array(0) },
  { tag: '' },
  { keys: [' '] },
  { userProperties: { TAGS: 'x' } },
  { userProperties: { a: '\x02' } },
  { userProperties: { a: 'x'.repeat(40_000) } },
  { bornHost: 'nowhere' },
  { delayMs: 2 ** 50 },
];
const aTrait = fc.oneof(
  { weight: 9, arbitrary: fc.constantFrom(...VALID) },
  fc.constantFrom(...INVALID),
);
const aSend: fc.Arbitrary<SendRequest> = fc
  .record({
    topic: fc.constantFrom('a', 'b'),
    ids: fc.oneof(fc.tuple(fc.nat(3)), fc.array(fc.nat(3), { maxLength: 3 })),
    traits: fc.array(aTrait, { maxLength: 2 }),
    clientId: fc.constantFrom('c1', 'c2', undefined),
    queueId: fc.option(fc.nat(20), { nil: undefined, freq: 2 }),
    isGrpc: fc.boolean(),
  })
  .map(({ topic, ids, traits, ...rest }) => {
    const shared = Object.assign({ topic, isTraced: !rest.isGrpc }, ...traits);
    const messages = ids.map((id) => outgoing({ messageId: `m${id}`, ...shared }));
    return { kind: 'send', messages, ...rest };
  });

test('sends of every kind have the same receipts, records and refusals as drafts and as `send`', async () => {
  let [storedCount, refusedCount] = [0, 0];
  await fc.assert(
    fc.asyncProperty(fc.array(aSend, { minLength: 8, maxLength: 16 }), async (sends) => {
      const [drafted, decoded] = [await openNode(), await openNode()];
      // The second round repeats the first.
      for (const send of [...sends, ...sends]) {
        const want = await decoded.outcomeOf(decoded.gateway, send);
        if (want.code !== undefined) decoded.broker.counters.rejected[want.code]++;
        deepEqual(await drafted.outcomeOf(drafted.batcher, send), want);
        if ('code' in want) refusedCount++;
        else storedCount++;
        if (!('code' in want)) equal(drafted.served.at(-1)?.kind, 'sendDrafts');
      }
      deepEqual(drafted.broker.counters, decoded.broker.counters);
    }),
    { numRuns: 60 },
  );
  ok(storedCount > 400 && refusedCount > 50, `${storedCount} stored, ${refusedCount} refused`);
});

const COPIED: readonly Partial<OutgoingMessage>[] = [
  {},
  { messageGroup: '订单', userProperties: { a: 'v' } },
  { delayLevel: 3 },
  { delayMs: 60_000, userFlag: 7 },
  { deliverAtMs: 5 },
  { isTransactional: true, firstCheckAfterMs: 77, producerGroup: 'p' },
  { traceContext: '00-ab-cd-01' },
  { bodyEncoding: 'gzip', body: gzipSync('pay') },
  { body: new Uint8Array(70_000) },
];

test('the leader copies batches and held messages, and stores what the general encoder writes', async () => {
  const { serve, replica } = await openBroker();
  for (const traits of COPIED) {
    for (const length of [1, 20]) {
      const messages = Array.from({ length }, () => outgoing(traits));
      const request = draftsOf({ messages, clientId: 'c' })!;
      equal(pendingDraftsOf(request)[0]?.request, null);
      const { receipts } = (await serve(request, 'draftsSent')).outcomes[0]!;
      for (const [at, message] of messages.entries()) {
        const stored = (await findMessageAt(replica, receipts[at]!.physicalOffset))!;
        deepEqual(
          encodeMessageRecord({ ...stored, sysFlag: stored.sysFlag & ~SYS_FLAG.held }),
          encodeMessageRecord(storedMessageOf(message, senderOf('c'), stored, stored.storeHost)),
        );
      }
    }
  }
});

test('drafts that no node would write are refused as their send is', async () => {
  const { gateway, outcomeOf, serve } = await openNode();
  const large = { body: new Uint8Array(3_500_000) };
  const cases: readonly (readonly Partial<OutgoingMessage>[])[] = [
    [{ messageGroup: 'g', delayMs: 5 }],
    [{ messageGroup: 'g', isTransactional: true }],
    [{ delayLevel: 1, isTransactional: true }],
    [{ isTransactional: true, firstCheckAfterMs: 2 ** 40 }],
    [{ isTransactional: true, producerGroup: 'p'.repeat(257) }],
    [{ body: new Uint8Array(5_000_000) }],
    [{ messageGroup: 'g' }, { messageGroup: 'h' }],
    [{}, { body: new Uint8Array(0) }],
    [large, large],
    Array(16_385).fill({}),
  ];
  const valid = draftsOf({ messages: [outgoing({})] })!;
  for (const traits of cases) {
    const messages = traits.map((each) => outgoing(each));
    const drafts = Buffer.concat(messages.map((message) => draftOf(message, null)));
    const firstChecks = messages.map(({ firstCheckAfterMs }) => ({ afterMs: firstCheckAfterMs }));
    const sends = [{ ...valid.sends[0]!, count: messages.length, firstChecks }];
    const refusal = await outcomeOf(gateway, { kind: 'send', messages });
    ok('code' in refusal);
    await rejects(serve({ ...valid, drafts, sends }, 'draftsSent'), refusal);
  }
});

test('a batch with a damaged body is refused', async () => {
  const { serve } = await openBroker();
  const body = Buffer.from('pay 100');
  const request = draftsOf({ messages: [outgoing({}), outgoing({ body })] })!;
  const drafts = Buffer.from(request.drafts);
  drafts.write('9', drafts.indexOf(body) + 4);
  await rejects(serve({ ...request, drafts }, 'draftsSent'), { code: 'messageCorrupted' });
});

test('sends of one turn share a request and keep their order, whether the leader copies or decodes them', async () => {
  const traits = fc.array(
    fc.constantFrom({}, {}, { tag: 'é' }, { traceContext: 't' }, { tag: 'a|b' }),
    {
      minLength: 2,
    },
  );
  const { batcher, served, send } = await openNode();
  await send({ messageId: 'creates the topic' });
  await fc.assert(
    fc.asyncProperty(traits, async (all) => {
      served.length = 0;
      const messages = all.map((each) => outgoing(each));
      const answers = await Promise.all(
        messages.map((message) =>
          ask(batcher, { kind: 'send', messages: [message], queueId: 0 }, CONTEXT),
        ),
      );
      const first = answers[0]!.receipts[0]!.queueOffset;
      deepEqual(
        answers.map(({ receipts }) => [receipts[0]?.messageId, receipts[0]?.queueOffset]),
        messages.map(({ messageId }, at) => [messageId, first + at]),
      );
      equal(served.length, 1);
    }),
  );
});

test('a plain gRPC send takes the short form', async () => {
  const { batcher, served, send } = await openNode();
  await send({ messageId: 'creates the topic' });
  for (const traits of [{}, { keys: ['订单'] }, { messageGroup: 'g' }]) {
    const messages = [outgoing(traits)];
    const { receipts } = await ask(batcher, { kind: 'send', messages, isGrpc: true }, CONTEXT);
    const request = served.at(-1);
    ok(request?.kind === 'sendDrafts');
    deepEqual([request.sends.length, receipts[0]?.messageId], [0, messages[0]?.messageId]);
    const again = await ask(batcher, { kind: 'send', messages, isGrpc: true }, CONTEXT);
    // Only the duplicate of a classic send needs a proof.
    deepEqual([again.receipts[0]?.duplicate, again.receipts[0]?.needsProof], [true, undefined]);
  }
});

test('a plain gRPC batch takes the short form, and any other the long one', async () => {
  const { batcher, served, send } = await openNode();
  await send({ messageId: 'creates the topic' });
  const sent = async (messages: readonly OutgoingMessage[]) => {
    const { receipts } = await ask(batcher, { kind: 'send', messages, isGrpc: true }, CONTEXT);
    const request = served.at(-1);
    ok(request?.kind === 'sendDrafts');
    deepEqual(
      receipts.map(({ messageId }) => messageId),
      messages.map(({ messageId }) => messageId),
    );
    return [request.sends.length, ...receipts.map(({ duplicate }) => duplicate)];
  };
  const known = outgoing({});
  deepEqual(await sent([outgoing({}), known]), [0, false, false]);
  deepEqual(await sent([outgoing({}), known, outgoing({})]), [0, false, true, false]);
  deepEqual(await sent([outgoing({}), outgoing({ traceContext: 't' })]), [1, false, false]);
  const large = Array.from({ length: 5 }, () => outgoing({ body: Buffer.alloc(60_000) }));
  deepEqual(await sent(large), [1, ...large.map(() => false)]);
});

test('drafts take the route of their send, and are stored as it is by another broker group', async () => {
  const [drafted, decoded] = [await openNode(), await openNode()];
  const via = (gateway: BrokerGateway) =>
    withOverrides(gateway, {
      call: (request, context) => gateway.call(passedOn(request, 'west'), context),
    });
  await fc.assert(
    fc.asyncProperty(aSend, async (send) => {
      const drafts = draftsOf(send);
      if (drafts !== null) equal(JSON.stringify(routeOf(drafts)), JSON.stringify(routeOf(send)));
      deepEqual(
        await drafted.outcomeOf(drafting(via(drafted.gateway)), send),
        await decoded.outcomeOf(via(decoded.gateway), send),
      );
    }),
    { numRuns: 200 },
  );
});

test('no draft of a batch reaches a topic that the request does not name', async () => {
  const { serve, broker } = await openBroker();
  for (const more of [{}, { liteTopic: 'chat' }]) {
    const [own, other] = [TOPIC, 'other'].map(
      (topic) => draftsOf({ messages: [outgoing({ topic, ...more })] })!,
    );
    const sends = [{ ...own!.sends[0]!, count: 2 }];
    for (const parts of [
      [own!, other!],
      [other!, own!],
    ]) {
      const drafts = Buffer.concat(parts.map((part) => part.drafts));
      await rejects(serve({ ...own!, drafts, sends }, 'draftsSent'), { code: 'messageCorrupted' });
    }
    await rejects(serve({ ...own!, sends }, 'draftsSent'), { code: 'messageCorrupted' });
  }
  equal(broker.counters.sent, 0);
});

for (const [kind, traits] of [
  ['decodes', { replyTo, delayMs: 5 }],
  ['holds', { delayMs: 5 }],
] as const) {
  test(`whatever byte of a draft that the leader ${kind} is changed, it is refused or stored as a valid record`, async () => {
    const { serve, replica } = await openBroker();
    const request = draftsOf({ messages: [outgoing({ ...traits, keys: ['k'] })] })!;
    let refusedCount = 0;
    for (let at = 0; at < request.drafts.length; at++) {
      for (const byte of [0, 1, 2, 0x2d, 0xff]) {
        const drafts = Uint8Array.from(request.drafts).with(at, byte);
        try {
          const { outcomes } = await serve({ ...request, drafts }, 'draftsSent');
          const stored = await findMessageAt(replica, outcomes[0]!.receipts[0]!.physicalOffset);
          encodeMessageRecord(stored!);
        } catch (error) {
          if (!(error instanceof BrokerError)) throw error;
          refusedCount++;
        }
      }
    }
    ok(refusedCount > 0);
  });
}
