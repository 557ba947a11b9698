/**
 * The part of quotas that only the client's own node can do: it names the user for the leader, and counts connections.
 * A connection takes a slot with its first send or poll for a user, topic or group, and keeps it until it closes.
 */

import { onAbort } from '../../base/abort-listeners.ts';
import type { Clock } from '../../io/clock.ts';
import type { KindWithout } from '../../protocol/requests/broker-requests.ts';
import type {
  BrokerError,
  BrokerGateway,
  BrokerRequest,
  BrokerResponse,
  CallContext,
} from '../common/broker-api.ts';
import { type Meters, QUOTA_LIMITS, quotaExceeded, type Subjects } from '../common/quota-meters.ts';
import type { Principal } from './access/access-gate.ts';

export interface Payer {
  /** null without access control. */
  readonly principal: Principal | null;
  /** Aborts when the client's connection closes. */
  readonly connection: AbortSignal;
}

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

  behind(
    principal: Principal | null,
    connection: AbortSignal,
    gateway: BrokerGateway,
  ): BrokerGateway {
    const payer = { principal, connection };
    return {
      call: (request, context) => this.call(payer, gateway, request, context),
      local: gateway.local,
      makeTopic: (...asked) => gateway.makeTopic(...asked),
      elsewhere: (topic) => gateway.elsewhere(topic),
    };
  }

  /** Takes the slots that the request needs, and calls the gateway in the payer's name. */
  call(
    { principal, connection }: Payer,
    gateway: BrokerGateway,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    const subjects = subjectsOf(request, principal?.kind === 'user' ? principal.name : undefined);
    const charged = principal === null ? request : chargedTo(principal, request);
    const refusal = subjects === null ? null : this.takeSlots(subjects, connection);
    if (refusal === null) return gateway.call(charged, context);
    return this.#refuse(refusal, 'waitMs' in request ? request.waitMs : 0);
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
      onAbort(connection, () => connections.delete(connection));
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
export function chargedTo(principal: Principal, request: BrokerRequest): BrokerRequest {
  if (principal.kind === 'node') return request;
  const quotaUser = principal.kind === 'user' ? principal.name : undefined;
  switch (request.kind) {
    case 'send':
    case 'sendBundle':
    case 'receive':
    case 'pull':
      // V8 builds a literal with a spread on a slow path.
      return Object.assign({}, request, { quotaUser });
    case 'sendDrafts':
      return {
        ...request,
        quotaUsers: quotaUser === undefined ? [] : [{ from: 0, user: quotaUser }],
      };
    default:
      request.kind satisfies KindWithout<'quotaUser' | 'quotaUsers'>;
      return request;
  }
}

function subjectsOf(request: BrokerRequest, user: string | undefined): Subjects | null {
  if (request.kind === 'send' || request.kind === 'sendBundle')
    return { user, topic: request.messages[0]?.topic };
  if (request.kind !== 'receive' && request.kind !== 'pull') return null;
  return { user, topic: request.topic, group: request.group };
}
