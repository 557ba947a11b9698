/** The admission of sends at both ports. Its rule is tested in src/broker/front/admission/. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { MIB } from '../../src/base/sizes.ts';
import { NodeId, Term } from '../../src/base/units.ts';
import { draftsOf } from '../../src/broker/common/drafts.ts';
import { SEND_WINDOW } from '../../src/broker/front/admission/limits.ts';
import {
  BUSY_TEXT,
  type OfferedSend,
  SendAdmission,
  type SendLine,
} from '../../src/broker/front/admission/send-admission.ts';
import { startRemotingEndpoint } from '../../src/broker/front/classic/endpoint.ts';
import { startMessagingEndpoint } from '../../src/broker/front/grpc/endpoint.ts';
import { CODE } from '../../src/broker/front/grpc/status-codes.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { RawClient } from '../grpc/raw-client.ts';
import { aMessage, codeOfAnswer, send, TOPIC } from '../grpc/requests.ts';
import { settled } from '../memory/manual-clock.ts';
import { outgoing } from './broker-fixture.ts';
import { ClassicClient, numberIn, openClassic } from './classic-client.ts';

const { sendMessageV2, getMaxOffset } = REQUEST_CODE;

class WatchedAdmission extends SendAdmission {
  offeredCount = 0;

  override offer(line: SendLine, offered: OfferedSend, nowMs: number): void {
    this.offeredCount++;
    super.offer(line, offered, nowMs);
  }
}

/** Both ports share an admission whose window the test fills, as another producer would. */
async function openPorts(t: TestContext) {
  const fixture = await openClassic(t);
  const { clock, gateway, portOptions } = fixture;
  await fixture.serve({ kind: 'topicPut', topic: 'orders', queueCount: 1 }, 'topicPut');
  let refusedCount = 0;
  const admission = new WatchedAdmission(clock, { onRefusal: () => refusedCount++ });
  const classicPort = await startRemotingEndpoint({ ...portOptions, admission });
  const names = { clusterName: 'test', groupId: 'broker-a', nodeId: NodeId('n1') };
  const listener = { listenAddress: '127.0.0.1:0', advertisedAddress: null };
  const grpcPort = await startMessagingEndpoint({
    ...names,
    ...listener,
    admission,
    clock,
    gateway,
  });
  const classic = await ClassicClient.connect(Number(classicPort.address.split(':')[1]));
  const grpc = new RawClient(grpcPort.address, 'producer');
  t.after(async () => {
    classic.close();
    grpc.close();
    const closing = Promise.all([classicPort.close(), grpcPort.close()]);
    await clock.advanceSettling(60_000);
    await closing;
  });
  // The end of the large send also frees the room of the small ones before it.
  const fill = () => {
    for (let bytes = 0; bytes < SEND_WINDOW.sizeBytesMin; bytes += SEND_WINDOW.sendBytes)
      admission.begin(0, clock.monotonicMs());
    return admission.begin(SEND_WINDOW.sizeBytesMax, clock.monotonicMs());
  };
  let other = fill();
  return {
    admission,
    classic,
    grpc,
    untilOffered: async (count: number) => {
      while (admission.offeredCount < count) await settled();
    },
    /** The node stores the other producer's sends until it refuses one, and never has room. */
    workUntilRefusal: () => {
      while (refusedCount === 0) {
        clock.advance(10);
        const next = fill();
        admission.end(other, true);
        other = next;
      }
    },
    makeRoom: () => {
      admission.end(other, true);
      return clock.advanceSettling(1);
    },
    storedCount: async () =>
      numberIn(await classic.ask(getMaxOffset, { topic: 'orders', queueId: 0 }), 'offset'),
  };
}

function fieldsOf(id: string) {
  const i = `UNIQ_KEY\x01${id}\x02`;
  return { a: 'app', b: 'orders', c: 'TBW102', d: 4, e: 0, f: 0, g: 1, h: 0, i };
}

test('classic sends of every form wait in their order, and other requests do not', async (t) => {
  const { classic, makeRoom, storedCount, untilOffered } = await openPorts(t);
  const answers = (['json', 'binary', 'json'] as const).map((form, at) => {
    classic.form = form;
    return classic.ask(sendMessageV2, fieldsOf(`A${at}`), 'paid');
  });
  await untilOffered(3);
  equal(await storedCount(), 0);
  await makeRoom();
  const offsets = (await Promise.all(answers)).map((answer) => numberIn(answer, 'queueOffset'));
  deepEqual(offsets, [0, 1, 2]);
});

test('a classic send that has waited too long is busy in its own form, and a one-way send is stored', async (t) => {
  const { classic, makeRoom, storedCount, untilOffered, workUntilRefusal } = await openPorts(t);
  const answers = (['json', 'binary'] as const).map((form, at) => {
    classic.form = form;
    return classic.ask(sendMessageV2, fieldsOf(`A${at}`), 'paid');
  });
  classic.tell(sendMessageV2, fieldsOf('B'), 'noted');
  await untilOffered(3);
  workUntilRefusal();
  deepEqual(
    (await Promise.all(answers)).map(({ code, form, remark }) => [code, form, remark]),
    ['json', 'binary'].map((form) => [RESPONSE_CODE.systemBusy, form, BUSY_TEXT]),
  );
  await makeRoom();
  equal(await storedCount(), 1);
});

test('a gRPC send waits, and other calls do not', async (t) => {
  const { grpc, makeRoom, storedCount, untilOffered } = await openPorts(t);
  const sending = send(grpc, aMessage());
  await untilOffered(1);
  equal(codeOfAnswer(await grpc.call('queryRoute', { topic: TOPIC })), CODE.ok);
  equal(await storedCount(), 0);
  await makeRoom();
  equal(codeOfAnswer(await sending), CODE.ok);
});

test('a gRPC send that has waited too long is busy, and a large one is then refused before its upload', async (t) => {
  const { admission, grpc, makeRoom, storedCount, untilOffered, workUntilRefusal } =
    await openPorts(t);
  const sending = grpc.call('sendMessage', { messages: [aMessage()] }, 20_000);
  await untilOffered(1);
  workUntilRefusal();
  const { status } = await sending;
  deepEqual([status?.code, status?.message], [CODE.tooManyRequests, BUSY_TEXT]);
  const large = await send(grpc, aMessage({}, { body: Buffer.alloc(MIB) }));
  deepEqual([codeOfAnswer(large), admission.offeredCount], [CODE.tooManyRequests, 1]);
  await makeRoom();
  equal(await storedCount(), 0);
});

test('the leader does not store a forwarded send whose time is up, or whose node has gone', async (t) => {
  const { ownGateway, serve } = await openClassic(t);
  await serve({ kind: 'topicPut', topic: 'orders', queueCount: 1 }, 'topicPut');
  const forward = async (messageId: string, remainingMs: number, signal: AbortSignal) => {
    const request = draftsOf({ messages: [outgoing({ messageId, topic: 'orders' })] })!;
    const call = { request, remainingMs, hops: 1, leaderTerm: Term(1), retried: false };
    return (await ownGateway.answer(call, signal)).kind;
  };
  const { signal } = new AbortController();
  equal(await forward('late', 0, signal), 'failure');
  equal(await forward('gone', 1_000, AbortSignal.abort()), 'failure');
  equal(await forward('awaited', 1_000, signal), 'answer');
  const { topic } = await serve({ kind: 'topicDescribe', topic: 'orders' }, 'topic');
  equal(topic.queues[0]?.nextOffset, 1);
});

test('a send whose time runs out while it waits at the leader is not stored', async (t) => {
  const { broker, serve } = await openClassic(t);
  // It waits for the creation of its topic.
  const request = { kind: 'send', messages: [outgoing({ topic: 'new' })] } as const;
  const call = { remainingMs: 0, signal: new AbortController().signal, isRetry: false };
  await rejects(broker.serve(request, call), { code: 'timeout' });
  const { topic } = await serve({ kind: 'topicDescribe', topic: 'new' }, 'topic');
  deepEqual(new Set(topic.queues.map(({ nextOffset }) => nextOffset)), new Set([0]));
});
