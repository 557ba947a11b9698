/** A leader that takes every draft for a new message, although the general path knows its id. */
import type { Replica } from '../../../src/replica/replica.ts';
import { withOverrides } from './with-overrides.ts';

export function takesDraftsForNew(replica: Replica): Replica {
  const { state } = replica;
  const placesOfId: typeof state.placesOfId = (...question) =>
    new Error().stack?.includes('send-drafts') === true ? [] : state.placesOfId(...question);
  return withOverrides(replica, { state: withOverrides(state, { placesOfId }) });
}
