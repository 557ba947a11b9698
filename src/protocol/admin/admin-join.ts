/** How a new process joins a group: the ticket that an operator gives it, its request, and the group's answer. */
import { listOf, optional } from '../requests/call-fields.ts';
import { answerWith, defineRequest } from '../requests/define-request.ts';
import { requirement, securityReport } from '../requests/security.ts';
import { VARINT } from '../wire/protobuf-bytes.ts';
import {
  type FieldType,
  field,
  flag,
  list,
  logIndex,
  message,
  nodeId,
  text,
  u64,
} from '../wire/record-fields.ts';

/** What the new process is started with. The token is shown once: the group keeps its hash. */
export const ticket = {
  clusterId: field(1, text),
  groupId: field(2, text),
  nodeId: field(3, nodeId),
  raftAddress: field(4, text),
  /** Raft addresses of the members through which the new process can join. */
  joinAddresses: field(5, listOf(text)),
  token: field(6, text),
  expiresAtMs: field(7, u64),
  /** The leader's `admin-from` setting, which the new node should share. */
  adminFrom: field(8, optional(text)),
  /** The leader's security, if it has a cluster key or a certificate. The new node should be as strict. */
  security: field(9, optional(message(securityReport))),
  region: field(10, optional(text)),
  zone: field(11, optional(text)),
  // Field 12 is reserved.
};

const DISK_FREE = 7 * 8 + VARINT;
const IS_DISK_KNOWN = 8 * 8 + VARINT;

/** Two fields: a number, and whether it is known. */
const diskFree: FieldType<number | null> = {
  name: 'u64, in 8 bool: known',
  wireType: VARINT,
  absent: null,
  tags: [DISK_FREE, IS_DISK_KNOWN],
  write: (writer, _tag, value) => {
    u64.write(writer, DISK_FREE, value ?? 0);
    flag.write(writer, IS_DISK_KNOWN, value !== null);
  },
  read: (reader, before = null, tag) => {
    const value = reader.varint();
    if (tag === DISK_FREE) return value;
    return value === 0 ? null : before;
  },
};

/** What a new process must know of the group before it writes the first byte of its log. */
export const grant = {
  clusterId: field(1, text),
  groupId: field(2, text),
  segmentSizeBytes: field(3, u64),
  /** The bootstrap membership, on which every log of the group is based. */
  founders: field(4, list({ nodeId: field(1, nodeId), raftAddress: field(2, text) })),
  configIndex: field(5, logIndex),
  logSizeBytes: field(6, u64),
  /** The security required of the new node before it has any of the log; absent if nothing is required. */
  required: field(7, optional(message(requirement))),
};

/** A new process asks to be taken in, and shows its token. Idempotent for the same store. */
export const join = defineRequest('join', 40, {
  needs: 'anybody',
  fields: {
    token: field(1, text),
    nodeId: field(2, nodeId),
    /** The uuid is created and made durable before the token is used. */
    storeUuid: field(3, text),
    /** The address at which the new node will be reached. */
    raftAddress: field(4, text),
    /** The cluster that the operator expects; empty: any. */
    clusterId: field(5, text),
    groupId: field(6, text),
    /** null: not known. */
    diskFreeBytes: field(7, diskFree),
    security: field(9, optional(message(securityReport))),
    /** The new node's region and zone settings, if it has them. */
    region: field(10, optional(text)),
    zone: field(11, optional(text)),
  },
  answer: answerWith('granted', 40, 'grant', grant),
  routeBy: 'namedGroup',
});
