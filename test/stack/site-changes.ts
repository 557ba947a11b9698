/**
 * An operator who puts three nodes in two zones and, all through the storm, demotes and promotes them, and sets and
 * lifts the two-site rule. Afterwards the group fails over to all of its nodes, which must lose nothing.
 */
import { type Survivor, successorOf } from '../../src/raft/incarnation.ts';
import type { Membership, MembershipStep } from '../../src/raft/membership.ts';
import { Prng } from '../prng.ts';
import { demoting, LIFT, promoting } from '../sim/site-operator.ts';
import type { StackWorld } from './stack-world.ts';

const PAUSE_MS_MAX = 600;
const PHASE_MS = 10_000;
/** Its terms do not fit 32 bits. */
const INCARNATION = 5;

export class SiteChanges {
  readonly counts = new Map<string, number>();
  stopping = false;
  readonly #world: StackWorld;
  readonly #random: Prng;

  constructor(world: StackWorld) {
    this.#world = world;
    this.#random = new Prng(world.seed, 'sites');
  }

  /** Never rejects. */
  async run(): Promise<void> {
    while (!this.stopping) {
      for (const { running } of this.#world.nodes) {
        const status = running?.replica?.status();
        // A leader that cannot serve is asked too: only a lifting can help it.
        if (status?.role !== 'leader') continue;
        const { index, membership } = status.membership;
        const steps =
          status.isSecondSiteMissing && this.#random.chance(1, 2)
            ? [LIFT]
            : this.#stepsFor(membership);
        void running?.replica?.changeMembership(steps, index).then(({ kind }) => {
          const name = `${steps[0]?.kind} ${kind}`;
          this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
        });
      }
      await this.#world.sleep(1 + this.#random.below(PAUSE_MS_MAX));
    }
  }

  /** Requires that all nodes run. */
  async failOver(): Promise<void> {
    const world = this.#world;
    const replicas = world.nodes.flatMap(({ running }) => running?.replica ?? []);
    const fences = Promise.all(replicas.map((replica) => replica.fence(INCARNATION)));
    const answers = (await world.await(fences, PHASE_MS)) ?? [];
    const survivors: Survivor[] = answers.flatMap((one) =>
      one.kind === 'fenced' ? one.survivor : [],
    );
    const successor = replicas.find(
      (one) => one.status().nodeId === successorOf(survivors)?.nodeId,
    );
    const forcing = successor?.force({ number: INCARNATION, id: 'drill', survivors });
    const outcome = forcing && (await world.await(forcing, PHASE_MS));
    const voterCount = outcome?.kind === 'forced' ? outcome.membership.membership.voters.length : 0;
    if (voterCount === world.nodes.length) return;
    world.observer.violation('L3', `the failover fails: ${JSON.stringify([answers, outcome])}`);
  }

  #stepsFor({ members, voters, policy }: Membership): readonly MembershipStep[] {
    const random = this.#random;
    if (members.some(({ zone }) => zone === undefined)) {
      return members.map((member, place) => {
        return { kind: 'describe', member: { ...member, zone: place === 0 ? 'far' : 'near' } };
      });
    }
    if (random.chance(1, 3)) {
      return policy === undefined
        ? [{ kind: 'setPolicy', policy: { commitsInTwo: 'zone' } }]
        : [LIFT];
    }
    const chosen = members.filter(() => random.chance(1, 2));
    return chosen.flatMap((one) => (voters.includes(one.nodeId) ? demoting(one) : promoting(one)));
  }
}
