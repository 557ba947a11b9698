/**
 * Graceful stop of a node that was not drained: it hands over leadership, removes itself from the routes that it
 * serves, and keeps serving until its clients have moved or the grace period ends.
 */

import { SECOND_MS } from '../../base/durations.ts';
import type { Gateway } from '../../broker/cluster/gateway.ts';
import type { LocalView } from '../../broker/common/broker-api.ts';
import type { RemotingEndpoint } from '../../broker/front/classic/endpoint.ts';
import type { MessagingEndpoint } from '../../broker/front/grpc/endpoint.ts';
import { LEAVE_LIMITS } from '../../broker/front/grpc/limits.ts';
import type { Admin } from '../../broker/group/admin/admin.ts';
import { STOP_GRACE_SECONDS_DEFAULT } from '../../config/broker-settings.ts';
import type { Clock } from '../../io/clock.ts';

const POLL_MS = 100;

export interface StopGrace {
  /** 0: stop without handing over or waiting. */
  readonly graceMs: number;
  /** The time that classic producers get to renew their routes. No error moves them, and a selector's send is not retried. */
  readonly routesMs: number;
}

/** @param seconds null: the default */
export function stopGraceOf(seconds: number | null): StopGrace {
  const graceMs = (seconds ?? STOP_GRACE_SECONDS_DEFAULT) * SECOND_MS;
  const { routesMs } = LEAVE_LIMITS;
  return { graceMs, routesMs: seconds === null ? routesMs : Math.min(graceMs, routesMs) };
}

export interface HandOverOptions extends StopGrace {
  readonly admin: Pick<Admin, 'stepAside'>;
  readonly gateway: Pick<Gateway, 'beginStopping'> & { readonly local: LocalView };
  readonly messaging: Pick<MessagingEndpoint, 'departure'>;
  readonly remoting: Pick<RemotingEndpoint, 'use'> | null;
  readonly clock: Clock;
}

export async function handOver(options: HandOverOptions): Promise<void> {
  const { admin, gateway, messaging, remoting, clock, graceMs, routesMs } = options;
  // A drain has already waited for the clients.
  const isDrained = gateway.local.isLeaving();
  gateway.beginStopping();
  if (graceMs === 0) return;
  const fromMs = clock.monotonicMs();
  await admin.stepAside();
  if (isDrained) return;
  const hasOthers = gateway.local.liveNodes().length > 1;
  for (;;) {
    const waitedMs = clock.monotonicMs() - fromMs;
    const { state, userCount } = messaging.departure();
    const isUsed = waitedMs < graceMs && state !== 'left' && userCount > 0;
    const hasProducers = (remoting?.use().sentAtMs.length ?? 0) > 0;
    if (!isUsed && !(hasProducers && hasOthers && waitedMs < routesMs)) return;
    await new Promise<void>((resolve) => {
      clock.setTimer(POLL_MS, resolve);
    });
  }
}
