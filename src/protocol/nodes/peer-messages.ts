/**
 * The bodies of peer frames (proto/mqraft/peer.proto). An append's entry descriptors and memberships are not among
 * its fields: peer-codec.ts reads them from the entries themselves.
 */
import type { SnapshotDesc } from '../../raft/entry.ts';
import type { Membership } from '../../raft/membership.ts';
import { decodeMembership, encodeMembership } from '../log/membership-codec.ts';
import { body, listOf, optional, orNull, term } from '../requests/call-fields.ts';
import {
  type FieldType,
  field,
  flag,
  logIndex,
  message,
  oneOf,
  physicalOffset,
  text,
  u32,
  u64,
  variant,
} from '../wire/record-fields.ts';
import { InvalidValue, requireValid, shortText, wireMessage } from './define-method.ts';

/** A membership, encoded as in a config entry. */
export const membership: FieldType<Membership> = {
  name: 'membership',
  wireType: body.wireType,
  absent: undefined,
  write: (writer, tag, value) => body.write(writer, tag, encodeMembership(value)),
  read: (reader) => {
    const decoded = decodeMembership(reader.view());
    if (decoded.kind === 'problem') throw new InvalidValue(`Bad membership: ${decoded.problem}`);
    return decoded.membership;
  },
};

export const entryId = message({ term: field(1, term), index: field(2, logIndex) });

export const snapshotDesc = wireMessage({
  last: field(1, entryId),
  endOffset: field(2, physicalOffset),
  index: field(3, logIndex),
  membership: field(4, membership),
}).mapped<SnapshotDesc>(
  (desc) => ({
    last: desc.last,
    endOffset: desc.endOffset,
    index: desc.membership.index,
    membership: desc.membership.membership,
  }),
  ({ last, endOffset, ...logged }) => {
    requireValid(logged.index <= last.index, "A snapshot's membership is after its last entry");
    return { last, endOffset, membership: logged };
  },
);

export const IDENTITY_FIELDS = {
  protocolVersion: field(1, u32),
  clusterId: field(2, shortText),
  groupId: field(3, shortText),
  nodeId: field(4, text),
  storeUuid: field(5, text),
  bootCount: field(6, u64),
  segmentSizeBytes: field(7, u64),
  voters: field(8, listOf(shortText)),
  raft: field(9, shortText),
  grpc: field(10, shortText),
  http: field(11, shortText),
  membershipIndex: field(12, u64),
  bootIds: field(13, listOf(text)),
  term: field(14, term),
  /** Absent in protocol version 1, which must be decoded to be refused with a reason. */
  last: field(15, orNull(entryId)),
};

export const BODY_FIELDS = {
  content: oneOf({
    hello: variant(1, { from: field(1, message(IDENTITY_FIELDS)), toNodeId: field(2, shortText) }),
    welcome: variant(2, IDENTITY_FIELDS),
    refused: variant(3, { code: field(1, text), sentence: field(2, text) }),
    preVoteRequest: variant(10, { term: field(1, term), last: field(2, entryId) }),
    preVoteReply: variant(11, {
      term: field(1, term),
      granted: field(2, flag),
      last: field(3, entryId),
      hasTornTail: field(4, flag),
    }),
    voteRequest: variant(12, {
      term: field(1, term),
      last: field(2, entryId),
      isTransfer: field(3, flag),
    }),
    voteReply: variant(13, { term: field(1, term), granted: field(2, flag) }),
    appendRequest: variant(14, {
      term: field(1, term),
      prev: field(2, entryId),
      commitIndex: field(3, logIndex),
    }),
    appendAccepted: variant(15, { term: field(1, term), matchIndex: field(2, logIndex) }),
    appendRejected: variant(16, {
      term: field(1, term),
      rejected: field(2, entryId),
      hint: field(3, entryId),
    }),
    heartbeat: variant(17, {
      term: field(1, term),
      commitIndex: field(2, logIndex),
      round: field(3, u64),
    }),
    heartbeatReply: variant(18, {
      term: field(1, term),
      lastIndex: field(2, logIndex),
      durableIndex: field(3, logIndex),
      round: field(4, u64),
      isDiskStalled: field(5, flag),
      isBuilding: field(6, optional(flag)),
    }),
    campaignNow: variant(19, { term: field(1, term) }),
    installSnapshot: variant(20, { term: field(1, term), snapshot: field(2, snapshotDesc) }),
  }),
};
