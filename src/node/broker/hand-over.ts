/**
 * Graceful stop of a node that was not drained: it hands over leadership, removes itself from the routes that it
 * serves, and keeps serving until its clients have moved or the grace period ends.
 */

import type { Gateway } from '../../broker/cluster/gateway.ts';
import type { LocalView } from '../../broker/common/broker-api.ts';
import type { MessagingEndpoint } from '../../broker/front/grpc/endpoint.ts';
import type { Admin } from '../../broker/group/admin/admin.ts';
import type { Clock } from '../../io/clock.ts';

const POLL_MS = 100;

export interface HandOverOptions {
  readonly admin: Pick<Admin, 'stepAside'>;
  readonly gateway: Pick<Gateway, 'beginStopping'> & { readonly local: LocalView };
  readonly messaging: Pick<MessagingEndpoint, 'departure'>;
  readonly clock: Clock;
  /** 0: stop without handing over or waiting. */
  readonly graceMs: number;
}

export async function handOver(options: HandOverOptions): Promise<void> {
  const { admin, gateway, messaging, clock, graceMs } = options;
  // A drain has already waited for the clients.
  const isDrained = gateway.local.isLeaving();
  gateway.beginStopping();
  if (graceMs === 0) return;
  const untilMs = clock.monotonicMs() + graceMs;
  await admin.stepAside();
  if (isDrained) return;
  while (clock.monotonicMs() < untilMs) {
    const { state, userCount } = messaging.departure();
    if (state === 'left' || userCount === 0) return;
    await new Promise<void>((resolve) => {
      clock.setTimer(POLL_MS, resolve);
    });
  }
}
