/** A broker that takes what one member of a group subscribes to for what all of them do. */
import type { Replica } from '../../../src/replica/replica.ts';
import type { DerivedState } from '../../../src/store/state/derived-state.ts';
import { liteSubscriptions } from '../../../src/store/state/tables/lite/lite-topics.ts';
import { withOverrides } from './with-overrides.ts';

export function givesToAnybody(replica: Replica): Replica {
  const { state } = replica;
  const rows: DerivedState['rows'] = (form) => {
    const table = state.rows(form);
    if (form.letter !== liteSubscriptions.letter) return table;
    // Without the client.
    const ofAll = (first: object = {}) =>
      table.rows(Object.fromEntries(Object.entries(first).slice(0, 2)) as never);
    return withOverrides(table, { rows: ofAll });
  };
  return withOverrides(replica, { state: withOverrides(state, { rows }) });
}
