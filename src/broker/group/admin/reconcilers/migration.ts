/**
 * Takes a broker group to the served feature level, below which its nodes serve nothing (`Replica.awaitsMigration`).
 * A majority of the voters decides, so that a dead member cannot keep the group closed. That is why the raise does
 * not go through the change runner, whose checks need every member.
 *
 * Meanwhile each node watches for members of an older version that still serve the group, and gives way to them.
 */

import { type NodeId, PhysicalOffset } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { SERVED_LEVEL_MIN } from '../../../../protocol/level-of.ts';
import type { Membership } from '../../../../raft/membership.ts';
import { holdsMajority } from '../../../../raft/quorum.ts';
import { encodeCommandRecord } from '../../../../store/state/features/commands.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import type { OlderMember } from '../admin-ports.ts';
import {
  MIGRATION_LEADER_POLL_MS,
  MIGRATION_POLL_MS,
  MIGRATION_STRAGGLER_MS_MAX,
  OWN_ACTOR,
} from '../limits.ts';
import { levelAt, type SurveyOptions, surveyMembers } from '../view/survey.ts';

export interface MigrationOptions extends SurveyOptions {
  readonly time: LeaderTime;
  /** The level of a new group. */
  readonly finalLevel: number;
  /** Called at most once. It must end the node. */
  readonly onOlderMember: (older: OlderMember) => void;
}

export class Migration {
  readonly #options: MigrationOptions;
  readonly #runs: PeriodicTask;

  constructor(options: MigrationOptions) {
    const { clock, replica } = options;
    this.#options = options;
    this.#runs = new PeriodicTask(clock, () => this.#run());
    if (!replica.awaitsMigration()) return;
    replica.onApplied(({ type }) => {
      if (type === 'noop' && this.#isLeading) this.#runs.wake();
    });
    this.#runs.start(0);
  }

  close(): void {
    this.#runs.stop();
  }

  get #isDue(): boolean {
    return this.#runs.isStarted && this.#options.replica.awaitsMigration();
  }

  /** This node leads and has applied its no-op, so its state is the group's. */
  get #isLeading(): boolean {
    const { replica } = this.#options;
    const { appliedTerm } = replica.state;
    return replica.leader() === replica.status().nodeId && appliedTerm === replica.term();
  }

  /** No level was ever recorded and no message stored, so there is no version to go back to. */
  get #isNew(): boolean {
    const { state } = this.#options.replica;
    return state.admin.featureLevel === 0 && state.storeTimeFrom(PhysicalOffset(0)) === null;
  }

  async #run(): Promise<number | null> {
    if (!this.#isDue) return null;
    const running = await this.#runningMembers();
    const older = await this.#olderAmong(running);
    if (!this.#isDue) return null;
    if (older !== null) {
      this.close();
      this.#options.onOlderMember(older);
      return null;
    }
    if (!this.#isLeading) return MIGRATION_POLL_MS;
    await this.#raise(running);
    return MIGRATION_LEADER_POLL_MS;
  }

  /** Once a majority has answered, the others get little time: a silent member must not hold a group's messages up. */
  async #runningMembers(): Promise<readonly NodeHealth[]> {
    const { clock, replica } = this.#options;
    const { membership, nodeId: self, peers } = replica.status();
    // A call to a founder that has not started would put its channel into a reconnection pause.
    const asked = peers.filter(({ connected }) => connected || !this.#isNew);
    const running: NodeHealth[] = [];
    const timers: Timer[] = [];
    await new Promise((resolve, reject) => {
      const ask = async (nodeId: NodeId): Promise<void> => {
        const answers = await surveyMembers(this.#options, (each) => each === nodeId);
        const health = answers.get(nodeId)?.health ?? null;
        if (health !== null) running.push(health);
        if (timers.length === 0 && !this.#isNew && isQuorum(running, membership.membership))
          timers.push(clock.setTimer(MIGRATION_STRAGGLER_MS_MAX, () => resolve(null)));
      };
      Promise.all([self, ...asked.map(({ nodeId }) => nodeId)].map(ask)).then(resolve, reject);
    });
    for (const timer of timers) timer.cancel();
    return [...running];
  }

  /** null: this node may stay. */
  async #olderAmong(running: readonly NodeHealth[]): Promise<OlderMember | null> {
    // A leader of the previous release may never raise the feature level, unless its group is new.
    const isHolding = ({ featureLevelMax, state }: NodeHealth) =>
      featureLevelMax === SERVED_LEVEL_MIN && state === 'leading' && !this.#isNew;
    const older =
      running.find(({ featureLevelMax }) => featureLevelMax < SERVED_LEVEL_MIN) ??
      running.find(isHolding);
    if (older === undefined) return null;
    // This node may only be behind: it replays the log of a group that has the served level.
    const levels = await Promise.all(running.map(({ nodeId }) => levelAt(nodeId, this.#options)));
    if (levels.some((level) => level === null || level >= SERVED_LEVEL_MIN)) return null;
    return { nodeId: older.nodeId, version: older.version, level: Math.max(...levels.map(Number)) };
  }

  async #raise(running: readonly NodeHealth[]): Promise<void> {
    const { finalLevel, replica, time } = this.#options;
    const { membership: logged, peers } = replica.status();
    const { membership, index: configIndex } = logged;
    // Wait for the version of every running founder. One of the previous release would be stopped by the final level.
    const hasTold = (peer: NodeId) => running.some(({ nodeId }) => nodeId === peer);
    if (this.#isNew && peers.some(({ connected, nodeId }) => connected && !hasTold(nodeId))) return;
    const supported = Math.min(...running.map(({ featureLevelMax }) => featureLevelMax));
    if (supported < SERVED_LEVEL_MIN || !isQuorum(running, membership)) return;
    const level = this.#isNew ? Math.min(finalLevel, supported) : SERVED_LEVEL_MIN;
    const words = { actor: OWN_ACTOR, action: `features finalize ${level}`, phase: 'done' };
    const line = { ...words, atMs: time.nowMs(), planHash: '', details: '', configIndex };
    const deed = { kind: 'setFeatureLevel', level } as const;
    const records = encodeCommandRecord({ kind: 'admin', line, deed });
    // Whatever the outcome, the next run sees whether the level has risen.
    await replica.propose({ records, messageRecordAt: [] });
  }
}

function isQuorum(running: readonly NodeHealth[], { voters, outgoing }: Membership): boolean {
  const sets = outgoing.length === 0 ? [voters] : [voters, outgoing];
  return holdsMajority(sets, (voter) => running.some(({ nodeId }) => nodeId === voter));
}
