/** Which requests the client makes, and where, against nodes that answer by a script. */
import { deepEqual, equal, fail, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import type { SendMessageRequest, Status } from '../../protocol/grpc-v2/types.ts';
import { serviceDefinition } from '../../protocol/schema.ts';
import { SENDS } from './limits.ts';
import { MessagingClient } from './messaging-client.ts';
import { OK } from './messaging-error.ts';
import type { Channel } from './node-channel.ts';

const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
const BUSY = { code: 42_900, message: 'busy' };
const TIMEOUT = { code: 50_400, message: 'no commit in time' };
const EMPTY = { code: 41_302, message: 'empty' };

interface Sent {
  readonly address: string;
  readonly bodies: readonly string[];
  readonly ids: readonly string[];
}

/** Each broker group has the nodes 1 to 3, and node 2 leads. */
function scene(groups = ['a']) {
  const clock = new ManualClock();
  const sent: Sent[] = [];
  const polls: { readonly address: string; readonly count: number; give(count: number): void }[] =
    [];
  const acks: number[] = [];
  const script = { route: OK, answer: (_: Sent): Status | Promise<Status> => OK };
  const brokerGroups = groups.map((name) => {
    const nodes = [1, 2, 3].map((at) => ({ name: `n${at}`, address: `${name}:${at}` }));
    return { name, nodes, leader: 'n2', takesSends: true, hasOrder: false, queueIds: [] };
  });
  const channelTo = (address: string) => ({
    async call(method: string, request: Buffer & { readonly entries: readonly object[] }) {
      if (method === 'queryRoute')
        return {
          status: script.route,
          messageQueues: [{}],
          brokerGroups,
          fixedQueueCount: 0,
          batchSizeMax: 1_024,
        };
      if (method === 'ackMessage') acks.push(request.entries.length);
      if (method !== 'sendMessage') return { status: OK, entries: [] };
      const { messages } = METHODS[method]!.requestDeserialize(request) as SendMessageRequest;
      const ids = messages.map(({ systemProperties }) => systemProperties!.messageId);
      sent.push({ address, ids, bodies: messages.map(({ body }) => body.toString()) });
      return { status: await script.answer(sent.at(-1)!), entries: [] };
    },
    collect: (_: string, { batchSize }: { readonly batchSize: number }) =>
      new Promise((resolve) => {
        const message = {
          userProperties: {},
          body: Buffer.from('x'),
          systemProperties: null,
          topic: null,
        };
        const give = (count: number) => resolve(Array(count).fill({ status: OK, message }));
        polls.push({ address, count: batchSize, give });
      }),
    close: () => {},
  });
  let idCount = 0;
  const mq = new MessagingClient({
    clock,
    seeds: ['a:1'],
    timeoutMs: 10_000,
    clientId: 'c',
    newId: () => `id${idCount++}`,
    openChannel: (address) => channelTo(address) as unknown as Channel,
    warn: fail,
    onUnheard: fail,
  });
  const send = (body: string | Buffer, more = {}) => mq.send({ topic: 't', body, ...more });
  const ends = async (sends: readonly Promise<unknown>[], ms = 0) => {
    const all = Promise.allSettled(sends);
    await clock.advanceSettling(ms);
    return (await all).map((end) => (end.status === 'fulfilled' ? 'ok' : end.reason.reason));
  };
  return { acks, clock, ends, mq, polls, script, send, sent };
}

test('the sends of a turn go to the leader in one request, whatever their message groups', async () => {
  const { ends, send, sent } = scene();
  const sends = Array.from({ length: 100 }, (_, at) =>
    send('x', at < 50 && { messageGroup: `g${at % 10}` }),
  );
  deepEqual(new Set(await ends(sends)), new Set(['ok']));
  deepEqual(
    sent.map(({ address, ids }) => [address, ids.length]),
    [['a:2', 100]],
  );
});

test('the client follows the leader that an answer names', async () => {
  const { ends, script, send, sent } = scene();
  script.answer = () => ({ ...OK, leader: 'n3' });
  for (const body of 'xy') await ends([send(body)]);
  deepEqual(
    sent.map(({ address }) => address),
    ['a:2', 'a:3'],
  );
});

test('a message group has one part on its way, and the next carries all that has waited', async () => {
  const { clock, ends, script, send, sent } = scene();
  script.answer = () => new Promise((resolve) => clock.setTimer(10, () => resolve(OK)));
  const sends = [];
  for (const body of '123') {
    sends.push(send(body, { messageGroup: 'g' }));
    await clock.advanceSettling(1);
  }
  await ends(sends, 100);
  deepEqual(
    sent.map(({ bodies }) => bodies),
    [['1'], ['2', '3']],
  );
});

test('sends behind a request share the next, which a silent node delays only briefly', async () => {
  const { clock, ends, script, send, sent } = scene();
  const bodiesSent = () => sent.map(({ bodies }) => bodies.join(''));
  const answers: (() => void)[] = [];
  script.answer = () => new Promise((resolve) => answers.push(() => resolve(OK)));
  const sends: Promise<unknown>[] = [];
  const sendEachMs = async (bodies: string) => {
    for (const body of bodies) {
      sends.push(send(body));
      await clock.advanceSettling(1);
    }
  };
  await sendEachMs('123');
  deepEqual(bodiesSent(), ['1']);
  answers[0]!();
  await clock.advanceSettling(0);
  deepEqual(bodiesSent(), ['1', '23']);
  await sendEachMs('45');
  await clock.advanceSettling(SENDS.gatherMsMax - 2);
  deepEqual(bodiesSent(), ['1', '23', '45']);
  for (const answer of answers) answer();
  deepEqual(new Set(await ends(sends)), new Set(['ok']));
});

test('after a refusal as busy it waits, ever longer, and asks the leader again until its deadline', async () => {
  const { clock, ends, script, send, sent } = scene();
  script.answer = () => (clock.monotonicMs() < 2_000 ? BUSY : OK);
  deepEqual(await ends([send('x')], 5_000), ['ok']);
  ok(sent.length > 5 && sent.length < 15, String(sent.length));
  deepEqual(new Set(sent.map(({ address, ids }) => address + ids)), new Set(['a:2id0']));
  script.answer = () => BUSY;
  const refused = rejects(send('y'), { reason: 'busy', isInDoubt: false });
  await clock.advanceSettling(10_000);
  await refused;
});

test('a send in doubt stays in its broker group with its id, also when it is regrouped', async () => {
  const { ends, script, send, sent } = scene(['a', 'b']);
  script.answer = ({ bodies }) => (sent.length <= 3 ? TIMEOUT : bodies.includes('') ? EMPTY : OK);
  deepEqual(
    await ends(
      ['1', '', '3', '4'].map((body) => send(body)),
      1_000,
    ),
    ['ok', 'refused', 'ok', 'ok'],
  );
  equal(new Set(sent.map(({ address }) => address[0])).size, 1);
  deepEqual(new Set(sent.flatMap(({ ids }) => ids)), new Set(sent[0]?.ids));
});

test('a refusal after an attempt without an answer leaves the send in doubt', async () => {
  const { clock, script, send, sent } = scene();
  script.answer = () => (sent.length === 1 ? TIMEOUT : BUSY);
  const refused = rejects(send('x'), { reason: 'busy', isInDoubt: true });
  await clock.advanceSettling(10_000);
  await refused;
});

test('a send that joins a failing query for the route has its own time', async () => {
  const { clock, ends, script, send } = scene();
  script.route = TIMEOUT;
  const first = rejects(send('early'), { reason: 'unavailable', isInDoubt: false });
  await clock.advanceSettling(9_000);
  const late = send('late');
  await clock.advanceSettling(2_000);
  await first;
  script.route = OK;
  deepEqual(await ends([late], 1_000), ['ok']);
});

test('a body that changes after the call is sent as it was', async () => {
  const { ends, send, sent } = scene();
  const body = Buffer.from('first');
  const sending = send(body);
  body.write('later');
  await ends([sending]);
  deepEqual(sent[0]?.bodies, ['first']);
});

test('a producer that is too fast waits, and for longer than the timeout while its topic moves', async () => {
  const { clock, ends, mq, script, send, sent } = scene();
  script.answer = () => new Promise((resolve) => clock.setTimer(2_000, () => resolve(OK)));
  const sends = Array.from({ length: 8 * SENDS.openCountMax }, () => send('x'));
  let isReady = false;
  void mq.ready().then(() => {
    isReady = true;
  });
  await clock.advanceSettling(1_000);
  deepEqual([sent.flatMap(({ ids }) => ids).length, isReady], [SENDS.openCountMax, false]);
  deepEqual([new Set(await ends(sends, 20_000)), isReady], [new Set(['ok']), true]);
});

test('a consumer polls the leaders of all broker groups, and acknowledges a turn in one request', async () => {
  const { acks, clock, mq, polls } = scene(['a', 'b']);
  mq.consume({ topic: 't', group: 'g', concurrency: 200 }, () => {});
  await clock.advanceSettling(0);
  deepEqual(
    polls.map(({ address, count }) => `${address} ${count}`),
    ['a:2 100', 'b:2 100'],
  );
  polls[0]?.give(100);
  await clock.advanceSettling(0);
  deepEqual(acks, [100]);
  deepEqual(
    polls.slice(2).map(({ address, count }) => `${address} ${count}`),
    ['a:2 150', 'a:2 150'],
  );
});

test('a busy consumer keeps two polls open, also for an odd number of messages', async () => {
  const { clock, mq, polls } = scene();
  mq.consume({ topic: 't', group: 'g', concurrency: 200 }, () => {});
  await clock.advanceSettling(0);
  polls[0]?.give(1);
  await clock.advanceSettling(0);
  deepEqual(
    polls.map(({ count }) => count),
    [200, 101, 100],
  );
});

test('a slow consumer polls for no more than it has handlers free', async () => {
  const { clock, mq, polls } = scene();
  mq.consume({ topic: 't', group: 'g', concurrency: 4 }, () => new Promise(() => {}));
  await clock.advanceSettling(0);
  polls[0]?.give(3);
  await clock.advanceSettling(1_000);
  deepEqual(
    polls.map(({ count }) => count),
    [4, 1],
  );
});
