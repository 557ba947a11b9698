/** Requests and answers of every kind that c32f520 knows: input of make-fixtures.mjs and of the tests. */

/** Numbers without their units, as literals are. */
type Plain = object;

const contents = {
  topic: 'ns%orders',
  messageId: '01AB',
  body: new Uint8Array([0, 1, 255]),
  keys: ['a', 'ü'],
  bodyEncoding: 'gzip',
  tag: 'T',
  userProperties: { trace: 'x', empty: '' },
  bornTimestampMs: 1_700_000_000_000,
  bornHost: '[::1]:8081',
  traceContext: '',
};
const bare = {
  topic: 'orders',
  messageId: '',
  body: new Uint8Array(200),
  keys: [],
  tag: null,
  bodyEncoding: 'identity',
  userProperties: {},
  bornTimestampMs: 0,
  bornHost: '',
  traceContext: null,
};
const place = { queueId: 300, queueOffset: 2 ** 40 };
const given = { ...place, attempt: 2, handle: 'h', invisibleMs: 30_000, storeHost: '10.0.0.1:1' };
const delivered = { ...contents, ...given, storeTimestampMs: 5 };
const topic = {
  topic: 'orders',
  queueCount: 2,
  permission: 6,
  messageTypes: [1, 300],
  createdAtMs: 9,
  minRetentionMs: 0,
  queues: [{ queueId: 1, minOffset: 0, nextOffset: 2 ** 33 }],
};
const group = {
  group: 'g',
  maxAttempts: 16,
  fifo: true,
  createdAtMs: 9,
  // Not said by that program.
  retry: null,
  deadLetterTopic: null,
  deadLetters: null,
  queues: [
    {
      topic: 'orders',
      queueId: 0,
      consumerOffset: 1,
      nextOffset: 5,
      inFlightCount: 4,
      lag: 6,
    },
  ],
};
const node = {
  nodeId: 'n1',
  clusterId: 'c',
  groupId: 'g1',
  storeUuid: 'u',
  role: 'leader',
  term: 7,
  leader: 'n1',
  serving: true,
  lastIndex: 9,
  durableIndex: 8,
  commitIndex: 7,
  appliedIndex: 6,
  peers: [
    {
      nodeId: 'n2',
      connected: true,
      raftAddress: 'h:1',
      grpcAddress: 'h:2',
      httpAddress: '',
      matchIndex: 5,
      lagBytes: 0,
    },
    {
      nodeId: 'n3',
      connected: false,
      raftAddress: null,
      grpcAddress: null,
      httpAddress: null,
      matchIndex: null,
      lagBytes: null,
    },
  ],
  disk: {
    syncCount: 3,
    writtenBytes: 2 ** 45,
    oldestPendingMs: 0.5,
    syncMsP50: 0.25,
    syncMsP99: null,
    room: { level: 'low', totalBytes: 9, freeBytes: 1, reserveBytes: 2 },
  },
  log: { firstIndex: 1, keptBytes: 7, install: { phase: 'waiting', index: 4, percent: 50 } },
  scrub: {
    passCount: 1,
    findingCount: 0,
    readBytes: 9,
    passDoneBytes: 1,
    passTotalBytes: 2,
    bytesPerSecond: 1.5,
    lastFinishedAtMs: null,
    isLate: true,
    damage: 'a hole',
  },
  checkpoints: { lastIndex: 5, agreedIndex: null, divergence: null },
  certificate: null,
};
const idle = { ...node, leader: null, peers: [], log: null, scrub: null };

const REQUESTS: readonly Plain[] = [
  { kind: 'send', messages: [contents, bare] },
  { kind: 'send', messages: [bare] },
  {
    kind: 'receive',
    group: 'g',
    topic: 'orders',
    filter: { tags: ['a', 'b'] },
    batchSize: 32,
    invisibleMs: 30_000,
    autoRenew: true,
    waitMs: 20_000,
    clientId: 'c',
    attemptId: 'n1.7',
  },
  { kind: 'ack', group: 'g', topic: 'orders', handles: ['h1', 'h2'] },
  { kind: 'changeInvisible', group: 'g', topic: 'orders', handle: 'h', invisibleMs: 0 },
  { kind: 'deadLetter', group: 'g', topic: 'orders', handle: 'h', messageId: '01AB' },
  { kind: 'topicPut', topic: 'orders', queueCount: 8 },
  { kind: 'topicDelete', topic: 'orders' },
  { kind: 'topicDescribe', topic: 'orders' },
  { kind: 'topicList' },
  { kind: 'groupPut', group: 'g', maxAttempts: 16 },
  { kind: 'groupDescribe', group: 'g' },
  { kind: 'clientSeen', clientId: 'c' },
  { kind: 'clientGone', clientId: 'c' },
  { kind: 'status' },
];

export const BROKER_CALL_SAMPLES = REQUESTS.map((request, i) => {
  return { remainingMs: 2_000.7, hops: i % 2, leaderTerm: i, retried: i % 3 === 0, request };
});

const RESPONSES: readonly Plain[] = [
  {
    kind: 'sent',
    receipts: [{ messageId: '01AB', ...place, physicalOffset: 2 ** 50, duplicate: true }],
  },
  {
    kind: 'received',
    messages: [
      { ...delivered, deadLetterOf: null },
      { ...delivered, ...bare, deadLetterOf: { topic: 'orders', messageId: '01AB' } },
    ],
  },
  { kind: 'acked', outcomes: ['ok', 'staleHandle', 'invalidHandle'] },
  { kind: 'invisibleChanged', handle: 'h' },
  { kind: 'deadLettered' },
  { kind: 'topicPut', created: true },
  { kind: 'topicDeleted', existed: false },
  { kind: 'topic', topic },
  { kind: 'topicList', topics: [topic, { ...topic, messageTypes: [], queues: [] }] },
  { kind: 'groupPut', created: false },
  { kind: 'group', group },
  { kind: 'noted' },
  { kind: 'status', status: node },
  { kind: 'status', status: idle },
];

export const BROKER_REPLY_SAMPLES: readonly Plain[] = [
  ...RESPONSES.map((response) => ({ kind: 'answer', response })),
  { kind: 'failure', code: 'topicNotFound', message: 'Topic "x" does not exist.' },
  { kind: 'notLeader', term: 7, leader: 'n2' },
  { kind: 'notLeader', term: 0, leader: null },
];

const quorum = { voters: ['n1', 'n2'], live: ['n1'], needed: 2, tolerates: -1 };
const plan = {
  hash: 'ab12cd34',
  configIndex: 7,
  action: 'replace n3 n4',
  steps: [
    { kind: 'catchUp', sentence: 'copy', status: 'now', quorums: [quorum], bytes: 2 ** 40 },
    { kind: 'joint', sentence: '', status: 'later', quorums: [quorum, quorum], bytes: null },
  ],
};
const checks = [
  {
    id: 'quorumDuring',
    verdict: 'failed',
    subject: 'n3',
    observed: '1 of 3',
    limit: '2',
    remedy: 'Start n2.',
  },
  { id: 'syncTime', verdict: 'ok', subject: null, observed: '', limit: '', remedy: '' },
];
const catchup = {
  nodeId: 'n4',
  state: 'copying',
  lagBytes: 5,
  logBytes: 2 ** 41,
  bytesPerSecond: 1.5,
  remainingMs: null,
};
const health = {
  nodeId: 'n1',
  storeUuid: 'u',
  version: '0.1.0',
  zone: 'z',
  featureLevelMax: 1,
  state: 'leading',
  uptimeMs: 9,
  wallMs: 1_700_000_000_000,
  term: 7,
  lastIndex: 9,
  durableIndex: 8,
  commitIndex: 7,
  appliedIndex: 6,
  logSizeBytes: 5,
  diskFreeBytes: 4,
  diskTotalBytes: null,
  syncMsP50: 0.25,
  syncMsP99: null,
  isDiskStalled: true,
  loopDelayMsP99: 12.5,
  swapUsedBytes: 0,
  repair: '',
  scrubFinishedAtMs: null,
  refused: '',
  bootCount: 3,
  departure: { state: 'leaving', userCount: 2 },
};
const member = {
  nodeId: 'n1',
  role: 'voter',
  storeUuid: null,
  raftAddress: 'h:1',
  priority: -3,
  isDrained: false,
  isJoining: true,
  isConnected: true,
  isLive: null,
  matchIndex: 5,
  lagBytes: null,
  zone: '',
};
const members = {
  clusterId: 'c',
  groupId: 'g1',
  answeredBy: 'n1',
  isFromLeader: true,
  term: 7,
  leader: 'n1',
  configIndex: 7,
  isCommitted: true,
  voters: ['n1', 'n2'],
  outgoing: [],
  learners: ['n4'],
  removed: ['n3'],
  members: [member],
  featureLevel: 1,
  lock: { operationId: 'o', owner: 'alice@bastion', action: 'add n4', takenAtMs: 5 },
};
const event = {
  sequence: 1,
  logIndex: 7,
  atMs: 5,
  actor: 'alice',
  action: 'add n4',
  phase: 'done',
  planHash: '',
  configIndex: 7,
  details: 'ünï',
};
const ticket = {
  clusterId: 'c',
  groupId: 'g1',
  nodeId: 'n4',
  raftAddress: 'h:4',
  token: 't',
  joinAddresses: ['h:1', 'h:2'],
  expiresAtMs: 2 ** 41,
};
const changed = {
  kind: 'changed',
  state: 'pending',
  sentence: 'n4 copies',
  phase: 'catchUp',
  configIndex: 7,
  plan,
  checks,
  progress: catchup,
  ticket,
};
const join = {
  kind: 'join',
  token: 't',
  nodeId: 'n4',
  storeUuid: 'u',
  raftAddress: 'h:4',
  clusterId: '',
  groupId: 'g1',
};

const ADMIN_REQUESTS: readonly Plain[] = [
  ...['members', 'health', 'check', 'features', 'unlock', 'rollingRestart'].map((kind) => ({
    kind,
  })),
  { kind: 'events', afterSequence: 5, countMax: 100 },
  ...['catchup', 'drain', 'undrain', 'snapshot', 'scrub'].map((kind) => ({ kind, nodeId: 'n1' })),
  { kind: 'add', nodeId: 'n4', raftAddress: 'h:4' },
  { kind: 'promote', nodeIds: ['n4', 'n5'] },
  { kind: 'remove', nodeIds: [] },
  { kind: 'replace', oldNodeId: 'n3', newNodeId: 'n4', raftAddress: '' },
  { kind: 'transfer', to: null },
  { kind: 'transfer', to: 'n2' },
  { kind: 'finalizeFeatures', level: 1 },
  { ...join, diskFreeBytes: 2 ** 40 },
  { ...join, diskFreeBytes: null },
];
const NO_OPTIONS = {
  actor: '',
  dryRun: false,
  ifConfig: null,
  ifPlan: null,
  steal: false,
  allow: [],
};
const OPTIONS = {
  actor: 'alice@bastion',
  dryRun: true,
  ifConfig: 7,
  ifPlan: 'ab12cd34',
  steal: true,
  allow: ['planned', 'evenVoters'],
};

export const ADMIN_CALL_SAMPLES = ADMIN_REQUESTS.map((request, i) => {
  const options = i % 2 === 0 ? NO_OPTIONS : OPTIONS;
  return { remainingMs: 2_000.7, hops: i % 2, stale: i % 3 === 0, options, request };
});

const ADMIN_RESPONSES: readonly Plain[] = [
  { kind: 'members', report: members },
  { kind: 'members', report: { ...members, leader: null, lock: null } },
  { kind: 'health', health },
  { kind: 'health', health: { ...health, departure: null } },
  {
    kind: 'check',
    report: {
      checks,
      consumerChecks: [],
      members: [
        { nodeId: 'n1', health, silence: '', clockSkewMs: -1.5, roundTripMs: 0.5 },
        { nodeId: 'n2', health: null, silence: 'away', clockSkewMs: null, roundTripMs: null },
      ],
    },
  },
  { kind: 'events', report: { events: [event, event], lastSequence: 9 } },
  { kind: 'catchup', report: catchup },
  {
    kind: 'features',
    report: {
      level: 1,
      levelMax: 1,
      nodes: [
        { nodeId: 'n1', levelMax: 1, version: '0.1.0' },
        { nodeId: 'n2', levelMax: null, version: '' },
      ],
    },
  },
  { kind: 'planned', plan, checks },
  { kind: 'refused', plan, checks: [] },
  changed,
  { ...changed, state: 'done', phase: '', progress: null, ticket: null },
  {
    kind: 'granted',
    grant: {
      clusterId: 'c',
      groupId: 'g1',
      segmentSizeBytes: 2 ** 30,
      configIndex: 7,
      founders: [{ nodeId: 'n1', raftAddress: 'h:1' }],
      logSizeBytes: 2 ** 40,
    },
  },
];

export const ADMIN_REPLY_SAMPLES: readonly Plain[] = [
  ...ADMIN_RESPONSES.map((response) => ({ kind: 'answer', response })),
  { kind: 'failure', code: 'joinRefused', message: 'The token is not known.' },
  { kind: 'notLeader', term: 7, leader: 'n2' },
  { kind: 'notLeader', term: 0, leader: null },
];
