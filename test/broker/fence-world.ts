/** The states of fence-model.ts, and the steps that need no decision of the product. */
import type { ChainSpan } from '../../src/broker/cluster/span-chains.ts';
import type { FenceFacts } from '../../src/broker/common/pull-fence.ts';

export const MEMBERS = [0, 1] as const;

export type MemberId = (typeof MEMBERS)[number];

export interface Size {
  /** Messages in each span; null if the queue does not move. */
  readonly lengths: readonly [number, number | null];
  /** Resets and failovers in one history. */
  readonly raisesMax: number;
  readonly hasSlowListeners: boolean;
  /** No member has saved an offset at the start, and one message is stored at any later time. */
  readonly isYoung: boolean;
}

type Proposal =
  | { readonly kind: 'save'; readonly at: number }
  | {
      readonly kind: 'enter';
      readonly member: MemberId | null;
      readonly endsReset: number | null;
      readonly isOutdated: boolean;
    };

/** A broker group and its span. */
export interface Span {
  readonly first: number;
  readonly end: number;
  readonly offset: number;
  readonly resetTo: number | null;
  readonly resetId: number;
  readonly resetEpoch: number;
  /** One bit for each member that has not entered the epoch. */
  readonly outside: number;
  readonly isRaised: boolean;
  /** The end of the span when the epoch was first entered; null before that, and in a world that is not young. */
  readonly enteredEnd: number | null;
  readonly hasSaved: boolean;
  readonly hasSelfPlaced: boolean;
  /** Proposed, and not yet committed. */
  readonly open: Proposal | null;
  /** The part of a reset or a failover that has not reached this broker group. */
  readonly due: { readonly to: number | null; readonly resetId: number } | null;
}

interface Member {
  /** null: it has to ask for the offset. */
  readonly next: number | null;
  /** A message that a slow listener still has. */
  readonly held: number | null;
}

export interface World {
  readonly spans: readonly Span[];
  readonly members: readonly Member[];
  /** One bit for each message that has not been consumed since it was stored, or brought back. */
  readonly owed: number;
  /** The owed messages that a member has pulled since, and holds. */
  readonly heldOwed: number;
  readonly raisesLeft: number;
  readonly storesLeft: number;
}

export const ASKING: Member = { next: null, held: null };
const ALL_MEMBERS = 0b11;
export const bitsOf = (from: number, to: number): number =>
  to > from ? (1 << to) - (1 << from) : 0;
export const inside = (span: Span, at: number): number =>
  Math.max(span.first, Math.min(at, span.end));

function spanAt(first: number, length: number, hasSaved: boolean): Span {
  const unreset = { resetTo: null, resetId: 0, resetEpoch: 0, outside: 0, isRaised: false };
  const unused = { enteredEnd: null, hasSaved, hasSelfPlaced: false, open: null, due: null };
  return { first, end: first + length, offset: first, ...unreset, ...unused };
}

export function firstWorld({ isYoung, lengths: [length], raisesMax: raisesLeft }: Size): World {
  const [spans, owed] = [[spanAt(0, length, !isYoung)], bitsOf(0, length)];
  const storesLeft = Number(isYoung);
  return { spans, members: [ASKING, ASKING], owed, heldOwed: 0, raisesLeft, storesLeft };
}

/** A reset that is on its way has planned without the message. */
export function store(world: World): World {
  const at = world.spans.length - 1;
  const { due, end } = world.spans[at]!;
  if (world.storesLeft === 0 || due !== null) return world;
  const stored = withSpan(world, at, { end: end + 1 });
  return { ...stored, owed: world.owed | (1 << end), storesLeft: world.storesLeft - 1 };
}

/** The positions past the consumer group's offset in the spans that have a fence. */
export function checkpointsOf(world: World): readonly number[] {
  const all = Array.from({ length: world.spans.at(-1)!.end + 1 }, (_, to) => to);
  return all.filter((to) => {
    const { isRaised, offset } = world.spans[holderOf(world, to)]!;
    return isRaised && to > offset;
  });
}

export function isTakenUp({ isRaised, resetTo }: Span): boolean {
  return isRaised && resetTo === null;
}

export function mayRaise({ raisesLeft, spans }: World): boolean {
  return raisesLeft > 0 && spans.every(({ due }) => due === null);
}

/** Each broker group applies its part in a step of its own. */
export function reset(world: World, to: number): World {
  const resetId = Math.max(...world.spans.map((span) => span.resetId)) + 1;
  const spans = world.spans.map((span) => ({ ...span, due: { to: inside(span, to), resetId } }));
  const kept = ~bitsOf(0, to);
  const [owed, heldOwed] = [world.owed & kept, world.heldOwed & kept];
  return { ...world, spans, owed, heldOwed, raisesLeft: world.raisesLeft - 1 };
}

export function rewound(world: World, at: number, to: number): World {
  const again = bitsOf(to, world.spans[at]!.end);
  const moved = raised(withSpan(world, at, { offset: to, resetTo: to }), at);
  return { ...moved, owed: world.owed | again, heldOwed: world.heldOwed & ~again };
}

export function expectReset(world: World, at: number): World {
  const { offset, resetTo } = world.spans[at]!;
  return resetTo === null ? raised(withSpan(world, at, { resetTo: offset }), at) : world;
}

function raised(world: World, at: number): World {
  const { open } = world.spans[at]!;
  return withSpan(world, at, {
    outside: ALL_MEMBERS,
    isRaised: true,
    enteredEnd: null,
    open: open?.kind === 'enter' ? { ...open, isOutdated: true } : open,
  });
}

export function move(world: World, { isYoung, lengths: [, length] }: Size): World {
  const [span] = world.spans;
  if (length === null || world.spans.length > 1 || span!.due !== null) return world;
  const later = spanAt(span!.end, length, !isYoung);
  const owed = world.owed | bitsOf(later.first, later.end);
  const moved = { ...world, spans: [span!, later], owed };
  return span!.resetTo === null ? moved : expectReset(moved, 1);
}

export function finish(world: World, id: MemberId): World {
  const { held } = world.members[id]!;
  if (held === null) return world;
  return { ...dropHeld(world, id), owed: world.owed & ~(world.heldOwed & (1 << held)) };
}

export function dropHeld(world: World, id: MemberId): World {
  const { held, next } = world.members[id]!;
  if (held === null) return world;
  const isShared = world.members[1 - id]!.held === held;
  const heldOwed = isShared ? world.heldOwed : world.heldOwed & ~(1 << held);
  return { ...withMember(world, id, { held: null, next }), heldOwed };
}

/** The new process has another client id. */
export function restart(world: World, id: MemberId): World {
  const spans = world.spans.map((span) => ({
    ...span,
    outside: span.isRaised ? span.outside | (1 << id) : span.outside,
    open:
      span.open?.kind === 'enter' && span.open.member === id
        ? { ...span.open, member: null }
        : span.open,
  }));
  return { ...withMember(dropHeld(world, id), id, ASKING), spans };
}

export function holderOf({ spans }: World, offset: number): number {
  return spans.findLastIndex(({ first }) => first <= offset);
}

export function isOutside({ outside }: Span, id: MemberId | null): boolean {
  return id !== null && (outside & (1 << id)) !== 0;
}

export function mayPlaceItself(span: Span): boolean {
  return !span.hasSaved && span.enteredEnd !== null;
}

export function factsOf(span: Span, id: MemberId, chain: FenceFacts['chain']): FenceFacts {
  const unentered = span.hasSelfPlaced && mayPlaceItself(span) ? 'selfPlaced' : 'outside';
  const standing = isOutside(span, id) ? unentered : 'inside';
  return { standing, resetTo: span.resetTo, groupOffset: span.offset, chain };
}

export function entryOf(member: MemberId | null, { resetTo }: Span): Proposal {
  return { kind: 'enter', member, endsReset: resetTo, isOutdated: false };
}

export function propose(world: World, at: number, open: Proposal): World {
  return world.spans[at]!.open === null ? withSpan(world, at, { open }) : world;
}

export function withSpan(world: World, at: number, change: Partial<Span>): World {
  return { ...world, spans: world.spans.with(at, { ...world.spans[at]!, ...change }) };
}

export function withMember(world: World, id: MemberId, member: Member): World {
  return { ...world, members: world.members.with(id, member) };
}

export function chainOf({ spans }: World, id: MemberId | null): readonly ChainSpan[] {
  return spans.map((span, epoch) => ({
    brokerGroup: String(epoch),
    queueId: 0,
    epoch,
    first: span.first,
    min: span.first,
    end: span.end,
    consumerOffset: span.resetTo ?? span.offset,
    hasOffset: true,
    isPulled: true,
    isReset: span.resetTo !== null,
    isMemberOutside: isOutside(span, id) && !mayPlaceItself(span),
    resetId: span.resetId,
    resetEpoch: span.resetEpoch,
    resetTo: 0,
    to: '',
    nextOffset: span.offset,
    isFinished: false,
    atTime: 0,
    releasedEpoch: 0,
    isBroadcasting: false,
    hasMessage: false,
    firstStoredMs: 0,
    lastStoredMs: 0,
    consumedStoredMs: 0,
    waitingStoredMs: 0,
  }));
}

/** Equal for worlds that differ only in which member is which. */
export function keyOf({ heldOwed, members, owed, raisesLeft, spans }: World): string {
  const digit = (value: number | boolean | null | undefined) => Number(value ?? -1) + 1;
  const digits = [owed, heldOwed, raisesLeft];
  for (const { due, isRaised, offset, open, resetEpoch, resetId, resetTo } of spans) {
    digits.push(offset, digit(resetTo), resetId, resetEpoch, digit(isRaised));
    digits.push(digit(due?.to), digit(due?.resetId));
    if (open?.kind === 'enter') digits.push(digit(open.endsReset), digit(open.isOutdated));
    else digits.push(digit(open?.at), 0);
  }
  for (const { end, enteredEnd, hasSaved, hasSelfPlaced } of spans)
    digits.push(end, digit(enteredEnd), digit(hasSaved), digit(hasSelfPlaced));
  const [one = 0, other = 0] = MEMBERS.map((id) => {
    const { held, next } = members[id]!;
    let code = digit(held) * 8 + digit(next);
    for (const span of spans) {
      const isEntering = span.open?.kind === 'enter' && span.open.member === id;
      code = code * 4 + Number(isOutside(span, id)) * 2 + Number(isEntering);
    }
    return code;
  });
  return String.fromCharCode(...digits, Math.min(one, other), Math.max(one, other));
}
