/** An operator who moves roles between sites, sets and lifts the two-site rule, and forces failovers. */
import { Term } from '../../src/base/units.ts';
import { incarnationOf } from '../../src/raft/incarnation.ts';
import type { Member, Membership, MembershipStep } from '../../src/raft/membership.ts';
import type { SafetyRules } from '../../src/raft/rules.ts';
import type { Checker, Step } from './checkers/observers.ts';
import type { FailOverOp, SiteOp } from './client-script.ts';
import { sitedMember } from './core-setup.ts';
import { keyedU32 } from './keyed-random.ts';
import type { SimNode } from './node.ts';
import { locationAt, type SiteProfile } from './site-layout.ts';
import type { World } from './world.ts';

/** One run of the command. Its fences and its force carry its tag. */
interface Attempt {
  readonly tag: number;
  readonly number: number;
  readonly nodes: readonly SimNode[];
  isForced: boolean;
}

const FENCE_SPREAD_MS = 300;
const FORCE_AFTER_MS_MAX = 1_500;
/** The command misses one in so many nodes of a region. */
const MISSED_ONE_IN = 5;
const ABANDONED_ONE_IN = 6;

export class SiteOperator implements Checker {
  readonly #world: World;
  readonly #sites: SiteProfile;
  readonly #successorOf: SafetyRules['successorOf'];
  readonly #attempts: Attempt[] = [];
  /** A spare joins one history only. */
  readonly #spares: SimNode[];
  readonly #founders: readonly SimNode[];
  /** Commands that are still under way when the chaos ends are interrupted. */
  #isFinishing = false;

  constructor(world: World, sites: SiteProfile, voterCount: number, rules: SafetyRules) {
    this.#world = world;
    this.#sites = sites;
    this.#successorOf = rules.successorOf;
    this.#founders = world.nodes.slice(0, voterCount + sites.standbyCount);
    this.#spares = world.nodes.slice(this.#founders.length);
  }

  get hasFailedOver(): boolean {
    return this.#attempts.length > 0;
  }

  change(op: SiteOp, asked: SimNode): void {
    const { index, membership } = asked.membership;
    const steps = this.#stepsOf(op, membership);
    if (steps.length === 0) return;
    asked.changeMembership(steps, index);
    const isSpareTaken = op.plan === 'addStandby' && asked.membership.index !== index;
    if (isSpareTaken) this.#spares.shift();
  }

  /** The old site may well be alive, and the command may miss nodes, or die before its second phase. */
  failOver({ choice, pick }: FailOverOp): void {
    const region = this.#regionOf(this.#founders[choice % this.#founders.length]);
    const nodes = this.#founders.filter((node) => {
      const isMissed = keyedU32(pick, node.place) % MISSED_ONE_IN === 0;
      return this.#regionOf(node) === region && this.#runs(node) && !isMissed;
    });
    if (nodes.length === 0) return;
    const attempt = this.#begin(nodes, nodes);
    for (const node of nodes) {
      const inMs = keyedU32(choice, node.place) % FENCE_SPREAD_MS;
      this.#later(inMs, `fence ${attempt.number} at ${node.id}`, () => this.#fence(attempt, node));
    }
    if (pick % ABANDONED_ONE_IN === 0) return;
    const inMs = FENCE_SPREAD_MS + ((pick >>> 8) % FORCE_AFTER_MS_MAX);
    this.#later(inMs, `force ${attempt.number}`, () => this.#force(attempt));
  }

  /**
   * Once all is healed: runs the command again, unless an attempt of the highest number was forced and can finish
   * by itself. To be called until it returns true.
   */
  finishFailOver(): boolean {
    const isFirstCall = !this.#isFinishing;
    this.#isFinishing = true;
    const last = this.#attempts.at(-1);
    if (last === undefined) return true;
    const highest = Math.max(...this.#attempts.map(({ number }) => number));
    const rivals = this.#attempts.filter(({ number }) => number === highest);
    if (rivals.every(({ isForced }) => isForced)) return true;
    if (isFirstCall) {
      const region = this.#regionOf(last.nodes[0]);
      const nodes = this.#founders.filter((node) => this.#regionOf(node) === region);
      const attempt = this.#begin(nodes, [], highest);
      for (const node of nodes) this.#fence(attempt, node);
    } else if (last.nodes.every(({ fenced }) => fenced?.tag === last.tag)) {
      this.#force(last);
    }
    return false;
  }

  stepped({ effects }: Step): void {
    for (const effect of effects) {
      if (effect.kind !== 'forceResult' || effect.outcome.kind !== 'forced') continue;
      const attempt = this.#attempts[effect.tag - 1];
      if (attempt !== undefined) attempt.isForced = true;
    }
  }

  #begin(nodes: readonly SimNode[], asked: readonly SimNode[], known = 0): Attempt {
    const seen = incarnationOf(Term(Math.max(0, ...asked.map(({ status }) => status.term))));
    const number = Math.max(seen, known) + 1;
    const attempt = { tag: this.#attempts.length + 1, number, nodes, isForced: false };
    this.#attempts.push(attempt);
    return attempt;
  }

  #fence({ tag, number }: Attempt, node: SimNode): void {
    if (this.#runs(node)) node.step({ kind: 'fence', tag, number });
  }

  #force({ tag, number, nodes }: Attempt): void {
    const survivors = nodes.flatMap(({ fenced }) => (fenced?.tag === tag ? fenced.survivor : []));
    const successor = nodes.find(({ id }) => id === this.#successorOf(survivors)?.nodeId);
    if (successor === undefined || !this.#runs(successor)) return;
    successor.step({ kind: 'force', tag, number, id: `attempt-${tag}`, survivors });
  }

  #stepsOf({ plan, pick }: SiteOp, membership: Membership): readonly MembershipStep[] {
    const { members, voters, learners } = membership;
    const voting = members.filter(({ nodeId }) => voters.includes(nodeId));
    const learning = members.filter(({ nodeId }) => learners.includes(nodeId));
    const one = <T>(items: readonly T[]): readonly T[] =>
      items.filter((_, at) => at === pick % items.length);
    switch (plan) {
      case 'switchOver': {
        const to = one(learning)[0]?.region;
        const joining = learning.filter(({ region }) => region === to);
        return [...joining.flatMap(promoting), ...voting.flatMap(demoting)];
      }
      case 'demote':
        return one(voting).flatMap(demoting);
      case 'promote':
        return one(learning).flatMap(promoting);
      case 'addStandby':
        return this.#spares.slice(0, 1).map(({ place }) => {
          return { kind: 'addLearner', member: sitedMember(this.#sites, place, true) };
        });
      case 'relocate': {
        const location = locationAt(this.#sites, (pick >>> 8) % this.#sites.locations.length);
        return one(members).map((was) => ({ kind: 'describe', member: { ...was, ...location } }));
      }
      case 'setRule':
        return [{ kind: 'setPolicy', policy: { commitsInTwo: pick % 2 ? 'zone' : 'region' } }];
      case 'lift':
        return membership.policy === undefined ? [] : [LIFT];
    }
  }

  #regionOf(node: SimNode | undefined): string {
    return locationAt(this.#sites, node?.place ?? 0).region;
  }

  #runs(node: SimNode): boolean {
    return node.isUp && !this.#world.faults.isPaused(node);
  }

  #later(inMs: number, what: string, run: () => void): void {
    this.#world.schedule(this.#world.nowMs + inMs, {
      kind: 'operator',
      what,
      run: () => {
        if (!this.#isFinishing) run();
      },
    });
  }
}

export const LIFT: MembershipStep = { kind: 'setPolicy', policy: {} };

export function promoting({ isStandby: _, ...member }: Member): readonly MembershipStep[] {
  return [
    { kind: 'promote', nodeId: member.nodeId },
    { kind: 'describe', member },
  ];
}

export function demoting(member: Member): readonly MembershipStep[] {
  return [
    { kind: 'demote', nodeId: member.nodeId },
    { kind: 'describe', member: { ...member, isStandby: true } },
  ];
}
