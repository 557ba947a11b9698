/**
 * Writes a security requirement that this leader knows but the log lacks: the `require-security` setting of a new
 * group, or a requirement that a recovery dropped. It is an ordinary change, so it waits until every member can comply.
 */

import type { Clock } from '../../../../io/clock.ts';
import { REQUIRABLE, type Requirement } from '../../../../protocol/requests/security.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { REQUIREMENT_LOOK_MS } from '../limits.ts';
import { REQUIREMENT_LEVEL, type RequireChange } from '../plan/requirement.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface RequirementKeeperOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly known: () => Requirement | null;
  /** @throws AdminError, BrokerError, LeadershipLost: the next run tries again */
  readonly run: (change: RequireChange) => Promise<unknown>;
}

export function keepRequirement({
  replica,
  clock,
  known,
  run,
}: RequirementKeeperOptions): LeaderTimer {
  const missing = (): Requirement | null => {
    const required = known();
    const logged = replica.state.admin.required?.version ?? -1;
    return required !== null && required.version > logged ? required : null;
  };
  return new LeaderTimer(replica, clock, {
    delayMs: () => (missing() === null ? null : REQUIREMENT_LOOK_MS),
    run: async () => {
      const required = missing();
      if (required === null || replica.state.featureLevel < REQUIREMENT_LEVEL) return;
      await run({
        kind: 'require',
        accessMode: REQUIRABLE.accessMode.find((each) => each === required.accessMode),
        tlsMode: REQUIRABLE.tlsMode.find((each) => each === required.tlsMode),
        tlsClientAuth: REQUIRABLE.tlsClientAuth.find((each) => each === required.tlsClientAuth),
        mayLower: required.version > 0,
      });
    },
  });
}
