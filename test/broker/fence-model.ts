/**
 * One fixed queue with two spans, pulled by two members, small enough to visit every state. The decisions are the
 * product's; the model supplies the log around them, and clients that act as the Java push consumer does.
 */
import { chainStepOf } from '../../src/broker/cluster/queue-pulls.ts';
import { consumerOffsetOf } from '../../src/broker/cluster/span-chains.ts';
import { beginsWhereItAsks, fenceVerdict } from '../../src/broker/common/pull-fence.ts';
import {
  ASKING,
  bitsOf,
  chainOf,
  checkpointsOf,
  dropHeld,
  entryOf,
  expectReset,
  factsOf,
  finish,
  holderOf,
  inside,
  isOutside,
  isTakenUp,
  MEMBERS,
  type MemberId,
  mayPlaceItself,
  mayRaise,
  move,
  propose,
  reset,
  restart,
  rewound,
  type Size,
  store,
  type World,
  withMember,
  withSpan,
} from './fence-world.ts';

/** Rounds of query, pull and save in which a lone member has to finish the queue. */
const FINISH_ROUNDS_MAX = 16;

/** What a planted bug can replace. */
export interface Rules {
  readonly verdict: typeof fenceVerdict;
  readonly admits: typeof beginsWhereItAsks;
  readonly chainStep: typeof chainStepOf;
  readonly survivesElection: boolean;
  readonly checksEpochAtApply: boolean;
  readonly recallsFromLaterSpan: boolean;
}

export const RULES: Rules = {
  verdict: fenceVerdict,
  admits: beginsWhereItAsks,
  chainStep: chainStepOf,
  survivesElection: true,
  checksEpochAtApply: true,
  recallsFromLaterSpan: true,
};

export class FenceModel {
  readonly #rules: Rules;
  readonly #size: Size;

  constructor(rules: Rules, size: Size) {
    this.#size = size;
    this.#rules = rules;
  }

  /** A step that cannot happen now leaves the world as it is. */
  *steps(world: World): Generator<readonly [string, World]> {
    for (const id of MEMBERS) {
      yield [`${id} pulls`, this.#pull(world, id, false)];
      if (this.#size.hasSlowListeners) yield [`${id} pulls and holds`, this.#pull(world, id, true)];
      yield [`${id} finishes what it holds`, finish(world, id)];
      yield [`${id} saves`, this.#save(world, id)];
      yield [`${id} restarts`, restart(world, id)];
      yield [`${id} returns from a pause`, this.#arrive(world, id, false)];
      for (const to of checkpointsOf(world))
        yield [`${id} restarts at its checkpoint ${to}`, this.#startAt(world, id, to)];
    }
    for (const [at, span] of world.spans.entries()) {
      yield [`span ${at} commits`, this.#commit(world, at)];
      yield [`span ${at} elects a leader`, this.#elect(world, at)];
      yield [`span ${at} gets its part`, this.#applyDue(world, at)];
      if (!mayRaise(world)) continue;
      for (let to = span.first; to <= span.offset; to++)
        yield [`span ${at} fails over to offset ${to}`, this.#failOver(world, at, to)];
    }
    yield ['a message is stored', store(world)];
    yield ['the queue moves', move(world, this.#size)];
    for (let to = 0; mayRaise(world) && to <= world.spans.at(-1)!.end; to++)
      yield [`reset to ${to}`, reset(world, to)];
  }

  /** @returns the first owed message that a saved offset has passed */
  skipped(world: World): number | null {
    const offset = consumerOffsetOf(chainOf(world, null)) ?? 0;
    for (const span of world.spans) {
      const passed = world.owed & bitsOf(span.first, inside(span, Math.max(offset, span.offset)));
      if (passed !== 0) return Math.log2(passed & -passed);
    }
    return null;
  }

  /** @returns a checkpoint at which a new member does not begin, although every reset has been taken up */
  refusedCheckpoint(world: World): number | null {
    if (world.spans.some(({ resetTo }) => resetTo !== null)) return null;
    const isRefused = (to: number): boolean => {
      if (!isTakenUp(world.spans[holderOf(world, to)]!)) return false;
      const { next } = this.#pull(this.#startAt(world, 0, to), 0, false).members[0]!;
      return next === null || next < to;
    };
    return checkpointsOf(world).find(isRefused) ?? null;
  }

  /** Whether the member, left alone, consumes all that is owed and brings the lag to 0. */
  finishes(from: World, id: MemberId): boolean {
    let world = this.settled(from);
    for (let round = 0; round < FINISH_ROUNDS_MAX; round++) {
      world = this.settled(finish(this.#pull(world, id, false), id));
      world = this.settled(this.#save(world, id));
      if (world.owed === 0 && world.spans.every((span) => span.offset === span.end)) return true;
    }
    return false;
  }

  settled(world: World): World {
    return world.spans.reduce((each, _, at) => this.#applyDue(this.#commit(each, at), at), world);
  }

  /** A member that may begin at its checkpoint has consumed the messages before it, or chooses to skip them. */
  #startAt(before: World, id: MemberId, to: number): World {
    const world = withMember(restart(before, id), id, { held: null, next: to });
    const kept = isTakenUp(world.spans[holderOf(world, to)]!) ? ~bitsOf(0, to) : ~0;
    const [owed, heldOwed] = [world.owed & kept, world.heldOwed & kept];
    return this.#arrive({ ...world, owed, heldOwed }, id, true);
  }

  /** The first pull on a connection, as far as it may enter a member that is ahead. */
  #arrive(world: World, id: MemberId, isNew: boolean): World {
    const { next } = world.members[id]!;
    if (next === null) return world;
    const at = holderOf(world, next);
    const span = world.spans[at]!;
    if (!isOutside(span, id) || next <= span.offset) return world;
    const { enteredEnd, hasSelfPlaced } = span;
    const isPastLaterMessage = enteredEnd !== null && next > enteredEnd;
    if (
      !this.#rules.admits({ isNew, isTakenUp: isTakenUp(span), isPastLaterMessage, hasSelfPlaced })
    )
      return isTakenUp(span) && mayPlaceItself(span)
        ? withSpan(world, at, { hasSelfPlaced: true })
        : world;
    return this.#commit(propose(this.#commit(world, at), at, entryOf(id, span)), at);
  }

  #pull(world: World, id: MemberId, isSlow: boolean): World {
    const { held, next } = world.members[id]!;
    if (next === null)
      return withMember(world, id, { held, next: consumerOffsetOf(chainOf(world, null)) });
    const at = holderOf(world, next);
    const span = world.spans[at]!;
    const hasMoved = world.spans.length > 1;
    const isBegun = at === 0 || span.offset > span.first;
    const chain = hasMoved ? (isBegun ? 'passed' : 'unchecked') : 'none';
    let verdict = this.#rules.verdict('pull', next, factsOf(span, id, chain));
    if (verdict.kind === 'askChain' || (hasMoved && span.resetTo !== null)) {
      const step = this.#rules.chainStep(chainOf(world, id), next);
      if ('missedBy' in step) return this.#applyDue(world, Number(step.missedBy));
      if (step.nextOffset !== next && step.outcome === 'passed')
        return withMember(world, id, { held, next: step.nextOffset });
      if (step.nextOffset !== next) return this.#moved(world, id, step.nextOffset);
      verdict = this.#rules.verdict('pull', next, factsOf(span, id, 'passed'));
    }
    if (verdict.kind === 'move') {
      const isPassed = at > 0 && verdict.to > next;
      return isPassed
        ? withMember(world, id, { held, next: verdict.to })
        : this.#moved(world, id, verdict.to);
    }
    if (verdict.kind === 'enter') return propose(world, at, entryOf(id, span));
    if (verdict.kind !== 'accept' || next >= span.end) return world;
    const bit = 1 << next;
    if (!isSlow || held !== null)
      return { ...withMember(world, id, { held, next: next + 1 }), owed: world.owed & ~bit };
    const heldOwed = world.heldOwed | (world.owed & bit);
    return { ...withMember(world, id, { held: next, next: next + 1 }), heldOwed };
  }

  /** The client drops what it holds, saves the new offset, and asks for the offset again. */
  #moved(world: World, id: MemberId, to: number): World {
    const saved = this.#save(withMember(dropHeld(world, id), id, { held: null, next: to }), id);
    return withMember(saved, id, ASKING);
  }

  #save(before: World, id: MemberId): World {
    const { held, next } = before.members[id]!;
    const offset = held ?? next;
    if (offset === null) return before;
    const holder = holderOf(before, offset);
    let world = before;
    for (const at of [holder, 1 - holder].filter((each) => each < before.spans.length)) {
      if (!world.spans[at]!.hasSaved) world = withSpan(world, at, { hasSaved: true });
      const span = world.spans[at]!;
      const local = inside(span, offset);
      const verdict = this.#rules.verdict('save', local, factsOf(span, id, 'none'));
      if (verdict.kind === 'ignore') {
        if (at === holder) return world;
        if (verdict.isAhead && this.#rules.recallsFromLaterSpan)
          world = expectReset(this.#commit(world, holder), holder);
        continue;
      }
      // The verdict was made without the open proposal, which is before this one in the log.
      world = this.#commit(world, at);
      if (at !== holder && span.resetTo !== null)
        world = this.#commit(propose(world, at, entryOf(null, span)), at);
      if (local !== span.offset) world = propose(world, at, { kind: 'save', at: local });
    }
    return world;
  }

  #commit(world: World, at: number): World {
    const span = world.spans[at]!;
    const { open } = span;
    if (open === null) return world;
    if (open.kind === 'save') return withSpan(world, at, { open: null, offset: open.at });
    const counts = open.member !== null && !(open.isOutdated && this.#rules.checksEpochAtApply);
    return withSpan(world, at, {
      open: null,
      enteredEnd: span.enteredEnd ?? (counts && this.#size.isYoung ? span.end : null),
      outside: counts ? span.outside & ~(1 << open.member) : span.outside,
      resetTo: open.endsReset === span.resetTo ? null : span.resetTo,
    });
  }

  #elect(world: World, at: number): World {
    return withSpan(world, at, {
      open: null,
      ...(!this.#rules.survivesElection && { outside: 0 }),
    });
  }

  #applyDue(before: World, at: number): World {
    const { due, open } = before.spans[at]!;
    if (due === null) return before;
    // A save waits for a reset that is on its way. An entry does not, and may follow it in the log.
    const world = withSpan(open?.kind === 'save' ? this.#commit(before, at) : before, at, {
      due: null,
    });
    if (due.to === null) return expectReset(world, at);
    const resetEpoch = world.spans.length - 1;
    return withSpan(rewound(world, at, due.to), at, { resetId: due.resetId, resetEpoch });
  }

  /** The later span hears of it afterwards. */
  #failOver(world: World, at: number, to: number): World {
    const span = world.spans[at]!;
    const lost = rewound(withSpan(world, at, { open: null }), at, Math.min(to, span.resetTo ?? to));
    const counted = { ...lost, raisesLeft: world.raisesLeft - 1 };
    const hasLater = at + 1 < world.spans.length;
    return hasLater ? withSpan(counted, at + 1, { due: { to: null, resetId: 0 } }) : counted;
  }
}
