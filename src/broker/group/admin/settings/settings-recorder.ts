/**
 * Records the settings of a cluster that has kept them in the files of its nodes (ADR-29). Each leader gathers the values
 * of its members. When the leaders of all broker groups have done so, the most generous value is recorded, so that no
 * message is deleted or refused that one of the files would have kept or accepted.
 */
import type { Clock } from '../../../../io/clock.ts';
import { mostGenerous } from '../../../../protocol/cluster-settings.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { BrokerGroups } from '../../../common/broker-groups.ts';
import type { Settings } from '../../core/metadata/settings.ts';
import { OWN_ACTOR, SETTINGS_RECORDING } from '../limits.ts';
import type { RepeatedTask } from '../reconcilers/leader-timer.ts';
import type { GroupObserver } from '../view/group-observer.ts';

export interface SettingsRecorderOptions {
  readonly replica: Pick<Replica, 'status' | 'state'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly observer: Pick<GroupObserver, 'answers'>;
  readonly brokerGroups: BrokerGroups;
  readonly settings: Pick<Settings, 'unrecorded' | 'gathered'>;
}

/**
 * Invariant: values are recorded only after every member has answered, or `memberWaitMs` has passed since one was first
 * missed.
 */
export class SettingsRecorder implements RepeatedTask {
  readonly #options: SettingsRecorderOptions;
  /** Monotonic time at which this process first missed a member. */
  #missingSinceMs: number | null = null;

  constructor(options: SettingsRecorderOptions) {
    this.#options = options;
  }

  delayMs(): number | null {
    return this.#options.settings.unrecorded().length === 0 ? null : SETTINGS_RECORDING.pollMs;
  }

  async run(): Promise<void> {
    const { brokerGroups, replica, settings } = this.#options;
    // The nodes of a restored broker group have new files, which the operator can correct until `resume`.
    if (replica.state.admin.paused.includes('deletion') || !(await this.#gather())) return;
    if ((await brokerGroups.refresh?.()) === false) return;
    const { callMs } = SETTINGS_RECORDING;
    const lists = await Promise.all(
      brokerGroups.groups.map((name) => brokerGroups.ask(name, { kind: 'settingList' }, callMs)),
    );
    const rows = lists.flatMap((list) => list.settings.filter(({ topic }) => topic === ''));
    for (const { key } of settings.unrecorded()) {
      const values = rows
        .filter((row) => row.key === key)
        .map(({ gathered, isRecorded, value }) => (isRecorded ? value : gathered));
      if (values.length === 0 || !values.every((value) => value !== undefined)) continue;
      const put = { key, value: mostGenerous(key, values), isDryRun: false, isIfUnrecorded: true };
      const request = { kind: 'settingPut', ...put, actor: OWN_ACTOR } as const;
      await brokerGroups.ask(replica.status().groupId, request, callMs);
    }
  }

  /** @returns false while a member has not answered, and may still return */
  async #gather(): Promise<boolean> {
    const { clock, observer, replica, settings } = this.#options;
    const answers = await observer.answers();
    const { members } = replica.status().membership.membership;
    const lists = members.map(({ nodeId }) => answers.get(nodeId)?.health?.unrecorded?.settings);
    if (lists.includes(undefined)) {
      this.#missingSinceMs ??= clock.monotonicMs();
      if (clock.monotonicMs() - this.#missingSinceMs < SETTINGS_RECORDING.memberWaitMs)
        return false;
    }
    const own = settings.unrecorded();
    const rows = [...own, ...lists.flatMap((list) => list ?? [])];
    settings.gathered = own.map(({ key }) => {
      const values = rows.filter((row) => row.key === key).map(({ value }) => value);
      return { key, value: mostGenerous(key, values) };
    });
    return true;
  }
}
