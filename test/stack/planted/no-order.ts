/** A broker to which no message group looks busy. */
import type { Replica } from '../../../src/replica/replica.ts';
import { withOverrides } from './with-overrides.ts';

export function seesNothingInFlight(replica: Replica): Replica {
  const { state } = replica;
  const inFlightOf: typeof state.inFlightOf = (group, topic, queueId) => {
    const held = state.inFlightOf(group, topic, queueId);
    return { ...held, order: withOverrides(held.order, { inFlight: () => [] }) };
  };
  return withOverrides(replica, { state: withOverrides(state, { inFlightOf }) });
}
