/** The declarations against protobufjs on the published schemas. */
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { crc32 } from '../../base/crc32.ts';
import { NodeId } from '../../base/units.ts';
import { bootstrapMembership } from '../../raft/membership.ts';
import { encodeMembership } from '../log/membership-codec.ts';
import { CodecError, type MessageCodec, messageCodec, serviceDefinition } from '../schema.ts';
import { BACKUP_METHODS } from './backup.ts';
import { InvalidValue, type Method, type WireMessage, wireMessage } from './define-method.ts';
import { NAME_SERVER_METHODS } from './name-server.ts';
import { BODY_FIELDS } from './peer-messages.ts';
import { REPAIR_METHODS } from './repair.ts';
import { SNAPSHOT_METHODS } from './snapshots.ts';
import { VERIFY_METHODS } from './verify.ts';

const SERVICES: Record<string, Record<string, Method<unknown, unknown>>> = {
  'mqraft.Snapshots': SNAPSHOT_METHODS,
  'mqraft.Repair': REPAIR_METHODS,
  'mqraft.Backups': BACKUP_METHODS,
  'mqraft.Verify': VERIFY_METHODS,
  'mqraft.NameServer': NAME_SERVER_METHODS,
};

/** A message as protobufjs takes it, and its value in memory where that differs. */
type Sample = readonly [wire: object, value?: unknown];

const group = bootstrapMembership([{ nodeId: NodeId('n1'), raftAddress: 'a:1' }]);
const membership = encodeMembership(group);
const last = { term: 3, index: 2 ** 40 };
const desc = { last, endOffset: 4096, membershipIndex: 7, membership };
const descValue = { last, endOffset: 4096, membership: { index: 7, membership: group } };
const node = { clusterId: 'c', groupId: 'g', nodeId: 'n1' };
const caller = { ...node, storeUuid: 'u', bootId: 'b', segmentSizeBytes: 2 ** 33, toNodeId: 'n2' };
const applied = { appliedIndex: 90, appliedTerm: 4, chunkCount: 5 };
const file = {
  ...applied,
  logStartIndex: 60,
  logStartOffset: 8192,
  sha256: Buffer.alloc(32, 0xab),
};
const fileValue = { ...applied, logStart: { index: 60, offset: 8192 }, sha256: 'ab'.repeat(32) };
const headerCrc = 0xfedc_ba98;
const offers: Sample[] = [
  [
    {
      caller,
      term: 6,
      snapshot: file,
      base: { desc, headerCrc },
      termBounds: [{ term: 2, index: 7 }],
    },
    {
      caller,
      term: 6,
      snapshot: fileValue,
      base: { desc: descValue, headerCrc },
      termBounds: [{ term: 2, index: 7 }],
    },
  ],
  [
    { caller, term: 6, snapshot: file },
    {
      caller,
      term: 6,
      snapshot: fileValue,
      base: { desc: null, headerCrc: 0 },
      termBounds: undefined,
    },
  ],
];
const bytes = Buffer.of(1, 2, 3);
const nothing: Sample[] = [[{}, null]];
const chunks: Sample[] = [[{ bytes, crc: crc32(bytes) }, bytes]];
const head = { nodeId: 'n1', storeUuid: 'u', sizeBytes: 9, isUnderRepair: true, firstIndex: 2 };
const backupOffer = { ...node, segmentSizeBytes: 4096, version: 'v', committedIndex: 99 };
const pull = { holder: 'h', number: 2, bytesPerSecond: 1000 };
const standing = { index: 5, headerCrc, digest: 'd' };
const log = {
  firstIndex: 1,
  goodIndex: 2,
  lastIndex: 3,
  readBytes: 4,
  damageCount: 5,
  damages: ['x', 'ü'],
};
const state = { outcome: 'differs', index: 6, rowCount: 7, differenceCount: 8, details: ['y'] };
const verdict = { nodeId: 'n1', storeUuid: 'u', standings: [standing], state };
const progress = { phase: 'rows', done: 1, total: 2 };
const addresses = { raft: 'h:1', grpc: 'h:2', http: 'h:3' };
const broker = {
  cluster: 'c',
  group: 'g',
  nodeId: 'n1',
  storeUuid: 'u',
  term: 3,
  sequence: 2 ** 45,
};
const classic = {
  address: 'h:4',
  queueCounts: [8, 300],
  permissions: [6, 4],
  createsTopics: true,
  homes: [{ name: 'b', positions: [1] }],
  zone: 'z',
  relayedHomes: [{ name: 'c', positions: [0] }],
  isLeaving: true,
};
const registration = {
  ...broker,
  claimsLeadership: true,
  standing: 'new',
  addresses,
  topics: ['a', 'b'],
  topicsVersion: 9,
};
const roster = {
  groups: [{ group: 'h', isRetired: true, isLost: true }],
  replaced: [{ cluster: 'c', group: 'g' }],
};
const nodes = [{ nodeId: 'n1', storeUuid: 'u', term: 3, addresses, silentMs: 40 }];
const route = { cluster: 'c', group: 'g', claimTerm: 2, topicsVersion: 9, nodes };
const [led, ledValue] = [
  { ...route, masterNodeId: 'n1' },
  { ...route, master: 'n1', isRetired: undefined },
];

const SAMPLES: Record<string, readonly [requests: Sample[], responses: Sample[]]> = {
  '/mqraft.Snapshots/Offer': [offers, nothing],
  '/mqraft.Snapshots/Read': [
    [
      [
        { caller, snapshot: file, number: 1 },
        { caller, snapshot: fileValue, number: 1 },
      ],
    ],
    [[{ chunk: bytes }, bytes]],
  ],
  '/mqraft.Snapshots/Newest': [[[{ caller }]], offers],
  '/mqraft.Repair/Read': [
    [
      [
        {
          ...node,
          segmentSizeBytes: 4096,
          firstIndex: 3,
          lastIndex: 9,
          fromEnd: true,
          sizeBytesMax: 77,
        },
      ],
    ],
    [
      [
        { head: { ...head, committedIndex: 7, committedTerm: 3 } },
        { kind: 'head', head: { ...head, committed: { index: 7, term: 3 } } },
      ],
      [{ entries: bytes }, { kind: 'entries', bytes: new Uint8Array(bytes) }],
    ],
  ],
  '/mqraft.Backups/Mark': [
    nothing,
    [
      [
        { ...node, leads: true, committedIndex: 8 },
        { ...node, committedIndex: 8 },
      ],
      [
        { ...node, leads: false, committedIndex: 0 },
        { ...node, committedIndex: null },
      ],
    ],
  ],
  '/mqraft.Backups/Begin': [
    [
      [
        { holder: 'h', firstIndex: 4, snapshot: file },
        { holder: 'h', firstIndex: 4, snapshot: fileValue },
      ],
      [
        { holder: 'h', firstIndex: 0 },
        { holder: 'h', firstIndex: 0, snapshot: null },
      ],
    ],
    [
      [
        {
          ...backupOffer,
          base: { desc, headerCrc },
          snapshot: file,
          foundationIndex: 3,
          foundation: membership,
        },
        {
          ...backupOffer,
          base: { desc: descValue, headerCrc },
          snapshot: fileValue,
          foundation: { index: 3, membership: group },
        },
      ],
    ],
  ],
  '/mqraft.Backups/Snapshot': [
    [
      [
        { ...pull, snapshot: file },
        { ...pull, snapshot: fileValue },
      ],
    ],
    chunks,
  ],
  '/mqraft.Backups/Entries': [
    [[{ holder: 'h', firstIndex: 1, lastIndex: 2, prevHeaderCrc: headerCrc, bytesPerSecond: 3 }]],
    chunks,
  ],
  '/mqraft.Verify/Run': [
    [
      [
        { bytesPerSecond: 5, skipDerived: true, checkpointIndex: 6 },
        { bytesPerSecond: 5, skipsDerived: true, checkpointIndex: 6 },
      ],
      [
        { bytesPerSecond: 0, skipDerived: false, checkpointIndex: 0 },
        { bytesPerSecond: null, skipsDerived: false, checkpointIndex: null },
      ],
    ],
    [
      [{ progress }, { kind: 'progress', progress }],
      [
        { verdict: { ...verdict, log: { ...log, fromDevice: true } } },
        { kind: 'verdict', verdict: { ...verdict, log: { ...log, isFromDevice: true } } },
      ],
    ],
  ],
  '/mqraft.Verify/Checkpoint': [
    nothing,
    [
      [{ index: 0 }, 0],
      [{}, null],
    ],
  ],
  '/mqraft.Verify/Standing': [
    [[{ index: 5 }, 5]],
    [
      [{ standing }, standing],
      [{}, null],
    ],
  ],
  '/mqraft.NameServer/Register': [
    [
      [
        {
          ...registration,
          classic,
          standing: 'served',
          roster,
          revoked: ['a'.repeat(64)],
          members: [{ nodeId: 'n1', storeUuid: 'u' }],
        },
      ],
      [
        registration,
        {
          ...registration,
          classic: undefined,
          roster: undefined,
          revoked: undefined,
          members: undefined,
        },
      ],
    ],
    [
      [{}, { kind: 'recorded' }],
      [{ otherClusters: ['x'] }, { kind: 'recorded', rivals: ['x'] }],
      [
        { isHistoryRefused: true, otherClusters: ['x'] },
        { kind: 'historyRefused', served: 'x' },
      ],
      [
        { isHistoryRefused: true, isReplaced: true },
        { kind: 'historyRefused', served: null, isReplaced: true },
      ],
      [{ staleSequenceSeen: 4 }, { kind: 'stale', sequenceSeen: 4 }],
      [
        { claimRefusal: 'sameTerm', highestClaimTerm: 2, highestClaimNodeId: 'n2' },
        { kind: 'claimRefused', why: 'sameTerm', highestTerm: 2, highestNodeId: 'n2' },
      ],
    ],
  ],
  '/mqraft.NameServer/Unregister': [[[broker]], [[{ removed: true }, true]]],
  '/mqraft.NameServer/Routes': [
    [[{ topics: ['a', 'b'] }, ['a', 'b']]],
    [
      [
        { topics: [{ topic: 'a', groupPositions: [0] }], groups: [led] },
        { topics: [{ topic: 'a', groups: [ledValue] }], groups: [ledValue] },
      ],
    ],
  ],
  '/mqraft.NameServer/Keys': [
    [[{ fingerprints: ['a', 'b'] }, ['a', 'b']]],
    [[{ keyCount: 2, fingerprints: ['a'], certificate: 'c' }]],
  ],
  '/mqraft.NameServer/Groups': [
    nothing,
    [
      [
        { groups: [led, { ...route, masterNodeId: '', isRetired: true }] },
        [ledValue, { ...ledValue, master: null, isRetired: true }],
      ],
    ],
  ],
};

function compare(
  declared: WireMessage<unknown>,
  encode: (wire: object) => Uint8Array,
  samples: readonly Sample[],
): void {
  for (const [wire, value = wire] of samples) {
    const expected = Buffer.from(encode(wire));
    deepEqual(declared.decode(expected), value);
    equal(declared.encode(value).toString('hex'), expected.toString('hex'));
  }
}

for (const [service, methods] of Object.entries(SERVICES)) {
  test(`${service} has the paths and the bytes of its schema`, () => {
    const published = serviceDefinition(service);
    deepEqual(Object.keys(methods), Object.keys(published));
    for (const [name, { path, isStream, request, response }] of Object.entries(methods)) {
      const schema = published[name]!;
      deepEqual([path, isStream], [schema.path, schema.responseStream]);
      const [requests, responses] = SAMPLES[path]!;
      compare(request, schema.requestSerialize, requests);
      compare(response, schema.responseSerialize, responses);
    }
  });
}

const body = wireMessage(BODY_FIELDS);
const bodySchema: MessageCodec<Record<string, object>> = messageCodec('mqraft.PeerBody');

test('the bodies of peer frames have the bytes of their schema', () => {
  const common = {
    ...node,
    protocolVersion: 2,
    storeUuid: 'u',
    bootCount: 3,
    segmentSizeBytes: 4096,
    voters: ['n1', 'n2'],
    membershipIndex: 5,
    bootIds: ['a', 'b'],
    term: 6,
    last,
  };
  const identity = { ...common, raftAddress: 'h:1', grpcAddress: 'h:2', httpAddress: 'h:3' };
  const identityValue = { ...common, ...addresses };
  const samples: Record<string, Sample> = {
    hello: [
      { from: identity, toNodeId: 'n2' },
      { from: identityValue, toNodeId: 'n2' },
    ],
    welcome: [identity, identityValue],
    refused: [{ code: 'c', sentence: 's' }],
    preVoteRequest: [{ term: 4, last }],
    preVoteReply: [{ term: 4, granted: true, last, hasTornTail: false }],
    voteRequest: [{ term: 4, last, isTransfer: true }],
    voteReply: [{ term: 4, granted: true }],
    appendRequest: [{ term: 4, prev: last, commitIndex: 0 }],
    appendAccepted: [{ term: 4, matchIndex: 2 ** 53 - 1 }],
    appendRejected: [{ term: 4, rejected: last, hint: { term: 1, index: 2 } }],
    heartbeat: [{ term: 4, commitIndex: 5, round: 6 }],
    heartbeatReply: [
      { term: 4, lastIndex: 5, durableIndex: 6, round: 7, isDiskStalled: true, isBuilding: true },
    ],
    campaignNow: [{ term: 4 }],
    installSnapshot: [
      { term: 4, snapshot: desc },
      { term: 4, snapshot: descValue },
    ],
  };
  for (const [kind, [wire, value = wire]] of Object.entries(samples)) {
    const encode = () => bodySchema.encode({ [kind]: wire });
    compare(body, encode, [[wire, { content: { kind, ...(value as object) } }]]);
  }
});

test('an append with any numbers has the bytes of the schema, and a changed one is read or refused', () => {
  const aCount = fc.oneof(fc.nat(2), fc.nat(), fc.maxSafeNat());
  const anEdit = fc.tuple(
    fc.noBias(fc.nat(50)),
    fc.nat(2),
    fc.array(fc.nat(0xff), { maxLength: 2 }),
  );
  let readCount = 0;
  fc.assert(
    fc.property(
      fc.boolean(),
      fc.tuple(aCount, aCount, aCount, aCount),
      anEdit,
      (isRequest, counts, edit) => {
        const [term, index, prevTerm, commitIndex] = counts;
        const kind = isRequest ? 'appendRequest' : 'appendAccepted';
        const wire = isRequest
          ? { term, prev: { term: prevTerm, index }, commitIndex }
          : { term, matchIndex: index };
        const encoded = bodySchema.encode({ [kind]: wire });
        compare(body, () => encoded, [[wire, { content: { kind, ...wire } }]]);
        const changed = [...encoded];
        changed.splice(edit[0] % changed.length, edit[1], ...edit[2]);
        try {
          body.decode(Buffer.from(changed));
          readCount++;
        } catch (error) {
          ok(error instanceof CodecError, String(error));
        }
      },
    ),
    { numRuns: 5_000 },
  );
  ok(readCount > 250, `${readCount} changed bodies were still read`);
});

test('a field that only a newer program knows is passed over, and an absent one has its default', () => {
  const { request } = VERIFY_METHODS.standing;
  equal(request.decode(Buffer.of(0x9a, 0x06, 1, 7, 8, 5)), 5);
  equal(request.decode(Buffer.of()), 0);
});

test('a value that is not allowed is told apart from malformed bytes', () => {
  const { request } = NAME_SERVER_METHODS.unregister;
  const { requestSerialize } = serviceDefinition('mqraft.NameServer')['unregister']!;
  throws(() => request.decode(requestSerialize({ ...broker, nodeId: '../x' })), InvalidValue);
  throws(
    () => request.decode(Buffer.of(0x0a, 0xff)),
    (error) => error instanceof CodecError && !(error instanceof InvalidValue),
  );
});

test('a registration with a number above 2^53 or without a node id has a value that is not allowed', () => {
  const { request } = NAME_SERVER_METHODS.register;
  const { requestSerialize } = serviceDefinition('mqraft.NameServer')['register']!;
  for (const change of [
    { term: 2 ** 60 },
    { sequence: 2 ** 53 },
    { topicsVersion: 2 ** 63 },
    { nodeId: undefined },
  ]) {
    throws(() => request.decode(requestSerialize({ ...registration, ...change })), InvalidValue);
  }
});
