/** A log with every command of feature levels 1 and 2 that leaves rows in each of their tables. */
import type { DedupWindowBounds } from '../../src/store/state/tables/messages/dedup-window.ts';
import { messageRecord, type TestLog, type TestMessage } from '../store/command-log.ts';
import { acknowledge, admin, deliver, ENTRIES, message, topicPut } from './sample-commands.ts';

/** Numbers without their units, as literals are. */
type Plain = object;
type Entry = (log: TestLog) => readonly Plain[];

/** The hash index writes its first rows at message 65,536. The usual window would keep the journal of them all. */
export const SMALL_WINDOW: DedupWindowBounds = { countMin: 32, countMax: 200, ageMsMax: 600_000 };

/** 65,408 messages. Each entry discards the one before it, and is large enough to trim the rows of that one. */
const filler = [15, 14, 13, 12, 11, 10, 9, 8, 7].map((bits): Entry => {
  const first = 2 ** 16 - 2 ** (bits + 1);
  return (log) => [
    {
      kind: 'advanceLogStart',
      physicalOffset: log.nextPayloadOffset - 64,
      firstIndex: log.lastIndex + 1,
      reason: 'size',
      storeTimestampMs: 2_000,
      atMs: 5_000,
    },
    ...Array.from({ length: 2 ** bits }, (_, i) => {
      return { topic: 'filler', queueId: 0, queueOffset: first + i, messageId: `f${first + i}` };
    }),
  ];
});

const heldMessage = (messageId: string): TestMessage => ({
  topic: 'held',
  queueId: 0,
  queueOffset: 0,
  messageId,
  keys: 'h',
  isHeld: true,
});
const HELD_SIZE_BYTES = messageRecord(heldMessage('h0')).length;
const hold = (messageId: string, holdKind: number): Entry => {
  const command = { kind: 'hold', topic: 'held', holdKind, dueMs: 90_000 };
  return () => [{ ...command, sizeBytes: HELD_SIZE_BYTES }, heldMessage(messageId)];
};

/** Of the held message at the end of the entry `back` places before the next one. */
function holdId(log: TestLog, back: number): number {
  const { payloadOffset, payload } = log.entries.at(-back)!;
  return payloadOffset + payload.length - HELD_SIZE_BYTES;
}

const holds: readonly Entry[] = [
  ...[hold('h1', 1), hold('h2', 2), hold('h3', 2), hold('h4', 1), hold('h5', 2)],
  (log) => [
    { kind: 'holdPostpone', topic: 'held', holdId: holdId(log, 4), dueMs: 95_000 },
    { kind: 'holdPark', topic: 'held', holdId: holdId(log, 3), atMs: 96_000 },
    {
      kind: 'holdEnd',
      topic: 'held',
      holds: [{ holdId: holdId(log, 1) }],
      outcome: 'committed',
      knownUntilMs: 700_000,
    },
    message('held', 0, { messageId: 'h5' }),
    { kind: 'holdMove', topic: 'held', holdId: holdId(log, 2) },
    heldMessage('h4'),
  ],
];

const ordered: readonly Entry[] = [
  () => [
    { kind: 'topicTypesPut', topic: 'fifo', messageTypes: [2, 3] },
    { kind: 'orderBegin', topic: 'fifo' },
    ...[0, 1, 2].map((at) => message('fifo', at, { messageGroup: 'alice' })),
  ],
  () => [
    deliver('fifo', [], {
      autoRenew: true,
      relay: 'boot',
      queues: [
        {
          queueId: 0,
          nextOffset: 3,
          passedCount: 3,
          deliveries: [{ queueOffset: 0, attempt: 1, deliveryId: 'd0' }],
          waiting: [{ orderKey: 7, firstOffset: 1, messageCount: 2 }],
        },
      ],
    }),
    {
      kind: 'changeInvisible',
      group: 'g',
      topic: 'fifo',
      queueId: 0,
      queueOffset: 0,
      deliveryId: 'd0',
      invisibleUntilMs: 99_000,
      newDeliveryId: 'e0',
      isSuspended: true,
      atMs: 6_000,
    },
  ],
  () => [{ kind: 'priorityBegin', topic: 'urgent', priority: 9 }],
  () => [message('urgent', 0), message('urgent', 0, { queueId: 1, messageId: 'u9' })],
];

const liteTopics = (...names: readonly string[]) => names.map((liteTopic) => ({ liteTopic }));
const liteSubscribe = (group: string, clientId: string, more: Plain): Plain => ({
  kind: 'liteSubscribe',
  topic: 'lite',
  group,
  clientId,
  added: [],
  removed: [],
  isGone: false,
  isExclusive: false,
  ...more,
});

const lite: readonly Entry[] = [
  () => [
    ...liteTopics('s1', 's2', 'idle').map((name) => ({
      kind: 'liteBegin',
      topic: 'lite',
      ...name,
    })),
    ...[1, 2, 1].map((liteOrderKey, at) => message('lite', at, { liteOrderKey })),
    { kind: 'topicExpiryPut', topic: 'lite', expiryMs: 3_600_000 },
    { kind: 'groupExclusivePut', group: 'h', isExclusive: true },
  ],
  () => [
    liteSubscribe('g', 'c1', { added: liteTopics('s1', 's2') }),
    liteSubscribe('g', 'c1', { removed: liteTopics('s2') }),
    liteSubscribe('h', 'c1', { added: liteTopics('s1'), isExclusive: true }),
    liteSubscribe('h', 'c2', { added: liteTopics('s1'), isExclusive: true }),
    liteSubscribe('h', 'c1', { isGone: true }),
    { kind: 'liteMove', topic: 'lite', group: 'g', liteTopic: 's1', queueOffset: 2 },
    { kind: 'liteForget', topic: 'lite', liteTopics: liteTopics('idle', 's1') },
  ],
];

const letter = (letterOffset: number): Plain => ({
  deadLetterTopic: 'graves',
  letterQueueId: 0,
  letterOffset,
  atMs: 7_000,
  runId: 'r1',
});
const ofJobs = { group: 'p', topic: 'jobs' };

const groups: readonly Entry[] = [
  () => [0, 1, 2].map((at) => message('jobs', at)),
  () => [deliver('jobs', [0, 1]), { ...acknowledge('jobs', 0), atMs: 6_000 }],
  (log) => [
    {
      kind: 'groupPolicyPut',
      group: 'g',
      deadLetterTopic: 'graves',
      firstDelayMs: 1_000,
      lastDelayMs: 60_000,
    },
    ...[message('graves', 0), message('graves', 1)],
    {
      kind: 'redeliver',
      ...letter(0),
      group: 'g',
      topic: 'jobs',
      queueId: 0,
      queueOffset: 0,
      physicalOffset: log.entries.at(-2)!.payloadOffset,
      attempts: 0,
    },
    { kind: 'deadLetterCopied', ...letter(1) },
  ],
  () => [
    { kind: 'pullSwitch', ...ofJobs, queueIds: [0, 1], isPulled: true, atMs: 7_000 },
    { kind: 'offsetSave', ...ofJobs, queueId: 0, queueOffset: 2, atMs: 7_001 },
    { kind: 'queueLock', ...ofJobs, queueIds: [1], clientId: 'c1', atMs: 7_002, untilMs: 67_000 },
    { kind: 'queueReset', ...ofJobs, queues: [{ queueId: 0, queueOffset: 1 }], isDone: false },
    { kind: 'popModePut', group: 'g', topic: 'jobs', isPop: true, atMs: 7_003 },
    { kind: 'groupPut', group: 'brief', maxAttempts: 3, fifo: false, atMs: 7_004 },
    { kind: 'groupDelete', group: 'brief', withOffsets: true },
  ],
];

const rule = { user: 'app', resource: 1, pattern: 'pay*' };

const operations: readonly Entry[] = [
  () => [
    ...['app', 'brief'].map((user) => {
      return { kind: 'userPut', user, isSuper: false, isEnabled: true, atMs: 8_000 };
    }),
    { kind: 'userSecretPut', user: 'app', sealedSecret: 'sealed' },
    { kind: 'accessRulePut', ...rule, actions: 7, isDenied: false, sources: '10.0.0.0/8' },
    { kind: 'accessRulePut', ...rule, actions: 8, isDenied: true, sources: '' },
    { kind: 'accessRuleTake', ...rule, actions: 1 },
    { kind: 'userDelete', user: 'brief' },
    { kind: 'quotaPut', scope: 'topic', name: 'jobs', measure: 'send-messages', limit: 500 },
  ],
  () => [
    ...[message('imported', 0), message('imported', 1)],
    {
      kind: 'importAdvance',
      topic: 'imported',
      queueId: 0,
      source: 'broker-a',
      sourceQueueId: 3,
      sourceFrom: 10,
      sourceNext: 12,
      count: 2,
    },
  ],
  (log) => [
    { kind: 'topicPurge', topic: 'imported', beforeOffset: log.nextPayloadOffset, atMs: 9_000 },
    { kind: 'topicMaxRetentionPut', topic: 'imported', maxRetentionMs: 86_400_000 },
  ],
];

const TOPICS = ['held', 'fifo', 'lite', 'jobs', 'graves', 'imported', 'hashed'];
/** More rows than one entry purges. */
const WIDE_QUEUE_IDS = Array.from({ length: 260 }, (_, queueId) => queueId);

const entries: readonly Entry[] = [
  ...ENTRIES,
  () => [topicPut('filler', 1), topicPut('urgent', 1), ...TOPICS.map((name) => topicPut(name))],
  ...filler,
  // Indexed as level 1 does it, one of them with an id that is in the window.
  () => [message('a', 7, { keys: 'k1 k2' }), message('a', 8, { messageId: 'a7' })],
  () => [admin({ kind: 'setFeatureLevel', level: 2 })],
  // These fill the first block of the hash index. The frequent key gets a list of its own.
  ...[0, 40, 80].map((first): Entry => {
    const offsets = Array.from({ length: 40 }, (_, i) => first + i);
    return () => offsets.map((at) => message('hashed', at, { keys: `often k${at}` }));
  }),
  ...[...holds, ...ordered, ...lite, ...groups, ...operations],
  () => [
    topicPut('wide', WIDE_QUEUE_IDS.length),
    {
      kind: 'pullSwitch',
      group: 'p',
      topic: 'wide',
      queueIds: WIDE_QUEUE_IDS,
      isPulled: true,
      atMs: 1,
    },
    { kind: 'topicDelete', topic: 'wide' },
  ],
];
export const LEVEL_2_ENTRIES = entries as typeof ENTRIES;
