/** An in-memory broker group with a canned answer to every request of the CLI. */
import { ok } from 'node:assert/strict';
import { LogIndex, NodeId, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import type { AdminRequest, AdminResponse } from '../../src/protocol/admin/admin.ts';
import type { CatchupReport } from '../../src/protocol/admin/admin-report.ts';
import type {
  AccessRefusal,
  BrokerReply,
  BrokerRequest,
  DeadLetter,
  DeliveredMessage,
  GroupDescription,
  TopicDescription,
  UserDescription,
} from '../../src/protocol/broker-api.ts';
import { NO_DISCARDS } from '../../src/protocol/requests/discards.ts';
import { answered, failed, reportOf, routing } from './memory-environment.ts';
import { aChanged, aCheck, aHealth, aMembersReport, aTicket, MemoryGroup } from './memory-group.ts';
import { MemoryRocketMq } from './memory-rocketmq.ts';

const orders: TopicDescription = {
  topic: 'orders',
  queueCount: 1,
  permission: 6,
  messageTypes: [1],
  createdAtMs: 0,
  minRetentionMs: 0,
  queues: [{ queueId: 0, minOffset: QueueOffset(0), nextOffset: QueueOffset(2) }],
};
const message: DeliveredMessage = {
  topic: 'orders',
  messageId: '01AB',
  body: Buffer.from('hello'),
  bodyEncoding: 'identity',
  tag: null,
  keys: [],
  userProperties: {},
  bornTimestampMs: 0,
  bornHost: '127.0.0.1:0',
  storeTimestampMs: 0,
  storeHost: '127.0.0.1:8081',
  traceContext: null,
  queueId: 0,
  queueOffset: QueueOffset(0),
  attempt: 1,
  handle: 'h',
  invisibleMs: 1,
  deadLetterOf: null,
};

const billing: GroupDescription = {
  group: 'billing',
  maxAttempts: 5,
  fifo: false,
  createdAtMs: 0,
  queues: [],
  retry: null,
  deadLetterTopic: '%DLQ%billing',
  deadLetters: { messageCount: 1, replayedCount: 0, lastAtMs: 0 },
};
const letter: DeadLetter = {
  topic: 'orders',
  messageId: '01AB',
  body: Buffer.from('hello'),
  bodyEncoding: 'identity',
  tag: null,
  keys: [],
  userProperties: {},
  bornTimestampMs: 0,
  bornHost: '127.0.0.1:0',
  traceContext: null,
  letterOffset: QueueOffset(0),
  diedAtMs: 0,
  replayedAtMs: null,
  death: {
    topic: 'orders',
    queueId: 0,
    queueOffset: QueueOffset(7),
    attempts: 5,
    reason: 'failed',
    clientId: 'c',
  },
};

/** A healthy group that does what it is asked for, a context and a configuration. */
export async function aGroup(): Promise<MemoryGroup> {
  const group = new MemoryGroup({ changes: [aChanged({ ticket: aTicket })] });
  const { terminal } = group;
  terminal.files.set(
    'b.yaml',
    'node-id: n1\ncluster-id: c\ngroup-id: g\nmembers: { n1: a:10912 }\ndir: /data\n',
  );
  const rocketMq = new MemoryRocketMq(terminal.clock);
  rocketMq.addTopic('orders', 1);
  for (let i = 0; i < 3; i++) rocketMq.send('orders', 0);
  rocketMq.commit('orders', 'billing', 0, 1);
  terminal.openStream = () => rocketMq.openStream();
  terminal.inputs.set('mq.yaml', [Buffer.from('groups: [{ name: billing, attempts: 6 }]')]);
  terminal.inputs.set('broker.conf', [Buffer.from('brokerName=b')]);
  await terminal.run('context', 'add', 'prod', '--namesrv', '127.0.0.1:9876');
  await terminal.run('context', 'use', 'prod');
  terminal.stdout.text = '';
  terminal.stderr.text = '';
  terminal.cluster.answer = brokerAnswer;
  group.answerQuestion = adminAnswer;
  return group;
}

export function loseLeader(group: MemoryGroup): void {
  group.hasLeader = false;
  group.terminal.cluster.answer = (request, address) => {
    if (request.kind === 'accessReport') return brokerAnswer(request, address);
    if (request.kind !== 'status') return failed('timeout', 'no leader within 2 s');
    const reply = reportOf(address);
    ok(reply.kind === 'answer' && reply.response.kind === 'status');
    const { status } = reply.response;
    const lost = { role: 'follower', serving: false, leader: null } as const;
    return answered({ kind: 'status', status: { ...status, ...lost } });
  };
}

const biller: UserDescription = {
  user: 'billing',
  isSuper: false,
  isEnabled: true,
  createdAtMs: 0,
  rules: [
    {
      resource: 'topic',
      pattern: 'orders',
      actions: ['sub'],
      isDenied: false,
      sources: ['10.0.0.0/8'],
    },
  ],
};
const NEWCOMER = { user: 'bob', rules: [] };
const refusal: AccessRefusal = {
  user: 'web',
  from: '10.0.0.7',
  request: 'send',
  count: 3,
  lastAtMs: 0,
  sentence: 'User "web" may not pub on topic "orders".',
};

const aReset = { queueId: 0, from: QueueOffset(7), to: QueueOffset(0) };

function brokerAnswer(request: BrokerRequest, address: string): BrokerReply {
  switch (request.kind) {
    case 'status':
      return reportOf(address);
    case 'topicPut':
      return answered({ kind: 'topicPut', created: true });
    case 'topicDelete':
      return answered({ kind: 'topicDeleted', existed: true });
    case 'discardPlan':
      return answered({ kind: 'discardsPlanned', discards: [] });
    case 'resetOffset':
      return answered({ kind: 'offsetReset', queues: [aReset] });
    case 'topicChange':
      return answered({ kind: 'topicChanged', created: request.mayCreate, topic: orders });
    case 'topicDescribe':
      return answered({ kind: 'topic', topic: orders });
    case 'groupChange':
      return answered({ kind: 'groupChanged', created: request.mayCreate, group: billing });
    case 'userChange':
      return answered({ kind: 'user', user: { ...biller, ...(request.mayCreate && NEWCOMER) } });
    case 'accessPut':
    case 'accessTake':
      return answered({ kind: 'user', user: biller });
    case 'userToken':
      return answered({ kind: 'userToken', token: 'mqr1.token', expiresAtMs: 0 });
    case 'userList':
      return answered({ kind: 'users', users: [biller] });
    case 'userDelete':
      return answered({ kind: 'userDeleted', existed: true });
    case 'accessExplain':
      return answered({ kind: 'explained', isAllowed: false, why: 'noRule', rule: null });
    case 'accessReport':
      return answered({
        kind: 'accessReported',
        mode: 'enforce',
        refusals: [refusal],
        oldSecretUses: [],
      });
    case 'topicPurgePlan': {
      const counts = { messageCount: 7, delayedCount: 0, openTransactionCount: 0, groups: [] };
      const plans = [{ beforeOffset: PhysicalOffset(9), ...counts }];
      return answered({ kind: 'topicPurgePlanned', plans });
    }
    case 'quotaPut':
      return answered({ kind: 'quotaPut' });
    case 'settingList': {
      const setting = { key: 'retention-hours', value: '72', isRecorded: true, topic: '' };
      return answered({ kind: 'settings', settings: [{ ...setting, brokerGroup: 'broker-a' }] });
    }
    case 'quotaList': {
      const quota = { scope: 'topic', name: 'orders', measure: 'connections', limit: 5 } as const;
      return answered({ kind: 'quotas', quotas: [{ ...quota, throttledCount: 2 }] });
    }
    case 'topicPurge':
      return answered({ kind: 'topicPurged' });
    case 'groupDelete':
      return answered({ kind: 'groupDeleted', existed: true });
    case 'groupUsages': {
      const usage = { verdict: 'unused', unusedMs: 3_000_000_000, isAutomatic: true } as const;
      const groups = [{ group: 'billing', ...usage, backlog: [{ topic: 'orders', lag: 7 }] }];
      return answered({ kind: 'groupUsages', groups });
    }
    case 'identify':
      return answered({ kind: 'identified', ids: [] });
    case 'groupUnsubscribe': {
      const place = { brokerGroup: 'broker-a', topic: 'orders', group: 'billing' };
      const discards = [{ ...place, ...NO_DISCARDS, waitingCount: 6, inFlightCount: 1 }];
      return answered({ kind: 'groupUnsubscribed', parts: [{ discards }] });
    }
    case 'groupPrune':
      return answered({ kind: 'groupPruned', existed: true });
    case 'groupPut':
      return answered({ kind: 'groupPut', created: true });
    case 'groupDetails':
      return answered({ kind: 'groupDetails', members: [], heads: [], silentNodes: [] });
    case 'activity': {
      const counts = { memberCount: 2, lag: 7, lagMs: 65_000, inFlightCount: 0, deliveredCount: 0 };
      const groups = [{ group: 'billing', ...counts }];
      return answered({ kind: 'activity', term: 1, monotonicMs: 0, topics: [], groups });
    }
    case 'groupList':
      return answered({ kind: 'groupList', groups: [billing] });
    case 'groupDescribe':
      return answered({ kind: 'group', group: billing });
    case 'deadLetterList': {
      const letters = request.from === 0 ? [letter] : [];
      const [next, end] = [QueueOffset(1), QueueOffset(1)];
      return answered({ kind: 'deadLetters', letters, next, end });
    }
    case 'deadLetterReplay':
      return answered({ kind: 'deadLettersReplayed', outcomes: ['replayed'] });
    case 'topicList':
      return answered({ kind: 'topicList', topics: [orders] });
    case 'send': {
      const physicalOffset = PhysicalOffset(4096);
      const place = { queueId: 0, queueOffset: QueueOffset(1), physicalOffset, duplicate: false };
      const receipts = request.messages.map(({ messageId }) => ({ messageId, ...place }));
      return answered({ kind: 'sent', receipts });
    }
    case 'transactionEnd':
      return answered({ kind: 'transactionEnded', repeated: false });
    case 'transactionList': {
      const open = { transactionId: 'AQ', checkCount: 15, nextCheckMs: null, message };
      const counts = { openCount: 1, parkedCount: 1 };
      return answered({ kind: 'transactions', transactions: [open], ...counts });
    }
    case 'receive':
      return answered({ kind: 'received', messages: [message] });
    case 'delayedList': {
      const names = { messageId: '01AB', keys: ['order-7'], onceKey: null, recallHandle: 'AQ' };
      const messages = [{ ...names, dueMs: 1_800_000_000_000 }];
      return answered({ kind: 'delayedList', messages, hasMore: false, silent: [] });
    }
    case 'recall':
      return answered({ kind: 'recalled', messageId: '01AB' });
    case 'messageTrace': {
      const page = { events: [], groups: [], isPurged: false, scannedBytes: 0, next: null };
      return answered({ kind: 'messageTraced', ...page });
    }
    case 'messageFind': {
      const inGroup = { attempt: 0, clientId: '', visibleAtMs: 0 };
      const groups = [{ group: 'billing', state: 'waiting', ...inGroup }] as const;
      const messages = [{ message, heldUntilMs: null, groups }];
      return answered({ kind: 'messagesFound', messages });
    }
    case 'messageBrowse': {
      const messages = request.queueId === 0 && request.queueOffset === 0 ? [message] : [];
      return answered({ kind: 'messagesBrowsed', messages, next: QueueOffset(2) });
    }
    case 'topicRoute':
      return routing(() => failed('unsupported', request.kind))(request, 'n1:raft');
    case 'ack':
      return answered({ kind: 'acked', outcomes: ['ok'] });
    default:
      return failed('unsupported', request.kind);
  }
}

function adminAnswer(request: AdminRequest, address: string): AdminResponse | null {
  const nodeId = NodeId(address.split(':')[0] || 'n1');
  const health = aHealth(nodeId);
  switch (request.kind) {
    case 'members':
      return { kind: 'members', report: aMembersReport() };
    case 'health':
      return { kind: 'health', health };
    case 'check': {
      const member = { nodeId, health, silence: '', clockSkewMs: 0, roundTripMs: 1 };
      const report = { checks: [aCheck()], members: [member], consumerChecks: [] };
      return { kind: 'check', report };
    }
    case 'events': {
      const event = {
        sequence: 1,
        logIndex: LogIndex(9),
        atMs: 0,
        actor: 'alice@b',
        action: 'promote n4',
        phase: 'done',
        planHash: 'ab',
        configIndex: LogIndex(8),
        details: '',
      };
      return { kind: 'events', report: { events: [event], lastSequence: 1 } };
    }
    case 'catchup': {
      const report: CatchupReport = {
        nodeId: NodeId('n4'),
        state: 'copying',
        lagBytes: 9_000,
        logBytes: 10_000,
        bytesPerSecond: null,
        remainingMs: null,
      };
      return { kind: 'catchup', report };
    }
    case 'features': {
      const nodes = [{ nodeId, levelMax: 1, version: '0.1.0' }];
      return { kind: 'features', report: { level: 1, levelMax: 1, nodes } };
    }
    default:
      return null;
  }
}
