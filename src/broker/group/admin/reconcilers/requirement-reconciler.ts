/**
 * Writes a security requirement that this leader knows but the log lacks: the `require-security` setting of a new
 * group, a requirement that a recovery dropped, or that of the catalogue.
 * It is an ordinary change, so it waits until every member can comply.
 */

import type { Clock } from '../../../../io/clock.ts';
import {
  REQUIRABLE,
  type Requirement,
  securityOfText,
} from '../../../../protocol/requests/security.ts';
import type { Replica } from '../../../../replica/replica.ts';
import {
  catalogueItems,
  REQUIREMENT_KEY,
  STANDING,
} from '../../../../store/state/features/catalogue/tables.ts';
import { REQUIREMENT_POLL_MS } from '../limits.ts';
import type { RequireChange } from '../plan/requirement.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface RequirementReconcilerOptions {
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
}: RequirementReconcilerOptions): LeaderTimer {
  const missing = (): Requirement | null => {
    const required = known();
    const logged = replica.state.admin.required?.version ?? -1;
    return required !== null && required.version > logged ? required : null;
  };
  const wanted = (): Requirement | null => {
    const row = replica.state.rows(catalogueItems).get({ key: REQUIREMENT_KEY });
    const found = row?.standing === STANDING.wanted ? securityOfText(row.note) : null;
    return found && { ...found, version: 1 };
  };
  const timer = new LeaderTimer(replica, clock, {
    delayMs: () => ((missing() ?? wanted()) === null ? null : REQUIREMENT_POLL_MS),
    run: async () => {
      const required = missing() ?? wanted();
      if (required === null) return;
      await run({
        kind: 'require',
        accessMode: REQUIRABLE.accessMode.find((each) => each === required.accessMode),
        tlsMode: REQUIRABLE.tlsMode.find((each) => each === required.tlsMode),
        tlsClientAuth: REQUIRABLE.tlsClientAuth.find((each) => each === required.tlsClientAuth),
        mayLower: required.version > 0,
      });
    },
  });
  replica.onApplied((_entry, results) => {
    if (results.at(-1)?.kind === 'catalogueChanged') timer.wake();
  });
  return timer;
}
