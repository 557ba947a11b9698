/** Which long work of a replica gives way to that of other brokers on its machine (ADR-25). */
import type { NodeId } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import { isStandby, isVoter } from '../raft/membership.ts';
import type { RaftCore } from '../raft/raft-core.ts';

/** `copy`: a leader sends its log to a new member. */
export type LongWork = 'repair' | 'copy' | 'build';

/** Asked before each batch of work. After `true`, the caller pauses and then does that one batch. */
export type MustYield = (work: LongWork) => boolean;

/** The pause of a build or a repair. Work never stands still, so nothing waits for ever, or looks hung. */
export const YIELD_MS = 1_000;

export class ReplicaYielding {
  readonly #core: Pick<RaftCore, 'leader' | 'status'>;
  readonly #clock: Clock;
  readonly #self: NodeId;
  readonly #mustYield: MustYield | undefined;

  constructor(
    core: Pick<RaftCore, 'leader' | 'status'>,
    options: {
      readonly clock: Clock;
      readonly identity: { readonly nodeId: NodeId };
      readonly mustYield?: MustYield;
    },
  ) {
    this.#core = core;
    this.#clock = options.clock;
    this.#self = options.identity.nodeId;
    this.#mustYield = options.mustYield;
  }

  /** Unless another node leads, the group may be waiting for this node's indexes. */
  buildYields(): boolean {
    const { leader } = this.#core;
    return leader !== null && leader !== this.#self && this.#mustYield?.('build') === true;
  }

  readonly pauseBuild = async (): Promise<void> => {
    if (this.buildYields())
      await new Promise<void>((resolve) => this.#clock.setTimer(YIELD_MS, resolve));
  };

  /** Commits may wait for a voter, and sends for a standby. */
  readonly copyYields = (peer: NodeId): boolean => {
    if (this.#mustYield === undefined) return false;
    const { membership } = this.#core.status().membership;
    return !isVoter(membership, peer) && !isStandby(membership, peer) && this.#mustYield('copy');
  };
}
