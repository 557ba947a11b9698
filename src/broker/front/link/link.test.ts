import { deepEqual, equal, rejects } from 'node:assert/strict';
import { Duplex, PassThrough } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { MIB } from '../../../base/sizes.ts';
import { NodeClock } from '../../../io/node/node-clock.ts';
import { BrokerError, type BrokerGateway, type BrokerRequest } from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { SILENT_LOGGER } from '../endpoint-logger.ts';
import { wholeDeparture } from './front-sums.ts';
import { LINK_LIMITS } from './limits.ts';
import { Link } from './link.ts';

interface FrontSide {
  note(text: string): void;
}

const CONTEXT = { deadlineAtMonotonicMs: Number.MAX_SAFE_INTEGER / 2, signal: NEVER };
const SEEN = { kind: 'clientSeen', clientId: 'c' } as const;

/** What the node writes waits in `toFront` until the front reads it. */
function linked(t: TestContext, call: BrokerGateway['call']) {
  const [toNode, toFront] = [new PassThrough(), new PassThrough()];
  const notes: string[] = [];
  const common = { clock: new NodeClock(), logger: SILENT_LOGGER, onClose: () => undefined };
  const frontStream = Duplex.from({ readable: toFront, writable: toNode });
  const node = new Link<object, FrontSide>({
    ...common,
    stream: Duplex.from({ readable: toNode, writable: toFront }),
    answers: {},
    call,
  });
  const answers = { note: (text: string) => void notes.push(text) };
  const front = new Link<FrontSide, object>({
    ...common,
    stream: frontStream,
    answers,
    call: null,
  });
  t.after(() => node.close());
  return { node, front, frontStream, notes };
}

function draftsOf(sizeBytes: number): BrokerRequest {
  const drafts = Buffer.alloc(sizeBytes);
  return { kind: 'sendDrafts', topics: ['t'], drafts, quotaUsers: [], sends: [] };
}

test('what the node tells before it answers is known to the caller', async (t) => {
  const { node, front, notes } = linked(t, async () => {
    node.tell('note', 'changed');
    return { kind: 'noted' };
  });
  deepEqual(await front.call(SEEN, CONTEXT).then(() => [...notes]), ['changed']);
});

test('a refusal keeps its code, and a bug fails only its call', async (t) => {
  const errors = [new BrokerError('forbidden', 'No.'), new TypeError('a bug')];
  const { front } = linked(t, () => Promise.reject(errors.shift()));
  await rejects(front.call(SEEN, CONTEXT), { code: 'forbidden', message: 'No.' });
  await rejects(front.call(SEEN, CONTEXT), { code: 'internal' });
});

test('a cancelled call is cancelled at the node, and its answer still comes', async (t) => {
  const { front } = linked(
    t,
    (_, { signal }) =>
      new Promise((resolve) => signal.addEventListener('abort', () => resolve({ kind: 'noted' }))),
  );
  const caller = new AbortController();
  const answer = front.call(SEEN, { ...CONTEXT, signal: caller.signal });
  caller.abort();
  equal((await answer).kind, 'noted');
});

test('when the link closes, the node cancels and the front fails what is open', async (t) => {
  const signals: AbortSignal[] = [];
  const { front, node } = linked(t, (_, { signal }) => new Promise(() => signals.push(signal)));
  const answer = front.call(SEEN, { ...CONTEXT, signal: new AbortController().signal });
  while (signals.length === 0) await turn();
  node.close();
  equal(signals[0]?.aborted, true);
  await rejects(answer, { code: 'timeout' });
});

test('a front refuses calls while too many bytes are unanswered', async (t) => {
  let release = (): void => undefined;
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const { front } = linked(t, () => held.then(() => ({ kind: 'noted' })));
  const large = front.call(draftsOf(LINK_LIMITS.openSizeBytesMax), CONTEXT);
  await rejects(front.call(SEEN, CONTEXT), { code: 'busy' });
  release();
  await large;
  equal((await front.call(SEEN, CONTEXT)).kind, 'noted');
});

test('a node reads no calls of a front that does not read', async (t) => {
  let callCount = 0;
  const { front, frontStream, node } = linked(t, async () => {
    callCount++;
    return { kind: 'noted' };
  });
  frontStream.pause();
  for (let part = 0; part < 8; part++) {
    node.tell('note', 'x'.repeat(LINK_LIMITS.unreadSizeBytesMax / 2 + MIB));
    await turn();
  }
  const answer = front.call(SEEN, CONTEXT);
  for (let turns = 0; turns < 20; turns++) await turn();
  equal(callCount, 0);
  frontStream.resume();
  equal((await answer).kind, 'noted');
});

test('a node has left when all its fronts say so, not before they have heard of it', () => {
  const left = { state: 'left', userCount: 0 } as const;
  const [serving, leaving] = [
    { ...left, state: 'serving' },
    { state: 'leaving', userCount: 2 },
  ] as const;
  deepEqual(wholeDeparture([left, serving], true), { state: 'serving', userCount: 1 });
  deepEqual(wholeDeparture([left, leaving], true), leaving);
  deepEqual(wholeDeparture([left, left], true), left);
  deepEqual(wholeDeparture([left, left], false), serving);
});
