/** The leader of a new broker group records its own settings, as soon as the feature level allows it. */

import { rowsOfValues } from '../../../../protocol/cluster-settings.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { catalogueHeadOf } from '../../../../store/state/features/catalogue/tables.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { commandRecord } from '../../core/leader/proposer.ts';

/** Invariant: the settings are proposed at most once per leadership, and only by a founder. */
export class InitialSettings implements LeaderTask {
  readonly #context: GroupContext;
  #isDue = false;

  constructor(context: GroupContext) {
    this.#context = context;
    if (context.settings.isFounder) context.replica.onApplied(() => this.#record());
  }

  start(): void {
    this.#isDue = this.#context.settings.isFounder;
    this.#record();
  }

  stop(): void {
    this.#isDue = false;
  }

  /** Proposes in the turn in which the level rises, and so before any request that sets a value. */
  #record(): void {
    const { proposer, settings, state } = this.#context;
    if (!this.#isDue || state.featureLevel < LEVEL_OF.settings) return;
    this.#isDue = false;
    // A catalogue would spread these values to groups that have served with others.
    const phase = catalogueHeadOf(state.tables)?.phase ?? 'none';
    if (phase !== 'none' || rowsOfValues(settings.recorded).length > 0) return;
    const rows = rowsOfValues(settings.all());
    const records = rows.map((row) => commandRecord({ kind: 'settingPut', ...row, topic: '' }));
    runInBackground(async () => void (await proposer.propose(proposer.requireTerm(), records)));
  }
}
