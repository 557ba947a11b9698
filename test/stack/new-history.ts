/** What goes on after a recovery: one node alone, with all it kept, that nobody of the old group disturbs. */

import type { RecoveryPlan } from '../../src/store/offline/disaster-recovery/recovery-plan.ts';
import type { Prng } from '../prng.ts';
import { firstWholeOffset } from './checks.ts';
import { type Load, TOPIC } from './load.ts';
import type { CommittedMessage } from './observer.ts';
import { takesProbe } from './probe.ts';
import { DISK_SPEED_DEFAULT, type StackNode } from './stack-node.ts';
import type { StackWorld } from './stack-world.ts';

const LEAD_MS = 30_000;
const OLD_MS = 15_000;
const SEND_MS = 5_000;

/** Of a log before its recovery. */
export interface Kept {
  readonly entries: ReadonlyMap<number, string>;
  /** Committed for sure. */
  readonly messages: readonly CommittedMessage[];
}

export class NewHistory {
  readonly #world: StackWorld;
  readonly #load: Load;
  readonly #random: Prng;

  constructor(world: StackWorld, load: Load, random: Prng) {
    this.#world = world;
    this.#load = load;
    this.#random = random;
  }

  async check(winner: StackNode, plan: RecoveryPlan, kept: Kept): Promise<void> {
    const { observer, nodes } = this.#world;
    observer.forgetAfter(plan.loss.provenIndex, plan.newTerm);
    for (const node of nodes) if (node !== winner) observer.outcasts.add(node.nodeId);
    winner.clusterId = plan.newClusterId;
    winner.isHeld = false;
    winner.diskSpeed = DISK_SPEED_DEFAULT;
    winner.start();
    if (!(await this.#leads(winner))) return;
    this.#checkKept(winner, kept);
    await this.#send(winner, 'first');
    if (!observer.isBroken) await this.#meetOld(winner, plan);
  }

  async #leads(winner: StackNode): Promise<boolean> {
    const { observer } = this.#world;
    const isLeading = () => winner.running?.replica?.leadership() != null;
    await this.#world.until(() => isLeading() || observer.isBroken, LEAD_MS);
    if (observer.isBroken) return false;
    if (isLeading()) return true;
    const status = JSON.stringify(winner.running?.replica?.status().membership ?? null);
    observer.violation('Q4', `${winner.nodeId} does not lead: ${status}`);
    return false;
  }

  #checkKept(winner: StackNode, kept: Kept): void {
    const { observer } = this.#world;
    const { log, state } = winner.running ?? {};
    if (log == null || state == null) return;
    observer.checkCount += kept.entries.size;
    for (const [index, print] of kept.entries) {
      const now = observer.printAt(index);
      const isThere = index >= (log.base.desc?.last.index ?? 0) && index <= log.lastIndex;
      if (isThere && (now === null || now === print)) continue;
      observer.violation('Q2', `entry ${index} was ${print}, and is ${now} after the recovery`);
      return;
    }
    for (const { messageId, index, physicalOffset, queueId, queueOffset } of kept.messages) {
      if (!this.#load.acknowledged.has(messageId) || index > state.appliedIndex) continue;
      if (queueOffset < firstWholeOffset(state, queueId)) continue;
      observer.checkCount++;
      const unit = state.queueUnit(TOPIC, queueId, queueOffset);
      if (unit?.physicalOffset === physicalOffset) continue;
      observer.violation('Q2', `${messageId} was acknowledged and kept, and is not in its queue`);
    }
  }

  async #send(winner: StackNode, what: string): Promise<void> {
    const { observer } = this.#world;
    if (await this.#world.await(takesProbe(winner, what, SEND_MS), 2 * SEND_MS)) return;
    observer.violation('Q4', `${winner.nodeId} takes no message`);
  }

  /** Those that were lost come back, as many as are no majority of what was: they are told to go away. */
  async #meetOld(winner: StackNode, plan: RecoveryPlan): Promise<void> {
    const world = this.#world;
    const { observer } = world;
    world.allowRefusals(['otherCluster', 'removedNode', 'otherStore']);
    const term = winner.running?.replica?.status().term;
    const others = world.nodes.filter((node) => node !== winner);
    const count = 1 + this.#random.below(Math.floor((others.length - 1) / 2) || 1);
    for (const node of others.slice(0, count)) {
      const isRenamed = this.#random.chance(1, 3);
      if (isRenamed) {
        node.clusterId = plan.newClusterId;
        node.standing = { kind: 'refusesToStart', reason: 'identityRefused' };
      } else node.standing = { kind: 'impostor', refusedAs: ['otherCluster'] };
      node.isHeld = false;
      node.diskSpeed = DISK_SPEED_DEFAULT;
      node.start();
      const isTold = () =>
        isRenamed ? node.hasRefused : (world.refusals.get('otherCluster') ?? 0) > 0;
      if (await world.until(() => isTold() || observer.isBroken, OLD_MS)) continue;
      observer.violation('Q5', `${node.nodeId} of the old group was not refused`);
    }
    await this.#send(winner, 'old');
    const status = winner.running?.replica?.status();
    const { members } = status?.membership.membership ?? { members: [] };
    if (status?.term === term && members.length === 1) return;
    observer.violation(
      'Q5',
      `${winner.nodeId} is in term ${status?.term}, with ${members.length} members`,
    );
  }
}
