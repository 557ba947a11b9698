/**
 * Puts a requirement into the log that this leader knows and the log does not: that of `require-security` in a new group,
 * or one that a recovery has dropped. It is an ordinary change, so it waits until every member can comply.
 */
import type { Clock, Timer } from '../../../io/clock.ts';
import { AdminError } from '../../../protocol/admin/admin.ts';
import { REQUIRABLE, type Requirement } from '../../../protocol/requests/security.ts';
import type { Replica } from '../../../replica/replica.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { LeadershipLost } from '../../common/leadership-lost.ts';
import { REQUIREMENT_LOOK_MS } from './limits.ts';
import { REQUIREMENT_LEVEL, type RequireChange } from './requirement.ts';

export interface RequirementKeeperOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly known: () => Requirement | null;
  /** @throws AdminError, BrokerError, LeadershipLost: it is tried again */
  readonly run: (change: RequireChange) => Promise<unknown>;
}

export class RequirementKeeper {
  readonly #options: RequirementKeeperOptions;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: RequirementKeeperOptions) {
    this.#options = options;
    options.replica.onLeadership(() => this.#lookLater());
    this.#lookLater();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #missing(): Requirement | null {
    const { replica, known } = this.#options;
    if (this.#isClosed || replica.leadership() === null) return null;
    const required = known();
    const logged = replica.state.admin.required?.version ?? -1;
    return required !== null && required.version > logged ? required : null;
  }

  #lookLater(): void {
    if (this.#timer !== null || this.#missing() === null) return;
    this.#timer = this.#options.clock.setTimer(REQUIREMENT_LOOK_MS, () => {
      // It rejects for bugs only, which end the process.
      void this.#look().then(() => {
        this.#timer = null;
        this.#lookLater();
      });
    });
  }

  async #look(): Promise<void> {
    const { replica, run } = this.#options;
    const required = this.#missing();
    if (required === null || replica.state.featureLevel < REQUIREMENT_LEVEL) return;
    try {
      await run({
        kind: 'require',
        accessMode: REQUIRABLE.accessMode.find((each) => each === required.accessMode),
        tlsMode: REQUIRABLE.tlsMode.find((each) => each === required.tlsMode),
        tlsClientAuth: REQUIRABLE.tlsClientAuth.find((each) => each === required.tlsClientAuth),
        mayLower: required.version > 0,
      });
    } catch (error) {
      const isExpected =
        error instanceof AdminError ||
        error instanceof BrokerError ||
        error instanceof LeadershipLost;
      if (!isExpected) throw error;
    }
  }
}
