/**
 * A membership as the payload of a config entry: docs/format/membership.md, schema in
 * proto/mqraft/membership.proto.
 *
 * Invariant: one membership has one encoding, and only that one is read. The core knows a payload by
 * size and CRC, and any node must be able to write the same bytes again from the value alone.
 *
 * Bytes come from a disk or a peer: whatever they say, decoding answers with a membership that makes
 * sense or with a problem in words, and does not throw.
 */
import { assert } from '../../base/assert.ts';
import { crc32 } from '../../base/crc32.ts';
import { KIB } from '../../base/sizes.ts';
import { LogIndex, NODE_ID, NodeId } from '../../base/units.ts';
import type { MembershipPayload } from '../../raft/core-types.ts';
import { ENTRY_HEADER_SIZE_BYTES, type EntryDesc } from '../../raft/entry.ts';
import {
  type Incarnation,
  type LoggedMembership,
  MEMBER_COUNT_MAX,
  type Member,
  type Membership,
  NODE_IDS_REMOVED_MAX,
  type SitePolicy,
} from '../../raft/membership.ts';
import { problemOf } from '../../raft/membership-change.ts';
import { usesSites } from '../../raft/sites.ts';
import { CodecError, messageCodec } from '../schema.ts';

const PLAIN_FORMAT = 1;
/** Written only for a membership that needs it: programs below feature level 3 refuse it. */
const SITES_FORMAT = 2;
const SITE_KINDS = ['zone', 'region'] as const;
/** Exceeds the largest valid membership. A larger payload is not even parsed. */
export const MEMBERSHIP_SIZE_BYTES_MAX = 128 * KIB;

export type DecodedMembership =
  | { readonly kind: 'membership'; readonly membership: Membership }
  | { readonly kind: 'problem'; readonly problem: string };

export type DecodedMemberships =
  | { readonly kind: 'memberships'; readonly memberships: readonly LoggedMembership[] }
  | { readonly kind: 'problem'; readonly problem: string };

/** An entry with its bytes, as stores and peer frames have it. */
export interface EntryBytes {
  readonly desc: EntryDesc;
  /** Header, payload, padding. */
  readonly bytes: Uint8Array;
}

/** A field that has its default value is not written. */
interface WireMember {
  readonly nodeId: string;
  readonly storeUuid?: string;
  readonly raftAddress: string;
  readonly priority?: number;
  readonly region?: string;
  readonly zone?: string;
  readonly isStandby?: boolean;
}

interface WirePolicy {
  readonly survives?: string;
  readonly commitsInTwo?: string;
  readonly leaderZones?: readonly string[];
  readonly standbyLagMaxMessages?: number;
  readonly lifted?: {
    readonly rule: string;
    readonly actor?: string;
    readonly atMs?: number;
  } | null;
}

interface WireIncarnation {
  readonly number: number;
  readonly id: string;
  readonly forkIndex?: number;
  readonly loss?: {
    readonly sentence: string;
    readonly isBounded?: boolean;
    readonly messagesMax?: number | undefined;
  } | null;
}

interface WireMembership {
  readonly formatVersion: number;
  readonly members: readonly WireMember[];
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
  readonly learners: readonly string[];
  readonly removed: readonly string[];
  readonly policy?: WirePolicy | null;
  readonly incarnation?: WireIncarnation | null;
}

const codec = messageCodec<WireMembership>('mqraft.MembershipRecord');

export function encodeMembership(membership: Membership): Uint8Array {
  const problem = problemOf(membership);
  assert(problem === null, 'only a membership that makes sense is written', () => ({ problem }));
  return encode(membership);
}

export function decodeMembership(bytes: Uint8Array): DecodedMembership {
  if (bytes.length > MEMBERSHIP_SIZE_BYTES_MAX) {
    return wrong(`it has ${bytes.length} bytes, at most ${MEMBERSHIP_SIZE_BYTES_MAX}`);
  }
  try {
    const wire = codec.decode(bytes);
    if (wire.formatVersion !== PLAIN_FORMAT && wire.formatVersion !== SITES_FORMAT) {
      return wrong(
        `its format version is ${wire.formatVersion}, not ${PLAIN_FORMAT} or ${SITES_FORMAT}`,
      );
    }
    const membership = membershipOf(wire);
    const problem = problemOf(membership);
    if (problem !== null) return wrong(problem);
    // Unknown fields, another order or an explicit default are not canonical: encoding again would give other bytes.
    const isCanonical = Buffer.compare(encode(membership), bytes) === 0;
    return isCanonical ? { kind: 'membership', membership } : wrong('it is not canonical');
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return wrong(error.message);
  }
}

/** What the Raft core needs to know about a payload (CoreConfig). */
export function describeMembership(membership: Membership): MembershipPayload {
  const payload = encodeMembership(membership);
  return { payloadSizeBytes: payload.length, payloadCrc: crc32(payload) };
}

/** Decodes the config entries among `entries`, whose checksums must have been verified. */
export function membershipsIn(entries: readonly EntryBytes[]): DecodedMemberships {
  const memberships: LoggedMembership[] = [];
  for (const { desc, bytes } of entries) {
    if (desc.type !== 'config') continue;
    const payloadEnd = ENTRY_HEADER_SIZE_BYTES + desc.payloadSizeBytes;
    const decoded = decodeMembership(bytes.subarray(ENTRY_HEADER_SIZE_BYTES, payloadEnd));
    if (decoded.kind === 'problem') {
      return wrong(`the membership of entry ${desc.index} is bad: ${decoded.problem}`);
    }
    memberships.push({ index: desc.index, membership: decoded.membership });
  }
  return { kind: 'memberships', memberships };
}

function encode(membership: Membership): Uint8Array {
  const { members, voters, outgoing, learners, removed, policy, incarnation } = membership;
  return codec.encode({
    formatVersion: usesSites(membership) ? SITES_FORMAT : PLAIN_FORMAT,
    members: members.map(wireMember),
    voters,
    outgoing,
    learners,
    removed,
    policy: policy
      ? { ...policy, lifted: policy.lifted ? withoutDefaults(policy.lifted) : null }
      : null,
    incarnation: incarnation ? wireIncarnation(incarnation) : null,
  });
}

function wireIncarnation({ loss, ...incarnation }: Incarnation): WireIncarnation {
  const isBounded = loss?.messagesMax !== undefined;
  return withoutDefaults({
    ...incarnation,
    loss: loss ? withoutDefaults({ ...loss, isBounded }) : null,
  });
}

function wireMember({ storeUuid, ...member }: Member): WireMember {
  return withoutDefaults({ ...member, storeUuid: storeUuid ?? '' });
}

/** Only members that the wire type has as optional can hold a default: `problemOf` refuses it in the others. */
function withoutDefaults<T extends object>(value: T): T {
  return Object.fromEntries(Object.entries(value).filter(([, member]) => Boolean(member))) as T;
}

/** Counts are checked here, because what follows compares everything with everything. */
function membershipOf({
  members,
  voters,
  outgoing,
  learners,
  removed,
  policy,
  incarnation,
}: WireMembership): Membership {
  for (const list of [members, voters, outgoing, learners]) {
    if (list.length > MEMBER_COUNT_MAX) {
      throw new CodecError(`a list of it names ${list.length} nodes, at most ${MEMBER_COUNT_MAX}`);
    }
  }
  if (removed.length > NODE_IDS_REMOVED_MAX) {
    throw new CodecError(`it removes ${removed.length} nodes, at most ${NODE_IDS_REMOVED_MAX}`);
  }
  const nodeIds = (list: readonly string[], name: string) =>
    list.map((id) => checkedNodeId(id, name));
  return {
    members: members.map(
      ({ nodeId, storeUuid, raftAddress, priority = 0, region, zone, isStandby }) => ({
        nodeId: checkedNodeId(nodeId, 'a member'),
        storeUuid: storeUuid === undefined || storeUuid === '' ? null : storeUuid,
        raftAddress,
        priority,
        ...(region ? { region } : {}),
        ...(zone ? { zone } : {}),
        ...(isStandby ? { isStandby } : {}),
      }),
    ),
    voters: nodeIds(voters, 'a voter'),
    outgoing: nodeIds(outgoing, 'an outgoing voter'),
    learners: nodeIds(learners, 'a learner'),
    removed: nodeIds(removed, 'a removed node'),
    ...(policy ? { policy: policyOf(policy) } : {}),
    ...(incarnation ? { incarnation: incarnationIn(incarnation) } : {}),
  };
}

function incarnationIn({ number, id, forkIndex = 0, loss }: WireIncarnation): Incarnation {
  const known = { number, id, forkIndex: checkedIndex(forkIndex) };
  if (!loss) return known;
  const { sentence, isBounded, messagesMax = 0 } = loss;
  return { ...known, loss: { ...(isBounded ? { messagesMax } : {}), sentence } };
}

function policyOf(wire: WirePolicy): SitePolicy {
  const { survives, commitsInTwo, leaderZones = [], standbyLagMaxMessages, lifted } = wire;
  return {
    ...(survives ? { survives: checkedWord(survives, ['node', ...SITE_KINDS]) } : {}),
    ...(commitsInTwo ? { commitsInTwo: checkedWord(commitsInTwo, SITE_KINDS) } : {}),
    ...(leaderZones.length > 0 ? { leaderZones } : {}),
    ...(standbyLagMaxMessages ? { standbyLagMaxMessages } : {}),
    ...(lifted
      ? {
          lifted: {
            rule: checkedWord(lifted.rule, SITE_KINDS),
            actor: lifted.actor ?? '',
            atMs: lifted.atMs ?? 0,
          },
        }
      : {}),
  };
}

function checkedWord<const W extends string>(value: string, words: readonly W[]): W {
  const word = words.find((one) => one === value);
  if (word !== undefined) return word;
  throw new CodecError(`its policy has a word other than ${words.join(', ')}`);
}

function checkedIndex(value: number): LogIndex {
  if (Number.isSafeInteger(value) && value >= 0) return LogIndex(value);
  throw new CodecError('the index of its fork is out of range');
}

function checkedNodeId(value: string, field: string): NodeId {
  if (NODE_ID.test(value)) return NodeId(value);
  throw new CodecError(`${field} is not a node id`);
}

function wrong(problem: string): { readonly kind: 'problem'; readonly problem: string } {
  return { kind: 'problem', problem };
}
