/**
 * Browser-specific checks: cross-site requests, DNS rebinding, and the CSRF token. They apply even on the broker's own
 * machine, because another site's script runs in the same browser. Permissions are in http-access.ts.
 */

import { timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { isLoopback } from '../../../../protocol/security/address-range.ts';
import type { BrokerError } from '../../../common/broker-api.ts';

export type Right = 'look' | 'change';

export const TOKEN_HEADER = 'x-mq-raft-token';

export interface CallerTrust {
  /** The caller may make changes from another machine. */
  readonly isGuarded: boolean;
  /** The CSRF token that this caller was given. */
  readonly token: string;
  /** Names under which clients know this node. */
  readonly hostNames: readonly string[];
}

type Request = Pick<IncomingMessage, 'headers' | 'socket'>;

/** @returns null if the caller is allowed */
export function refusalOf(request: Request, right: Right, trust: CallerTrust): BrokerError | null {
  const { headers } = request;
  if (!isNameOfNode(hostOf(headers), trust)) {
    return brokerError('pageHostUnknown', { host: String(headers.host) });
  }
  if (isFromOtherSite(headers)) return brokerError('pageOtherSite');
  if (right === 'look') return null;
  if (!trust.isGuarded && !isOnThisMachine(request)) {
    return brokerError('pageChangeRemote');
  }
  return hasToken(headers, trust.token) ? null : brokerError('pageOutdated');
}

/** The address of a proxied request is the proxy's, and says nothing about the caller. */
export function isProxied({ headers }: Request): boolean {
  return ['forwarded', 'x-forwarded-for', 'x-real-ip', 'via'].some(
    (name) => headers[name] !== undefined,
  );
}

function isOnThisMachine(request: Request): boolean {
  return !isProxied(request) && isLoopback(request.socket.remoteAddress ?? '');
}

/** The host without its port. */
function hostOf({ host = '' }: IncomingHttpHeaders): string {
  return host
    .replace(/:\d+$/, '')
    .replace(/^\[|\]$/g, '')
    .toLowerCase();
}

/**
 * Guards against DNS rebinding: a site can point its own name at this machine. Such names contain dots; IP addresses and names
 * without a dot cannot be abused that way.
 */
function isNameOfNode(host: string, { hostNames }: CallerTrust): boolean {
  return isIP(host) !== 0 || !host.includes('.') || hostNames.includes(host);
}

function isFromOtherSite({ host, origin, ...headers }: IncomingHttpHeaders): boolean {
  const site = headers['sec-fetch-site'];
  if (site !== undefined && site !== 'same-origin' && site !== 'none') return true;
  return origin !== undefined && origin.replace(/^https?:\/\//, '') !== host;
}

function hasToken(headers: IncomingHttpHeaders, token: string): boolean {
  const given = Buffer.from(String(headers[TOKEN_HEADER] ?? ''));
  const wanted = Buffer.from(token);
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}
