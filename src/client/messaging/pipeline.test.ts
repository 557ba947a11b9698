import { deepEqual, equal, notEqual, rejects, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { bundleOf, confirmed } from './bundles.ts';
import type { Receipt, ReceivedMessage } from './messages.ts';
import { MessagingError } from './messaging-error.ts';
import { type PipelineHandler, pipelineHandler } from './pipeline.ts';

const RESULT = { topic: 'debits', body: 'd' };

function inputOf(more: Partial<ReceivedMessage> = {}): ReceivedMessage {
  const comeAgainAfter = async () => {};
  const content = { id: 'A', topic: 'payments', body: Buffer.from('p'), sentAt: new Date(1) };
  return { ...content, comeAgainAfter, ...more } as ReceivedMessage;
}

/** @returns the bundles that were sent */
async function run(handle: PipelineHandler, input = inputOf(), failure?: MessagingError) {
  const sent: { count: number; topic?: string; onceKey?: string }[] = [];
  await pipelineHandler({ topic: 'payments', group: 'booking' }, handle, async (all, options) => {
    sent.push({ count: all.length, ...options });
    if (failure !== undefined) throw failure;
  })(input);
  return sent;
}

test('what is published and what is returned are one bundle, whose key stands for the input', async () => {
  const handle: PipelineHandler = (_, publish) => {
    publish(RESULT);
    return [RESULT, RESULT];
  };
  const [first] = await run(handle);
  deepEqual([first?.count, first?.topic], [3, '%BUNDLE%booking']);
  deepEqual(await run(handle, inputOf({ attempt: 2, queueOffset: 9 })), [first]);
  for (const other of [{ body: Buffer.from('q') }, { sentAt: new Date(2) }, { id: 'B' }])
    notEqual((await run(handle, inputOf(other)))[0]?.onceKey, first?.onceKey);
});

test('a run that puts its input off has no results, and none acknowledges or publishes out of turn', async () => {
  deepEqual(await run((input) => input.comeAgainAfter(1).then(() => RESULT)), []);
  await rejects(
    run((input) => (input as ReceivedMessage).ack()),
    /acknowledges its input when/,
  );
  const kept: Parameters<PipelineHandler>[1][] = [];
  await run((_, publish) => void kept.push(publish));
  throws(() => kept[0]!(RESULT), /after its handler had ended/);
});

test("only the conflict of the bundle's own key counts as done", async () => {
  const refusal = (reason: string) =>
    new MessagingError(40_000, 'ONCE_CONFLICT', { status: { code: 40_000, message: '', reason } });
  equal((await run(() => RESULT, inputOf(), refusal('onceKeyConflict'))).length, 1);
  await rejects(
    run(() => RESULT, inputOf(), refusal('bundlePart')),
    /ONCE_CONFLICT/,
  );
});

test('what a bundle cannot hold is refused, and so is the OK of a server without bundles', () => {
  const warn = () => {};
  throws(() => bundleOf([], {}, warn), RangeError);
  throws(() => bundleOf([RESULT], { topic: 'debits' }, warn), /must begin with/);
  throws(() => bundleOf([{ ...RESULT, priority: 1 } as typeof RESULT], {}, warn), /no priority/);
  throws(() => confirmed({ physicalOffset: null } as Receipt), /does not know bundles/);
});
