/**
 * Where the derived state of a replica lives, so that it can be rebuilt from a snapshot and entries while
 * the present one is still open.
 */

import { DerivedDirectory } from './derived-directory.ts';
import { type OpenDerivedStateOptions, openDerivedState } from './open-derived-state.ts';
import type { InstallSource } from './snapshot/install-snapshot.ts';
import { stageDatabase } from './stage-database.ts';
import type { SwitchableState } from './switchable-state.ts';

export interface StagedState {
  /**
   * Makes the staged state current, in this process and for the next start. The previous
   * state is closed, so no snapshot of it may be open.
   */
  activate(state: SwitchableState): Promise<void>;
  /** Deletes the staged database. */
  discard(): Promise<void>;
}

export interface DerivedHome {
  /**
   * The staged state is complete and durable when this resolves, but not yet current.
   * @throws CorruptionError when the source is damaged; the staged files are then removed
   */
  stage(source: InstallSource): Promise<StagedState>;
}

/** @param options those with which the present state was opened */
export function derivedHome(
  options: Extract<OpenDerivedStateOptions, { directory: string }>,
): DerivedHome {
  const { disk, directory } = options;
  const stage: DerivedHome['stage'] = async (source) => {
    const staged = await stageDatabase(disk, directory, source, options.rules?.tables);
    return {
      activate: async (state) => {
        await staged.activate();
        const durableIndexMax = staged.header.appliedIndex;
        const next = await openDerivedState({ ...options, durableIndexMax });
        await state.switchTo(next).close();
        await new DerivedDirectory(disk, directory).discardRetired();
      },
      discard: () => staged.discard(),
    };
  };
  return { stage };
}
