/** A plausible request of each kind of the raft port, made from its declaration. */

import { ok } from 'node:assert/strict';
import { BROKER_CALLS } from '../../../../src/protocol/requests/broker-requests.ts';
import type { FieldType } from '../../../../src/protocol/wire/record-fields.ts';
import type { Scene } from './variants.ts';

/** The gRPC port covers `liteSync`. */
const LEFT_OUT = ['transactionCheck', 'groupTransactionCheck', 'accessExplain', 'liteSync'];

const MOVE = { action: 'move', to: ['broker-a'] };
const LOSS = { messagesMax: 1, sentence: 's' };
const ENTRY = { term: 1, index: 1 };

const LOST_MESSAGE = {
  record: Buffer.from('r'),
  coveredFrom: 1,
  form: 'plain',
  dueMs: 1,
  hasEquals: false,
  isUncommitted: false,
  mayBeRecalled: false,
  isRecent: false,
};

/** For fields that share their name with another kind of value. */
const OWN_VALUES: Readonly<Record<string, Record<string, unknown>>> = {
  catalogueJoin: { topics: ['t'] },
  catalogueRead: {
    position: { catalogueId: 'c', version: 1, mark: 0 },
    from: '',
    keys: ['user u'],
  },
  catalogueOwn: { keys: ['user u'] },
  catalogueOverride: { key: 'topic t', form: {}, names: ['permission'] },
  accountExport: { from: { topic: 'orders', afterGroup: '', loss: 1 } },
  queueRead: { incarnation: 0, from: 0, to: 1 },
  exportSave: {
    run: { number: 1, exportId: 'e' },
    incarnation: 0,
    rows: [{ topicNumber: 1, queueId: 0, group: 'billing', next: 1, note: 'n' }],
  },
  settingPut: { key: 'once-ignored-properties', value: 'none' },
  movePlan: MOVE,
  moveBegin: MOVE,
  moveProgress: MOVE,
  moveCancel: MOVE,
  skipsAccept: { groups: ['g'] },
  lossPlan: { brokerGroups: ['broker-x'] },
  lossDeclare: { brokerGroups: ['broker-x'] },
  lossFence: { losses: [{ brokerGroup: 'broker-x', atMs: 1, actor: 'ann', incarnationMax: 0 }] },
  lostReconciled: { incarnations: [0] },
  lostResend: { messages: [LOST_MESSAGE] },
  lostCopies: { messages: [LOST_MESSAGE] },
  failOverFence: { to: 'west', loss: LOSS },
  failOverForce: {
    to: 'west',
    loss: LOSS,
    survivors: [{ nodeId: 'n2', last: ENTRY, committed: ENTRY, termEnds: [ENTRY] }],
  },
  failOverFinish: { to: 'west', loss: LOSS },
  moveFinish: { topics: [{ topic: 't', topicId: 'i', queues: [{ queueId: 0, epoch: 0 }] }] },
  trafficHistory: { of: 'topic' },
  idsKnown: { ids: ['m'] },
  putBack: { records: [Buffer.from('r')], passedBy: [] },
  messagesKept: {
    origin: 'broker-a',
    places: [{ isLite: false, queueId: 0, queueOffset: 0, physicalOffset: 1, storeTimestampMs: 1 }],
  },
  lossesMend: { origin: 'broker-a', losses: [{ number: 1, madeGoodCount: 1, doneOffset: 1 }] },
  copySource: { record: Buffer.from('r') },
  outboundPass: { messages: [{ holdId: 1, record: Buffer.from('r') }] },
  outboundRepeat: {
    receiver: 'broker-b',
    inbound: [{ queueId: 0, stream: 's', lastHoldId: 1 }],
    after: { dueMs: 1, holdId: 1 },
  },
  queueSeal: { queues: [{ queueId: 0, epoch: 0 }], to: 'broker-b' },
  spanReset: { queues: [{ queueId: 0, resetId: 1, resetEpoch: 0, resetTo: 0, isSkipping: false }] },
  subscriptionsTell: {
    subscriptions: [
      {
        topic: 'orders',
        topicId: 1,
        group: 'billing',
        groupId: 0,
        isOnlyIfUsed: false,
        isBroadcasting: false,
      },
    ],
  },
  queueAdopt: { handOvers: [{ queueId: 0, epoch: 1, first: 1 }] },
};

export function messageTo(topic: string, messageId = 'id') {
  return {
    topic,
    messageId,
    body: Buffer.from('b'),
    bodyEncoding: 'identity',
    tag: 't',
    keys: ['k'],
    userProperties: { own: 'v' },
    bornTimestampMs: 1,
    bornHost: '10.0.0.1:1',
    traceContext: null,
  };
}

export function brokerRequests(scene: Scene): (readonly [string, object])[] {
  const common: Record<string, unknown> = {
    ...scene,
    handles: [scene.handle],
    nodeId: 'n2',
    queueId: 0,
    queueIds: [0],
    queueOffset: 0,
    invisibleMs: 20_000,
    waitMs: 0,
    permission: 6,
    decision: 'commit',
    resource: 'topic',
    to: { kind: 'offset', offset: 1 },
    messages: [{ ...messageTo(scene.topic), delayMs: 1, userFlag: 1 }],
    copy: messageTo(scene.topic),
    filter: { tags: ['t'] },
    groups: [{ group: scene.group, clientIds: ['c'] }],
    quotas: [{ scope: 'topic', name: scene.topic, measure: 'send-bytes', limit: 1_000_000 }],
    queues: [{ source: 'a', sourceQueueId: 0, sourceOffset: 0 }],
    cursor: {
      index: 1,
      atMs: 1,
      hasGap: false,
      tracks: [{ copy: 1, group: 'g', isPast: false, client: 'c' }],
    },
  };
  return BROKER_CALLS.requests.flatMap(({ kind, fields }) => {
    const known = { ...common, ...OWN_VALUES[kind] };
    const required = Object.entries(fields).filter(([, { type }]) => !type.isOptional);
    const values = required.map(([name, { type }]) => [name, known[name] ?? valueFor(type)]);
    if (LEFT_OUT.includes(kind)) return [];
    for (const [name, value] of values) ok(value !== undefined, `no value for ${name} of ${kind}`);
    const all = Object.entries(fields).map(([name, { type }]) => [
      name,
      known[name] ?? valueFor(type),
    ]);
    const forms = all.length === values.length ? [values] : [values, all];
    return forms.map((form) => [kind, Object.fromEntries(form)] as const);
  });
}

function valueFor({ name, absent }: FieldType<unknown>): unknown {
  if (name.startsWith('text')) return 'a';
  if (name === 'list of text') return ['a'];
  return /^(u32|u64|\w+ offset)(?! list)/.test(name) ? 1 : absent;
}
