import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { outgoing, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { ManualClock, settled } from '../../../test/memory/manual-clock.ts';
import { viewOf } from '../../base/bytes.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { DECLINED, DRAFT_RECEIPT, NO_RECEIPTS } from '../../protocol/message-draft.ts';
import { refusedOutcome } from '../../protocol/requests/produce.ts';
import { topicClosed } from '../../protocol/stored-elsewhere.ts';
import { BrokerError, type SendDraftsRequest, type SendResult } from '../common/broker-api.ts';
import { NEVER } from '../common/call-scope.ts';
import { draftsOf, plainIdIn } from '../common/drafts.ts';
import { MOVED_SENDS } from '../common/limits/produce.ts';
import { SendBatcher } from './send-batcher.ts';
import type { AskGroup } from './send-call.ts';

const RECEIPT = {
  messageId: 'm',
  queueId: 0,
  queueOffset: QueueOffset(0),
  physicalOffset: PhysicalOffset(0),
  duplicate: false,
};

function idsIn({ drafts }: SendDraftsRequest): readonly string[] {
  const text = Buffer.from(drafts).toString('latin1');
  return text.match(/<\d+>/g) ?? [];
}

function answerOfClosed(request: SendDraftsRequest) {
  const ids = idsIn(request);
  if (request.sends.length > 0) {
    const outcomes = ids.map(() => refusedOutcome(topicClosed(TOPIC, 'open')));
    return { kind: 'draftsSent', receipts: NO_RECEIPTS, outcomes };
  }
  const receipts = new Uint8Array(ids.length * DRAFT_RECEIPT.sizeBytes);
  for (const at of ids.keys()) viewOf(receipts).setUint32(at * DRAFT_RECEIPT.sizeBytes, DECLINED);
  return { kind: 'draftsSent', receipts, outcomes: [] };
}

function batcherOfOwnTopic(groupId: string, ask: AskGroup) {
  return new SendBatcher({
    groupId,
    clock: new ManualClock(),
    soon: queueMicrotask,
    layout: () => null,
    hasOrderHomes: () => true,
    storesHere: () => true,
    locate: async () => groupId,
    ask,
    onRefusal: () => {},
  });
}

test('sends keep their order when their broker group has closed the topic, and this node has not heard of it', async () => {
  const aStep = fc.oneof(fc.record({ isPlain: fc.boolean() }), fc.record({ answered: fc.nat() }));
  const property = fc.asyncProperty(fc.array(aStep, { maxLength: 12 }), async (steps) => {
    const [sent, stored]: [string[], string[]] = [[], []];
    const unanswered: (() => void)[] = [];
    const ask = async (brokerGroup: string, request: SendDraftsRequest) => {
      if (brokerGroup === 'open') stored.push(...idsIn(request));
      await new Promise<void>((resolve) => unanswered.push(resolve));
      if (brokerGroup === 'closed') return answerOfClosed(request);
      const outcomes = idsIn(request).map(() => ({ receipts: [RECEIPT], message: '', number: 0 }));
      return { kind: 'draftsSent', receipts: NO_RECEIPTS, outcomes };
    };
    const batcher = batcherOfOwnTopic('closed', ask as AskGroup);
    const send = (isPlain: boolean): void => {
      const messageId = `<${sent.length}>`;
      const { drafts, sends } = draftsOf({ messages: [outgoing({ messageId })] })!;
      const context = { deadlineAtMonotonicMs: Number.MAX_SAFE_INTEGER, signal: NEVER };
      const encoded = { topic: TOPIC, drafts, drafted: sends[0]!, quotaUser: undefined, context };
      sent.push(messageId);
      batcher.add({ ...encoded, plainId: isPlain ? plainIdIn(drafts) : null, onResult: () => {} });
    };
    for (const step of steps) {
      if ('isPlain' in step) send(step.isPlain);
      else unanswered.splice(step.answered % (unanswered.length || 1), 1)[0]?.();
      await settled();
    }
    for (; unanswered.length > 0; await settled()) unanswered.pop()?.();
    deepEqual(stored, sent);
  });
  await fc.assert(property);
});

test('a declined send fails if a later one for its queue was stored, in whichever order the answers come', async () => {
  for (const order of [
    [0, 1],
    [1, 0],
  ]) {
    const [answers, results]: [(() => void)[], unknown[]] = [[], []];
    // The topic is missing for the first call. The second creates it.
    const ask = async (_: string, request: SendDraftsRequest) => {
      if (answers.length < 2) await new Promise<void>((resolve) => answers.push(resolve));
      if (request.sends.length === 0) return answerOfClosed(request);
      const outcomes = idsIn(request).map(() => ({ receipts: [RECEIPT], message: '', number: 0 }));
      return { kind: 'draftsSent', receipts: NO_RECEIPTS, outcomes };
    };
    const batcher = batcherOfOwnTopic('own', ask as AskGroup);
    for (const [at, queueId] of [0, undefined, 0].entries()) {
      const { drafts, sends } = draftsOf({
        messages: [outgoing({ messageId: `<${at}>` })],
        queueId,
      })!;
      const context = { deadlineAtMonotonicMs: Number.MAX_SAFE_INTEGER, signal: NEVER };
      const encoded = { topic: TOPIC, drafts, drafted: sends[0]!, quotaUser: undefined, context };
      const onResult = (result: SendResult) => {
        results[at] = result instanceof BrokerError ? result.reason?.code : 'stored';
      };
      batcher.add({ ...encoded, plainId: at < 2 ? plainIdIn(drafts) : null, onResult });
      if (at > 0) await settled();
    }
    for (const at of order) {
      answers[at]!();
      await settled();
    }
    deepEqual(results, ['sendOvertaken', 'stored', 'stored']);
  }
});

function ownedElsewhere() {
  const clock = new ManualClock();
  const calls: { ids: readonly string[]; answer: () => void }[] = [];
  const queue = { spans: [], own: [], open: null, epoch: 0, owner: 'owner' };
  const names = { topic: TOPIC, topicId: 't', home: 'owner' };
  const placement = {
    ...names,
    fixedCount: 4,
    orderedCount: 0,
    spans: [],
    closed: [],
    stopped: [],
  };
  const ask = async (_: string, request: SendDraftsRequest) => {
    const ids = idsIn(request);
    await new Promise<void>((answer) => calls.push({ ids, answer }));
    const outcomes = ids.map(() => ({ receipts: [RECEIPT], message: '', number: 0 }));
    return { kind: 'draftsSent', receipts: NO_RECEIPTS, outcomes };
  };
  const batcher = new SendBatcher({
    groupId: 'entry',
    clock,
    soon: queueMicrotask,
    layout: () => ({ placement, queues: [queue, queue, queue, queue] }),
    hasOrderHomes: () => true,
    storesHere: () => true,
    locate: async () => 'entry',
    ask: ask as AskGroup,
    onRefusal: () => {},
  });
  const send = (number: number, queueId: number, topic = TOPIC) => {
    const messages = [outgoing({ messageId: `<${number}>`, topic })];
    const { drafts, sends } = draftsOf({ messages, queueId })!;
    const context = {
      deadlineAtMonotonicMs: clock.monotonicMs() + 60_000 + 100 * number,
      signal: NEVER,
    };
    const encoded = { topic, drafts, drafted: sends[0]!, quotaUser: undefined, context };
    batcher.add({ ...encoded, plainId: null, onResult: () => {} });
    return settled();
  };
  return { clock, calls, send, sent: () => calls.map(({ ids }) => ids.join('')) };
}

test('sends to the queues of another broker group leave together when the previous call is answered', async () => {
  const { calls, send, sent } = ownedElsewhere();
  for (const number of [0, 1, 2, 4]) await send(number, number % 4);
  deepEqual(sent(), ['<0>']);
  calls[0]!.answer();
  await settled();
  deepEqual(sent(), ['<0>', '<1><2><4>']);
});

test('a stalled call holds up no other topic, other queues only briefly, and its own queue until it ends', async () => {
  const { clock, send, sent } = ownedElsewhere();
  for (const number of [0, 1, 4]) await send(number, number % 4);
  await send(5, 0, 'other');
  deepEqual(sent(), ['<0>', '<5>']);
  await clock.advanceSettling(MOVED_SENDS.gatherMsMax);
  deepEqual(sent(), ['<0>', '<5>', '<1>']);
});
