import type { DerivedHome } from '../../src/store/state/derived-home.ts';
import { END_KEY, FIRST_KEY } from '../../src/store/state/kv/key-codec.ts';
import {
  type OpenDerivedStateOptions,
  openDerivedState,
} from '../../src/store/state/open-derived-state.ts';
import { installSnapshot } from '../../src/store/state/snapshot/install-snapshot.ts';
import { MemoryKvStore } from './memory-kv-store.ts';

/** A store in memory holds one database only. A crash during the switch leaves it empty, and the next start rebuilds it. */
export function memoryHome(
  options: Extract<OpenDerivedStateOptions, { kv: unknown }>,
): DerivedHome {
  const stage: DerivedHome['stage'] = async (source) => {
    const staged = new MemoryKvStore();
    const { appliedIndex } = await installSnapshot(staged, source, options.rules?.tables);
    return {
      activate: async (state) => {
        await state.close();
        await options.kv.clear();
        const rows = [...staged.range(FIRST_KEY, END_KEY)];
        await options.kv.commit(new Map(rows.map(({ key, value }) => [key, value])));
        state.switchTo(await openDerivedState({ ...options, durableIndexMax: appliedIndex }));
      },
      discard: async () => {},
    };
  };
  return { stage };
}
