/** Decides whose share of a port is charged for what a caller opens or registers. */
import { anonymousAt, type Holder, userNamed } from '../../../base/shares.ts';
import type { Principal } from './authenticator.ts';

/** @param peer `ip:port` */
export function holderOf(principal: Principal | null, peer: string): Holder {
  if (principal?.kind !== 'user') return { peer, user: anonymousAt(peer) };
  return { peer, user: userNamed(principal.name), name: principal.name };
}
