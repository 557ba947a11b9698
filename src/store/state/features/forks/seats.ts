/**
 * Every member with a region has a seat, and a failover takes an incarnation number that belongs to the seat of one of
 * its survivors. So two failovers that share no survivor never take the same number (ADR-26).
 *
 * Seats follow from the committed memberships, so nodes agree on them even if their logs end at different changes.
 */
import { decodeMembership } from '../../../../protocol/log/membership-codec.ts';
import { MEMBER_COUNT_MAX, type Membership } from '../../../../raft/membership.ts';
import { defineTable, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';

const ALL_SEATS = Array.from({ length: MEMBER_COUNT_MAX }, (_, at) => at + 1);

/** A former member keeps its row until no seat is unused: it may not know that it was removed. */
export const seats = defineTable({
  prefix: '{',
  name: 'seats',
  since: 3,
  topicAt: null,
  keyColumns: { seat: u32Column },
  valueColumns: { nodeId: textColumn },
});

/** @param payload the payload of a config entry */
export function recordSeats(tables: Tables, payload: Uint8Array): void {
  const decoded = decodeMembership(payload);
  if (decoded.kind !== 'membership') return;
  const rows = tables.of(seats);
  for (const [nodeId, seat] of seatsOf(tables, decoded.membership)) {
    if (rows.get({ seat })?.nodeId !== nodeId) rows.put({ seat, nodeId });
  }
}

/** The seats by node id. For a membership that is not applied yet, these are the seats that it will assign. */
export function seatsOf(tables: Tables, { members }: Membership): ReadonlyMap<string, number> {
  const ids: readonly string[] = members.flatMap(({ nodeId, region }) => (region ? nodeId : []));
  const rows = [...tables.of(seats).rows()];
  const free = [
    ...ALL_SEATS.slice(rows.length),
    ...rows.filter(({ nodeId }) => !ids.includes(nodeId)).map(({ seat }) => seat),
  ];
  const seatOf = (id: string) => rows.find(({ nodeId }) => nodeId === id)?.seat ?? free.shift()!; // one for each member
  return new Map(ids.map((id) => [id, seatOf(id)]));
}

/** The lowest number above `highest` that belongs to one of the seats. */
export function incarnationAfter(highest: number, taken: readonly number[]): number {
  const roundsOf = (seat: number) => Math.floor((highest - seat) / MEMBER_COUNT_MAX) + 1;
  return Math.min(...taken.map((seat) => seat + MEMBER_COUNT_MAX * roundsOf(seat)));
}
