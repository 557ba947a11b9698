/** A leader that takes every message for a new one, although the log has its id. */
import type { Replica } from '../../../src/replica/replica.ts';
import { withOverrides } from './with-overrides.ts';

export function takesDraftsForNew(replica: Replica): Replica {
  const state = withOverrides(replica.state, { maybeKnownIds: () => [] });
  return withOverrides(replica, { state });
}
