/**
 * Takes a broker group to the served feature level, below which its nodes serve nothing (`Replica.awaitsMigration`).
 * A majority of the voters decides, so that a dead member cannot keep the group closed. That is why the raise does
 * not go through the change runner, whose checks need every member.
 *
 * Meanwhile each node watches for members of an older version that still serve the group, and gives way to them.
 */

import { type NodeId, PhysicalOffset } from '../../../../base/units.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { SERVED_LEVEL_MIN } from '../../../../protocol/level-of.ts';
import { encodeCommandRecord } from '../../../../store/state/features/commands.ts';
import { FEATURE_LEVELS } from '../../../../store/state/features/feature-levels.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import { MIGRATION_LEADER_POLL_MS, MIGRATION_POLL_MS, OWN_ACTOR } from '../limits.ts';
import { levelAt, type SurveyOptions, surveyMembers } from '../view/survey.ts';

const RELEASE_BEFORE = FEATURE_LEVELS[SERVED_LEVEL_MIN - 1]?.version;

export interface MigrationOptions extends SurveyOptions {
  readonly time: LeaderTime;
  /** The level of a new group. */
  readonly finalLevel: number;
  /** Called at most once. It must end the node. */
  readonly onOlderMember: (why: string) => void;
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
    const objection = await this.#objectionOf(running);
    if (!this.#isDue) return null;
    if (objection !== null) {
      this.close();
      this.#options.onOlderMember(objection);
      return null;
    }
    if (!this.#isLeading) return MIGRATION_POLL_MS;
    await this.#raise(running);
    return MIGRATION_LEADER_POLL_MS;
  }

  /** A new group does not wait for a founder that has not started: a call to it may take a second to fail. */
  async #runningMembers(): Promise<readonly NodeHealth[]> {
    const { nodeId: self, peers } = this.#options.replica.status();
    const absent = this.#isNew ? peers.filter(({ connected }) => !connected) : [];
    const isAsked = (nodeId: NodeId) =>
      nodeId === self || !absent.some((peer) => peer.nodeId === nodeId);
    const answers = await surveyMembers(this.#options, isAsked);
    return [...answers.values()].flatMap(({ health }) => health ?? []);
  }

  /** Why this node must not stay in the group; null if it may. */
  async #objectionOf(running: readonly NodeHealth[]): Promise<string | null> {
    // A leader of the release before may stay below the served level for ever, unless its group is new.
    const isHolding = ({ featureLevelMax, state }: NodeHealth) =>
      featureLevelMax === SERVED_LEVEL_MIN && state === 'leading' && !this.#isNew;
    const older =
      running.find(({ featureLevelMax }) => featureLevelMax < SERVED_LEVEL_MIN) ??
      running.find(isHolding);
    if (older === undefined) return null;
    // This node may only be behind: it replays the log of a group that has the served level.
    const levels = await Promise.all(running.map(({ nodeId }) => levelAt(nodeId, this.#options)));
    if (levels.some((level) => level === null || level >= SERVED_LEVEL_MIN)) return null;
    return refusalText(older, Math.max(...levels.map(Number)));
  }

  async #raise(running: readonly NodeHealth[]): Promise<void> {
    const { finalLevel, replica, time } = this.#options;
    const { membership, index: configIndex } = replica.status().membership;
    const supported = Math.min(...running.map(({ featureLevelMax }) => featureLevelMax));
    const hasMajority = (voters: readonly NodeId[]) =>
      voters.length === 0 ||
      2 * running.filter(({ nodeId }) => voters.includes(nodeId)).length > voters.length;
    if (supported < SERVED_LEVEL_MIN) return;
    if (!hasMajority(membership.voters) || !hasMajority(membership.outgoing)) return;
    const level = this.#isNew ? Math.min(finalLevel, supported) : SERVED_LEVEL_MIN;
    const words = { actor: OWN_ACTOR, action: `features finalize ${level}`, phase: 'done' };
    const line = { ...words, atMs: time.nowMs(), planHash: '', details: '', configIndex };
    const deed = { kind: 'setFeatureLevel', level } as const;
    const records = encodeCommandRecord({ kind: 'admin', line, deed });
    // Whatever the outcome, the next run sees whether the level has risen.
    await replica.propose({ records, messageRecordAt: [] });
  }
}

function refusalText({ nodeId, version }: NodeHealth, level: number): string {
  return (
    `Member ${nodeId} runs version ${version}, and the broker group is at feature level ${level}. ` +
    'Either stop all nodes of the broker group, and then start the new version on each. ' +
    `Or run ${RELEASE_BEFORE} on all of them, raise the level with ` +
    `\`mq-raft cluster features --finalize ${SERVED_LEVEL_MIN}\`, and then upgrade node by node. ` +
    "The version that ran on this node's directory can still use it"
  );
}
