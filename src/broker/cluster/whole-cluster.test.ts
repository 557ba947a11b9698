import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { QueueOffset } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { messageCountOf } from '../../protocol/requests/topics.ts';
import {
  BrokerError,
  type BrokerErrorCode,
  type BrokerResponse,
  type GroupLag,
} from '../common/broker-api.ts';
import type { Gateway } from './gateway.ts';
import type { OtherGroups } from './other-groups.ts';
import { WholeCluster } from './whole-cluster.ts';

type Part = BrokerResponse | BrokerErrorCode;

/** Group `b` is the own one. */
function aCluster(
  parts: Readonly<Record<string, Part>>,
  clock: Clock = new ManualClock(),
): WholeCluster {
  const partOf = (group: string): BrokerResponse => {
    const part = parts[group] as Part;
    if (typeof part === 'string') throw new BrokerError(part, `It is ${part}`);
    return part;
  };
  const gateway: Pick<Gateway, 'answer'> = {
    answer: async ({ group = '' }) => {
      try {
        return { kind: 'answer', response: partOf(group) };
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return { kind: 'failure', code: error.code, message: error.message };
      }
    },
  };
  const others = {
    names: Object.keys(parts).filter((group) => group !== 'b'),
    ask: async (group: string) => partOf(group),
  } as unknown as OtherGroups; // its answers are those of the requests below
  return new WholeCluster({ gateway, groupId: 'b', others, clock });
}

function lags(...groups: readonly (readonly [string, number])[]): BrokerResponse {
  const rest = { inFlightCount: 0, oldestMs: null, topicCount: 1, topics: ['t'] };
  return {
    kind: 'groupLags',
    groups: groups.map(([group, lag]): GroupLag => ({ group, lag, ...rest })),
  };
}

const ask = { kind: 'groupLags' } as const;

test('what several broker groups know of a consumer group is added', async () => {
  const cluster = aCluster({ a: lags(['x', 1], ['y', 2]), b: lags(['y', 5]), c: lags() });
  const { answer, silent } = await cluster.askAll(ask, 1_000);
  deepEqual(
    answer.groups.map(({ group, lag }) => [group, lag]),
    [
      ['x', 1],
      ['y', 7],
    ],
  );
  deepEqual(silent, []);
});

test('a merge that takes long yields to the event loop after each broker group', async () => {
  let [nowMs, yieldCount] = [0, 0];
  const slow: Clock = {
    monotonicMs: () => (nowMs += 100),
    wallMs: () => nowMs,
    setTimer: (_delayMs, onFire) => {
      yieldCount++;
      const immediate = setImmediate(onFire);
      return { cancel: () => clearImmediate(immediate) };
    },
  };
  const cluster = aCluster({ a: lags(['x', 1]), b: lags(['x', 2]), c: lags(['x', 4]) }, slow);
  equal((await cluster.askAll(ask, 1_000)).answer.groups[0]?.lag, 7);
  equal(yieldCount, 2);
});

test('a list without queues counts all messages, also those of an older group that sends its queues', async () => {
  const settings = { permission: 6, messageTypes: [], createdAtMs: 0, minRetentionMs: 0 };
  const listOf = (part: object): BrokerResponse => ({
    kind: 'topicList',
    topics: [{ topic: 't', queueCount: 1, ...settings, queues: [], ...part }],
  });
  const queues = [{ queueId: 0, minOffset: QueueOffset(2), nextOffset: QueueOffset(3) }];
  const parts = {
    a: listOf({ queues }),
    b: listOf({ unlistedCount: 20 }),
    c: listOf({ unlistedCount: 300 }),
  };
  const { answer } = await aCluster(parts).askAll(
    { kind: 'topicList', withoutQueues: true },
    1_000,
  );
  deepEqual(answer.topics.map(messageCountOf), [321]);
});

test('a broker group that does not answer is named, and the others are shown', async () => {
  const cluster = aCluster({ a: 'timeout', b: lags(['y', 5]) });
  const { answer, silent } = await cluster.askAll(ask, 1_000);
  equal(answer.groups.length, 1);
  deepEqual(silent, [{ group: 'a', why: 'It is timeout' }]);
});

test('when nobody answers, the question fails', async () => {
  await rejects(aCluster({ a: 'timeout', b: 'busy' }).askAll(ask, 1_000), BrokerError);
  await rejects(aCluster({ b: 'busy' }).askAll(ask, 1_000), { code: 'busy' });
});

test('what no broker group has is not there, and a group without it is not silent', async () => {
  const request = { kind: 'groupDescribe', group: 'x' } as const;
  const nowhere = aCluster({ a: 'groupNotFound', b: 'groupNotFound' });
  await rejects(nowhere.askAll(request, 1_000), { code: 'groupNotFound' });
  const policy = { maxAttempts: 17, fifo: false, createdAtMs: 0, retry: null };
  const group = { group: 'x', ...policy, queues: [], deadLetterTopic: null, deadLetters: null };
  const somewhere = aCluster({ a: 'groupNotFound', b: { kind: 'group', group } });
  deepEqual((await somewhere.askAll(request, 1_000)).silent, []);
});

test('nothing is called absent while a broker group that may have it is silent', async () => {
  const cluster = aCluster({ a: 'timeout', b: 'groupNotFound' });
  await rejects(cluster.askAll({ kind: 'groupDescribe', group: 'x' }, 1_000), {
    code: 'timeout',
    message: 'Broker group a: It is timeout',
  });
});

test('a broker group that there is not is refused by name', async () => {
  await rejects(aCluster({ b: lags() }).ask('z', ask, 1_000), /There is no broker group z/);
});
