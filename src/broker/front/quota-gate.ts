/**
 * The part of quotas that only the client's own node can do: it names the user for the leader, and counts connections.
 * A connection takes a slot with its first send or poll for a user, topic or group, and keeps it until it closes.
 */
import type { Clock } from '../../io/clock.ts';
import type { BrokerError, BrokerGateway, BrokerRequest } from '../common/broker-api.ts';
import { type Meters, QUOTA_LIMITS, quotaExceeded, type Subjects } from '../common/quota-meters.ts';
import type { Asker } from './access/access-gate.ts';

export class QuotaGate {
  readonly #meters: Meters;
  readonly #clock: Clock;

  constructor(meters: Meters, clock: Clock) {
    this.#meters = meters;
    this.#clock = clock;
  }

  get isOn(): boolean {
    return this.#meters.isOn;
  }

  /**
   * @param asker null without access control
   * @param connection aborts when the client's connection closes
   */
  behind(asker: Asker | null, connection: AbortSignal, gateway: BrokerGateway): BrokerGateway {
    const user = asker?.kind === 'user' ? asker.name : undefined;
    return {
      call: (request, context) => {
        const subjects = subjectsOf(request, user);
        const refusal = subjects === null ? null : this.takeSlots(subjects, connection);
        if (refusal !== null)
          return this.#refuse(refusal, 'waitMs' in request ? request.waitMs : 0);
        return gateway.call(asker === null ? request : chargedTo(asker, request), context);
      },
      local: gateway.local,
      makeTopic: (...asked) => gateway.makeTopic(...asked),
      elsewhere: (topic) => gateway.elsewhere(topic),
    };
  }

  /** Takes all slots or none. @returns the refusal if a meter has no slot left */
  takeSlots(subjects: Subjects, connection: AbortSignal): BrokerError | null {
    const wanted = this.#meters
      .of(subjects, ['connections'])
      .filter(({ connections }) => !connections.has(connection));
    const full = wanted.find(({ connections, limit }) => connections.size >= limit);
    if (full !== undefined) {
      full.throttledCount++;
      return quotaExceeded(full);
    }
    for (const { connections } of connection.aborted ? [] : wanted) {
      connections.add(connection);
      connection.addEventListener('abort', () => connections.delete(connection), { once: true });
    }
    return null;
  }

  async #refuse(refusal: BrokerError, waitMs: number): Promise<never> {
    const pauseMs = Math.min(waitMs, QUOTA_LIMITS.refusalPauseMs);
    if (pauseMs > 0)
      await new Promise<void>((resolve) => void this.#clock.setTimer(pauseMs, resolve));
    throw refusal;
  }
}

/** Replaces whatever user the caller has named. Only nodes pass a name on. */
export function chargedTo(asker: Asker, request: BrokerRequest): BrokerRequest {
  if (asker.kind === 'node') return request;
  const quotaUser = asker.kind === 'user' ? asker.name : undefined;
  switch (request.kind) {
    case 'send':
    case 'receive':
    case 'pull':
      return { ...request, quotaUser };
    case 'sendEach':
      return { ...request, sends: request.sends.map((send) => ({ ...send, quotaUser })) };
    case 'sendDrafts':
      return {
        ...request,
        quotaUsers: quotaUser === undefined ? [] : [{ from: 0, user: quotaUser }],
      };
    default:
      return request;
  }
}

function subjectsOf(request: BrokerRequest, user: string | undefined): Subjects | null {
  if (request.kind === 'send') return { user, topic: request.messages[0]?.topic };
  if (request.kind !== 'receive' && request.kind !== 'pull') return null;
  return { user, topic: request.topic, group: request.group };
}
