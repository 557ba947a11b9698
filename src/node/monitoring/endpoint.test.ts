import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { LogIndex, NodeId, PhysicalOffset, Term } from '../../base/units.ts';
import type { RoomReport } from '../../broker/common/broker-api.ts';
import { newBrokerCounters } from '../../broker/common/counters.ts';
import { openGate } from '../../broker/front/access/access-gate.ts';
import type { IntegrityReport } from '../../broker/group/admin/view/node-report.ts';
import type { TopicLag } from '../../broker/group/messaging/query/lag-watch.ts';
import { logOrigin } from '../../raft/entry.ts';
import { bootstrapMembership } from '../../raft/membership.ts';
import type { Leadership, ReplicaStatus } from '../../replica/replica.ts';
import type { SnapshotMetrics } from '../../replica/snapshot/snapshot-status.ts';
import { TickDelays } from '../../replica/tick-delays.ts';
import { type HttpEndpoint, startHttpEndpoint } from './endpoint.ts';
import type { NodeView } from './health.ts';

const QUIET = { isActive: null, isDiskStalled: false } as const;
const HEALTHY: ReplicaStatus = {
  nodeId: NodeId('n1'),
  clusterId: 'dev',
  groupId: 'g"1',
  storeUuid: 'u',
  bootId: 'b',
  role: 'leader',
  term: Term(7),
  leader: NodeId('n1'),
  lastIndex: LogIndex(120),
  durableIndex: LogIndex(119),
  commitIndex: LogIndex(118),
  appliedIndex: LogIndex(117),
  membership: logOrigin(bootstrapMembership([{ nodeId: NodeId('n1'), raftAddress: 'a:1' }]))
    .membership,
  isMembershipCommitted: true,
  isSecondSiteMissing: false,
  supersededBy: null,
  endOffset: PhysicalOffset(0),
  firstIndex: LogIndex(1),
  logStart: { index: LogIndex(1), offset: PhysicalOffset(0) },
  keptBytes: 0,
  install: null,
  transferTo: null,
  isDiskStalled: false,
  refusedBy: [],
  isRemoved: false,
  peers: [
    {
      nodeId: NodeId('n2'),
      connected: true,
      isReachable: true,
      bootId: null,
      addresses: null,
      matchIndex: null,
      lagBytes: 64,
      ...QUIET,
    },
    {
      nodeId: NodeId('n3'),
      connected: false,
      isReachable: false,
      bootId: null,
      addresses: null,
      matchIndex: null,
      lagBytes: null,
      ...QUIET,
    },
  ],
};

const SNAPSHOTS: SnapshotMetrics = {
  newestIndex: LogIndex(90),
  taken: 3,
  takeFailures: 0,
  takenMs: 20,
  installed: 1,
  sending: 0,
  sentSizeBytes: 0,
  receivedSizeBytes: 0,
};

const TOPICS = ['orders', 'a"b', '%DLQ%billing'].map((topic) => ({
  topic,
  queueCount: 1,
  permission: 6,
  messageTypes: [],
  createdAtMs: 0,
  minRetentionMs: 0,
  priorityQueues: [],
}));
const GROUPS = [{ group: 'billing', maxAttempts: 16, fifo: false, createdAtMs: 0 }].map(
  (group) => ({ ...group, retry: null, deadLetterTopic: null }),
);
const NOW_MS = 100_000;
const LAGS: readonly TopicLag[] = [
  { group: 'billing', topic: 'orders', lag: 12, inFlightCount: 2, oldestMs: 40_000 },
  { group: 'billing', topic: 'a"b', lag: 0, inFlightCount: 0, oldestMs: Infinity },
];

/** A replica that is as a test says. */
class ScriptedNode implements NodeView {
  current = HEALTHY;
  oldestPendingMs = 0;
  isProgressing = false;
  waitsForRoom = false;
  room: RoomReport | null = null;
  integrity: IntegrityReport = {
    scrub: null,
    checkpoints: { lastIndex: null, agreedIndex: null, divergence: null },
  };
  lags = LAGS;
  isDraining = false;
  isCaughtUp = true;
  isServing = true;
  readonly state = {
    admin: { paused: [] },
    holds: { total: () => 2, earliestMs: () => 5_500 },
    topic: (name: string) => TOPICS.find(({ topic }) => topic === name) ?? null,
    group: (name: string) => GROUPS.find(({ group }) => group === name) ?? null,
    topicCount: () => TOPICS.length,
    featureLevel: 4,
    letterHoldCounts: () => [{ group: 'billing', topic: 'pay', count: 2 }],
    keyedTopics: () => [{ topic: 'pay', repeats: 3, conflicts: 1 }],
    groupCount: () => GROUPS.length,
    groups: () => GROUPS.map((each) => ({ ...each, isPaused: true as const })),
  };
  #listener: (status: ReplicaStatus) => void = () => undefined;

  readonly log = {
    diskStats: {
      syncCount: 40,
      writtenBytes: 4_096,
      syncSecondsSum: 0.5,
      oldestPendingMs: () => this.oldestPendingMs,
      withoutProgressMs: () => (this.isProgressing ? 0 : this.oldestPendingMs),
      waitsForRoom: () => this.waitsForRoom,
      syncMsAt: () => null,
      syncSecondsBuckets: () => [[0.001, 30] as const, [0.01, 40] as const],
    },
  };

  status(): ReplicaStatus {
    return this.current;
  }

  awaitsMigration = (): boolean => false;

  leadership(): Leadership | null {
    const { nodeId, leader, term } = this.current;
    return this.isServing && leader === nodeId ? { term } : null;
  }

  onRoleChange(listener: (status: ReplicaStatus) => void): void {
    this.#listener = listener;
  }

  lead(leader: string | null): void {
    this.current = { ...this.current, leader: leader === null ? null : NodeId(leader) };
    this.#listener(this.current);
  }
}

interface TestBed {
  readonly node: ScriptedNode;
  readonly endpoint: HttpEndpoint;
  readonly counters: ReturnType<typeof newBrokerCounters>;
  get(path: string, method?: string): Promise<Response>;
  start(listenAddress: string): Promise<HttpEndpoint>;
}

async function setUp(t: TestContext): Promise<TestBed> {
  const node = new ScriptedNode();
  const counters = newBrokerCounters();
  const start = async (listenAddress: string) => {
    const endpoint = await startHttpEndpoint({
      listenAddress,
      access: openGate(),
      tasks: () => node.integrity.tasks ?? [],
      repair: () => null,
    });
    endpoint.serve({
      replica: node,
      isDraining: () => node.isDraining,
      isCaughtUp: () => node.isCaughtUp,
      sources: {
        counters,
        messaging: {
          counts: {
            closedByReason: new Map([['resets', 2]]),
            rejectedByCode: new Map([[40402, 3]]),
            backgroundFailures: 1,
            unexpectedErrors: 0,
          },
          clients: () => ({ clientCount: 2, streamCount: 4 }),
          departure: () => ({ state: 'leaving', userCount: 1 }),
        },
        diskRoom: () => node.room,
        snapshots: () => SNAPSHOTS,
        tickDelays: new TickDelays(),
        integrity: () => node.integrity,
        lags: { topics: () => Promise.resolve(node.lags) },
        wallMs: () => NOW_MS,
        memory: () => ({ rss: 100, heapUsed: 50, external: 25 }),
        droppedLogLineCount: () => 7,
        capacity: {
          usage: () => [{ setting: 'topics-max', count: 8, countMax: 10, refusedCount: 0 }],
        },
        version: '0.1.0',
      },
    });
    t.after(() => endpoint.close());
    return endpoint;
  };
  const endpoint = await start('127.0.0.1:0');
  const get = (path: string, method = 'GET') =>
    fetch(`http://${endpoint.address}${path}`, { method });
  return { node, endpoint, counters, get, start };
}

test('scrubbing and checkpoints are told, and no scrubbing is not told', async (t) => {
  const { node, get } = await setUp(t);
  const before = await (await get('/metrics')).text();
  ok(!before.includes('mqraft_scrub'));
  match(before, /^mqraft_state_diverged 0$/m);
  node.integrity = {
    scrub: {
      passCount: 2,
      findingCount: 1,
      readBytes: 4_000,
      passDoneBytes: 100,
      passTotalBytes: 300,
      bytesPerSecond: 50,
      lastFinishedAtMs: 1_700_000_000_500,
      isLate: true,
      damage: 'entry 7',
    },
    checkpoints: { lastIndex: LogIndex(90), agreedIndex: LogIndex(40), divergence: 'another log' },
  };
  const after = await (await get('/metrics')).text();
  for (const line of [
    'mqraft_scrub_bytes_total 4000',
    'mqraft_scrub_passes_total 2',
    'mqraft_scrub_findings_total 1',
    'mqraft_scrub_pass_bytes 100',
    'mqraft_scrub_last_finished_timestamp_seconds 1700000000.5',
    'mqraft_scrub_late 1',
    'mqraft_checkpoint_last_index 90',
    'mqraft_checkpoint_agreed_index 40',
    'mqraft_state_diverged 1',
  ]) {
    ok(after.split('\n').includes(line), line);
  }
});

test('a healthy node is live and ready', async (t) => {
  const { get } = await setUp(t);
  for (const path of ['/livez', '/healthz', '/readyz']) {
    const response = await get(path);
    deepEqual([response.status, await response.text()], [200, 'ok\n']);
  }
});

test('a node below the served feature level is live, but not ready', async (t) => {
  const { node, get } = await setUp(t);
  node.awaitsMigration = () => true;
  equal((await get('/livez')).status, 200);
  equal(
    await (await get('/readyz')).text(),
    '[-] serving: the node has not reached feature level 6 yet\nfailed\n',
  );
});

test('a task is in the metrics and beside the checks, and changes no verdict', async (t) => {
  const { node, get } = await setUp(t);
  const task = { kind: 'catch-up', unit: 'entries', done: 30, total: 120, perSecond: 10 };
  node.integrity = { ...node.integrity, tasks: [{ ...task, remainingMs: 9_000 }] };
  const line = '[~] catch-up: 30 of 120 entries (25 %), 9 s left\n';
  equal(await (await get('/readyz')).text(), 'ok\n');
  ok((await (await get('/readyz?verbose')).text()).endsWith(`${line}ok\n`));
  node.lead(null);
  equal(await (await get('/readyz')).text(), `[-] leader: no leader is known\n${line}failed\n`);
  const metrics = await (await get('/metrics')).text();
  deepEqual(metrics.match(/^mqraft_(task|starting).*/gm), [
    'mqraft_starting 0',
    'mqraft_task_done{task="catch-up",unit="entries"} 30',
    'mqraft_task_size{task="catch-up",unit="entries"} 120',
    'mqraft_task_remaining_seconds{task="catch-up",unit="entries"} 9',
  ]);
});

const ERRORS: readonly {
  readonly what: string;
  readonly cause: (node: ScriptedNode) => void;
  readonly live: number;
  readonly reason: RegExp;
}[] = [
  { what: 'no leader', cause: (node) => node.lead(null), live: 200, reason: /leader: no leader/ },
  {
    what: 'its own first entry',
    cause: (node) => {
      node.lead(node.current.nodeId);
      node.isServing = false;
    },
    live: 200,
    reason: /leader: n1 was elected and does not serve yet/,
  },
  {
    what: 'a long way to apply',
    cause: (node) => {
      node.current = { ...HEALTHY, commitIndex: LogIndex(9_117) };
    },
    live: 200,
    reason: /applied: 9000 committed entries/,
  },
  {
    what: 'a snapshot on its way',
    cause: (node) => {
      const install = { phase: 'receiving', index: LogIndex(70), percent: 42 } as const;
      node.current = { ...HEALTHY, install };
    },
    live: 200,
    reason: /snapshot: 42 % of the one at entry 70 are here/,
  },
  {
    what: 'a slow disk',
    cause: (node) => {
      node.oldestPendingMs = 6_000;
    },
    live: 200,
    reason: /disk: .* 6000 ms/,
  },
  {
    what: 'a disk without room for the next segment',
    cause: (node) => {
      node.oldestPendingMs = 40_000;
      node.waitsForRoom = true;
    },
    live: 200,
    reason: /disk: .* 40000 ms.*no room for the next segment/,
  },
  {
    what: 'a slow disk that makes progress',
    cause: (node) => {
      node.oldestPendingMs = 40_000;
      node.isProgressing = true;
    },
    live: 200,
    reason: /disk: .* 40000 ms/,
  },
  {
    what: 'a stuck disk',
    cause: (node) => {
      node.oldestPendingMs = 31_000;
    },
    live: 503,
    reason: /disk: .* 31000 ms/,
  },
  {
    what: 'less of the log than its leader',
    cause: (node) => {
      node.isCaughtUp = false;
    },
    live: 200,
    reason: /applied: the node has not caught up with/,
  },
  {
    what: 'a stop in progress',
    cause: (node) => {
      node.isDraining = true;
    },
    live: 200,
    reason: /serving: the node is stopping/,
  },
];
for (const { what, cause, live, reason } of ERRORS) {
  test(`a node with ${what} is not ready, says why, and is live: ${live === 200}`, async (t) => {
    const { node, get } = await setUp(t);
    cause(node);
    const ready = await get('/readyz');
    equal(ready.status, 503);
    match(await ready.text(), reason);
    equal((await get('/livez')).status, live);
  });
}

test('readyz tells every check when asked to', async (t) => {
  const { get } = await setUp(t);
  const text = await (await get('/readyz?verbose')).text();
  deepEqual(
    text.split('\n').map((line) => line.split(':')[0]),
    ['[+] leader', '[+] applied', '[+] snapshot', '[+] disk', '[+] serving', 'ok', ''],
  );
});

/** Sample lines of the page by name and labels. */
async function samples(
  get: TestBed['get'],
  path = '/metrics',
): Promise<ReadonlyMap<string, string>> {
  const response = await get(path);
  equal(response.headers.get('content-type'), 'text/plain; version=0.0.4; charset=utf-8');
  const text = await response.text();
  ok(text.endsWith('\n'));
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(
    lines.map((line) => [
      line.slice(0, line.lastIndexOf(' ')),
      line.slice(line.lastIndexOf(' ') + 1),
    ]),
  );
}

test('metrics show raft, disk, messages and process', async (t) => {
  const { counters, get } = await setUp(t);
  counters.sent = 20;
  counters.sentDuplicates = 2;
  counters.rejected.busy = 5;
  const seen = await samples(get);
  const expected = {
    mqraft_feature_level: '4',
    mqraft_raft_term: '7',
    'mqraft_raft_role{role="leader"}': '1',
    'mqraft_raft_role{role="follower"}': '0',
    mqraft_raft_last_index: '120',
    mqraft_raft_durable_index: '119',
    mqraft_raft_commit_index: '118',
    mqraft_raft_applied_index: '117',
    mqraft_raft_connected_peers: '1',
    mqraft_log_start_index: '1',
    mqraft_log_first_index: '1',
    mqraft_log_kept_bytes: '0',
    mqraft_snapshots_taken_total: '3',
    mqraft_snapshots_installed_total: '1',
    mqraft_snapshot_index: '90',
    'mqraft_snapshot_install{phase="receiving"}': '0',
    'mqraft_raft_peer_lag_bytes{peer="n2"}': '64',
    'mqraft_fsync_duration_seconds_bucket{le="0.001"}': '30',
    'mqraft_fsync_duration_seconds_bucket{le="+Inf"}': '40',
    mqraft_fsync_duration_seconds_sum: '0.5',
    mqraft_fsyncs_total: '40',
    mqraft_acknowledged_messages_total: '20',
    mqraft_duplicate_messages_total: '2',
    mqraft_fsyncs_per_acknowledged_message: '2',
    'mqraft_rejected_total{reason="busy"}': '5',
    'mqraft_grpc_closed_connections_total{reason="resets"}': '2',
    'mqraft_grpc_departure{state="leaving"}': '1',
    'mqraft_grpc_departure{state="left"}': '0',
    mqraft_grpc_departure_users: '1',
    'mqraft_grpc_rejected_total{code="40402"}': '3',
    mqraft_grpc_telemetry_streams: '4',
    mqraft_process_resident_memory_bytes: '100',
    'mqraft_build_info{version="0.1.0",cluster="dev",group="g\\"1",node="n1"}': '1',
  };
  for (const [name, value] of Object.entries(expected)) {
    deepEqual([name, seen.get(name)], [name, value]);
  }
  ok(Number(seen.get('mqraft_event_loop_delay_seconds{quantile="0.99"}')) >= 0);
});

test('a change of leader is counted; losing and finding the same one is not', async (t) => {
  const { node, get } = await setUp(t);
  const changes = async () => (await samples(get)).get('mqraft_raft_leader_changes_total');
  node.lead(null);
  node.lead('n1');
  equal(await changes(), '0');
  node.lead('n2');
  node.lead(null);
  node.lead('n3');
  equal(await changes(), '2');
});

test('other paths are 404, other methods 405, HEAD has no body', async (t) => {
  const { get } = await setUp(t);
  equal((await get('/')).status, 404);
  equal((await get('/metrics/x')).status, 404);
  const post = await get('/livez', 'POST');
  deepEqual([post.status, post.headers.get('allow')], [405, 'GET, HEAD']);
  const head = await get('/livez', 'HEAD');
  deepEqual([head.status, await head.text()], [200, '']);
});

const GARBAGE = [
  'complete nonsense\r\n\r\n',
  '\u0000\u0001\u0002',
  'GET http://[ HTTP/1.1\r\nhost: x\r\n\r\n',
  'GET // HTTP/1.1\r\nhost: x\r\n\r\n',
  `GET /livez HTTP/1.1\r\nhost: x\r\nbig: ${'x'.repeat(20_000)}\r\n\r\n`,
  'POST /livez HTTP/1.1\r\nhost: x\r\ncontent-length: 99999999\r\n\r\nabc',
];
for (const [i, bytes] of GARBAGE.entries()) {
  test(`garbage ${i} on the port does no harm`, async (t) => {
    const { endpoint, get } = await setUp(t);
    const [host = '', port = ''] = endpoint.address.split(':');
    await new Promise<void>((resolve) => {
      const socket = connect(Number(port), host, () => socket.end(bytes));
      socket.on('error', () => resolve());
      socket.on('close', () => resolve());
      socket.resume();
    });
    equal((await get('/livez')).status, 200);
  });
}

test('a taken port is refused by name', async (t) => {
  const { endpoint, start } = await setUp(t);
  await rejects(start(endpoint.address), { reason: 'addressInUse' });
  await rejects(start('nowhere'), { reason: 'badConfiguration' });
});

test('closing twice closes once, and open connections do not hold it up', async (t) => {
  const { endpoint, get } = await setUp(t);
  await (await get('/livez')).text();
  await Promise.all([endpoint.close(), endpoint.close()]);
  await rejects(get('/livez'));
});

test('the metrics tell how much room the disk has, as far as it is known', async (t) => {
  const { node, get } = await setUp(t);
  const text = async () => (await get('/metrics')).text();
  const before = await text();
  equal(before.includes('mqraft_disk_free_bytes'), false);
  match(before, /^mqraft_log_waits_for_room 0$/m);
  node.room = { level: 'full', totalBytes: 1_000, freeBytes: 40, reserveBytes: 50 };
  node.waitsForRoom = true;
  const after = await text();
  match(after, /^mqraft_disk_total_bytes 1000$/m);
  match(after, /^mqraft_disk_free_bytes 40$/m);
  match(after, /^mqraft_disk_reserve_bytes 50$/m);
  match(after, /^mqraft_disk_room\{level="full"\} 1$/m);
  match(after, /^mqraft_disk_room\{level="ok"\} 0$/m);
  match(after, /^mqraft_log_waits_for_room 1$/m);
});

const NODE = 'cluster="dev",node_type="broker",node_id="n1"';

test('the leader tells of topics and consumer groups, under the names of RocketMQ', async (t) => {
  const { counters, get, node } = await setUp(t);
  const { traffic } = counters;
  traffic.store('orders', 3, 300, 0);
  traffic.store('deleted', 9, 900, 0);
  traffic.deliver('billing', 'orders', 2, 200, 0);
  traffic.deliver('deleted', 'orders', 2, 200, 0);
  const seen = await samples(get);
  const ofBoth = `${NODE},topic="orders",consumer_group="billing"`;
  const expected = {
    [`rocketmq_messages_in_total{${NODE},topic="orders"}`]: '3',
    [`rocketmq_throughput_in_total{${NODE},topic="orders"}`]: '300',
    [`rocketmq_messages_out_total{${ofBoth}}`]: '2',
    [`rocketmq_throughput_out_total{${ofBoth}}`]: '200',
    [`rocketmq_consumer_lag_messages{${ofBoth}}`]: '12',
    [`rocketmq_consumer_lag_latency{${ofBoth}}`]: '60000',
    [`rocketmq_consumer_inflight_messages{${ofBoth}}`]: '2',
    [`rocketmq_consumer_ready_messages{${ofBoth}}`]: '10',
    [`rocketmq_consumer_lag_latency{${NODE},topic="a\\"b",consumer_group="billing"}`]: '0',
    [`rocketmq_topic_number{${NODE}}`]: '3',
    [`rocketmq_consumer_group_number{${NODE}}`]: '1',
    [`rocketmq_timing_messages{${NODE}}`]: '2',
    'mqraft_consumer_group_paused{consumer_group="billing"}': '1',
    'mqraft_message_groups_held{consumer_group="billing",topic="pay"}': '2',
    'mqraft_once_repeats_total{topic="pay"}': '3',
    'mqraft_once_conflicts_total{topic="pay"}': '1',
    mqraft_metrics_series_left_out: '0',
  };
  for (const [name, value] of Object.entries(expected)) equal(seen.get(name), value, name);
  ok([...seen.keys()].every((name) => !name.includes('deleted')));
  node.isServing = false;
  ok([...(await samples(get)).keys()].every((name) => !name.startsWith('rocketmq_')));
});

test('every node tells how much of its limits is used', async (t) => {
  const { get } = await setUp(t);
  const seen = await samples(get);
  equal(seen.get('mqraft_limit_used{setting="topics-max"}'), '8');
  equal(seen.get('mqraft_limit_max{setting="topics-max"}'), '10');
});

test('thousands of groups have a bounded number of series, and those behind come first', async (t) => {
  const { get, node } = await setUp(t);
  node.lags = Array.from({ length: 3_000 }, (_, lag) => {
    return { group: `g${lag}`, topic: 'orders', lag, inFlightCount: 0, oldestMs: 0 };
  });
  const lagsAt = async (path: string) => {
    const seen = await samples(get, path);
    const names = [...seen.keys()].filter((name) => name.includes('_lag_messages{'));
    return { names, leftOut: seen.get('mqraft_metrics_series_left_out') };
  };
  const { names, leftOut } = await lagsAt('/metrics');
  deepEqual([names.length, leftOut], [500, '2500']);
  ok(names[0]?.includes('"g2999"'));
  equal((await lagsAt('/metrics/detailed')).names.length, 3_000);
});
