/** A leader that remembers its own replays and none of those before. */
import type { Replica } from '../../../src/replica/replica.ts';
import { replays } from '../../../src/store/state/features/dead-letters/replay-table.ts';
import { withOverrides } from './with-overrides.ts';

export function forgetsOlderReplays(replica: Replica): Replica {
  const { state } = replica;
  /** Letters that were looked for before their replay, each with the term. */
  const own = new Set<string>();
  const rows: typeof state.rows = (form) => {
    const table = state.rows(form);
    if (form.letter !== replays.letter) return table;
    return withOverrides(table, {
      get: (key) => {
        const found = table.get(key);
        const name = `${replica.status().term} ${JSON.stringify(key)}`;
        if (found === null) own.add(name);
        return own.has(name) ? found : null;
      },
    });
  };
  return withOverrides(replica, { state: withOverrides(state, { rows }) });
}
