/** Commands of every kind that c32f520 knows, and a log made of them: input of make-fixtures.mjs and of the tests. */

import type { Command } from '../../src/store/state/features/commands.ts';
import type { TestLog, TestMessage } from '../store/command-log.ts';

/** Numbers without their units, as literals are. */
type Plain = object;

const line = {
  atMs: 1_700_000_000_000,
  actor: 'ops',
  action: 'drain n1',
  phase: 'done',
  planHash: 'ab12',
  configIndex: 7,
  details: 'ünï',
};
const tokenHash = new Uint8Array(32).fill(0xa5);
export const admin = (deed: Plain): Plain => ({ kind: 'admin', line, deed });
const NO_LINE = {
  atMs: 0,
  actor: '',
  action: '',
  phase: '',
  planHash: '',
  configIndex: 0,
  details: '',
};

export const topicPut = (topic: string, queueCount = 2): Plain => ({
  kind: 'topicPut',
  topic,
  queueCount,
  permission: 6,
  messageTypes: [1],
  atMs: 1_000,
});
const groupPut = (group: string, fifo: boolean): Plain => ({
  kind: 'groupPut',
  group,
  maxAttempts: 16,
  fifo,
  atMs: 5,
});
export const deliver = (topic: string, offsets: readonly number[], more: Plain = {}): Plain => ({
  kind: 'deliver',
  group: 'g',
  topic,
  clientId: 'c1',
  autoRenew: false,
  attemptId: 'a',
  atMs: 2_000,
  invisibleUntilMs: 32_000,
  relay: '',
  queues: [
    {
      queueId: 0,
      nextOffset: Math.max(...offsets) + 1,
      // Of later programs; absent in the bytes.
      passedCount: 0,
      waiting: [],
      deliveries: offsets.map((queueOffset) => ({
        queueOffset,
        attempt: 1,
        deliveryId: `d${queueOffset}`,
      })),
    },
  ],
  ...more,
});
export const acknowledge = (topic: string, ...offsets: readonly number[]): Plain => ({
  kind: 'acknowledge',
  atMs: undefined,
  group: 'g',
  topic,
  deliveries: offsets.map((queueOffset) => ({
    queueId: 0,
    queueOffset,
    deliveryId: `d${queueOffset}`,
  })),
});
const changeInvisible = (queueOffset: number, newDeliveryId: string | null): Plain => ({
  kind: 'changeInvisible',
  atMs: undefined,
  group: 'g',
  topic: 'a',
  queueId: 0,
  queueOffset,
  deliveryId: `d${queueOffset}`,
  invisibleUntilMs: 99_000,
  newDeliveryId,
  isSuspended: false,
});
const offsetSave = (queueOffset: number): Plain => ({
  kind: 'offsetSave',
  atMs: undefined,
  group: 'g',
  topic: 'a',
  queueId: 0,
  queueOffset,
});
const claim = (index: number): Plain => ({
  kind: 'checkpointClaim',
  index,
  headerCrc: 0xfedcba98,
  stateDigest: '0123456789abcdef',
  firstIndex: 1,
  rangeDigest: 'ab'.repeat(32),
});

const samples: readonly Plain[] = [
  topicPut('orders'),
  { kind: 'topicPut', topic: '', queueCount: 0, permission: 0, messageTypes: [], atMs: 0 },
  { ...topicPut('größe', 1_000), permission: 2, messageTypes: [1, 2, 300], atMs: 2 ** 53 - 1 },
  { kind: 'topicDelete', topic: 'orders' },
  { kind: 'topicDelete', topic: '' },
  groupPut('g', true),
  { kind: 'groupPut', group: '', maxAttempts: 0, fifo: false, atMs: 0 },
  deliver('a', [0, 2, 2 ** 40]),
  deliver('a', [1], { autoRenew: true, attemptId: '', clientId: '', queues: [] }),
  deliver('a', [1], {
    queues: [{ queueId: 0, nextOffset: 0, deliveries: [], passedCount: 0, waiting: [] }],
  }),
  acknowledge('a', 0, 1, 2 ** 33),
  acknowledge('a'),
  changeInvisible(4, null),
  changeInvisible(4, 'd5'),
  offsetSave(0),
  offsetSave(2 ** 52),
  {
    kind: 'advanceLogStart',
    physicalOffset: 65_600,
    firstIndex: 12,
    reason: 'age',
    storeTimestampMs: 0,
    atMs: 9,
  },
  { kind: 'topicRetentionPut', topic: 'orders', minRetentionMs: 86_400_000 },
  { kind: 'checkpoint', atMs: 12 },
  claim(41),
  admin({ kind: 'note' }),
  { kind: 'admin', line: NO_LINE, deed: { kind: 'note' } },
  admin({ kind: 'takeLock', operationId: 'o1', steal: true }),
  admin({ kind: 'releaseLock', operationId: 'o1' }),
  admin({ kind: 'drain', nodeId: 'n1' }),
  admin({ kind: 'undrain', nodeId: 'n1' }),
  admin({ kind: 'issueToken', nodeId: 'n4', tokenHash, expiresAtMs: 77 }),
  admin({ kind: 'useToken', nodeId: 'n4', tokenHash, storeUuid: 's4' }),
  admin({ kind: 'retire', nodeId: 'n3', storeUuid: '', raftAddress: 'h:1' }),
  admin({ kind: 'setFeatureLevel', level: 1 }),
];
export const COMMANDS = samples as readonly Command[];

export const message = (
  topic: string,
  queueOffset: number,
  more: Partial<TestMessage> = {},
): Plain => ({
  topic,
  queueId: 0,
  queueOffset,
  messageId: `${topic}${queueOffset}`,
  storeTimestampMs: 1_000 + queueOffset,
  ...more,
});

/** Of the header of an entry that is there already. */
function startAt(log: TestLog, index: number): Plain {
  const entry = log.entries[index - 1]!; // the caller has appended it
  return {
    kind: 'advanceLogStart',
    physicalOffset: entry.payloadOffset - 64,
    firstIndex: index,
    reason: 'size',
    storeTimestampMs: 1_003,
    atMs: 3_000,
  };
}

/** Records of each entry; what they say may depend on the log before them. */
const entries: readonly ((log: TestLog) => readonly Plain[])[] = [
  () => [topicPut('a'), topicPut('b'), topicPut('c', 1)],
  () => [groupPut('g', true), groupPut('h', false)],
  () => [0, 1, 2, 3].map((at) => message('a', at, { keys: 'k1 k2', tag: 't' })),
  () => [message('b', 0), message('b', 1), message('c', 0, { keys: 'x'.repeat(300) })],
  () => [deliver('a', [0, 1, 2]), deliver('b', [0, 1], { autoRenew: true })],
  () => [acknowledge('a', 0, 7), acknowledge('nowhere', 1)],
  () => [changeInvisible(1, 'e1'), changeInvisible(2, null), changeInvisible(3, null)],
  () => [
    { kind: 'topicDelete', topic: 'b' },
    { kind: 'topicDelete', topic: 'b' },
  ],
  () => [
    topicPut('b', 4),
    topicPut('a', 1),
    { kind: 'topicRetentionPut', topic: 'a', minRetentionMs: 5 },
  ],
  () => [message('b', 0), message('a', 4, { messageId: 'a1' }), message('a', 5)],
  () => samples.slice(20),
  () => [{ kind: 'checkpoint', atMs: 4_000 }],
  () => [claim(11), claim(3)],
  (log) => [startAt(log, 5), startAt(log, 4)],
  () => [deliver('a', [4, 5]), { ...offsetSave(5), group: 'h' }, { ...offsetSave(0), topic: 'b' }],
  () => [message('a', 6), message('c', 1)],
];
export const ENTRIES = entries as readonly ((log: TestLog) => readonly (Command | TestMessage)[])[];
