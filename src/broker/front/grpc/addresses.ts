/** Network addresses as text, and the form in which routes tell them to clients. */

import { PORT_MAX } from '../../../base/port.ts';
import { ADDRESS_SCHEME } from '../../../protocol/grpc-v2/enums.ts';
import type { Endpoints } from '../../../protocol/grpc-v2/types.ts';
import { knownHostAddress, parseHostAddress } from '../../../protocol/message/host-address.ts';

const IPV4 = /^(25[0-5]|2[0-4]\d|1?\d?\d)(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}$/;
const IPV4_PEER = /^[\d.]+:[1-9]\d*$/;
const MAPPED_IPV4 = '::ffff:';
/** The address that is stored if the socket closed before its address could be read. */
const UNKNOWN_PEER = '0.0.0.0:0';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** `host:port`, an IPv6 literal with or without brackets; null when it is neither. */
export function parseHostPort(text: string): HostPort | null {
  const at = text.lastIndexOf(':');
  if (at <= 0) return null;
  const portText = text.slice(at + 1);
  const port = Number(portText);
  if (!/^\d{1,5}$/.test(portText) || port > PORT_MAX) return null;
  const host = text.slice(0, at).replace(/^\[(.*)\]$/, '$1');
  return host === '' ? null : { host, port };
}

/** One address; `dialing.ts` adds another one. null when it is not `host:port`. */
export function endpointsOf(address: string): Endpoints | null {
  const parsed = parseHostPort(address);
  return parsed === null ? null : { scheme: schemeOf(parsed.host), addresses: [parsed] };
}

function schemeOf(host: string): number {
  if (IPV4.test(host)) return ADDRESS_SCHEME.ipv4;
  return host.includes(':') ? ADDRESS_SCHEME.ipv6 : ADDRESS_SCHEME.domainName;
}

/**
 * The born host to store: what the client claims if that is an address (the Node client sends its host name), else the peer of
 * the connection.
 */
export function bornHostOf(claimed: string, peer: string): string {
  if (knownHostAddress(claimed) !== null) return claimed;
  return IPV4.test(claimed) ? `${claimed}:0` : peer;
}

/**
 * Converts a socket's `address:port` to a storable address. A dual-stack socket reports IPv4 as mapped IPv6, and a link-local peer
 * has a zone that means nothing on other machines.
 */
export function normalizedPeer(peer: string): string {
  if (IPV4_PEER.test(peer) && knownHostAddress(peer) !== null) return peer;
  const parsed = parseHostPort(peer);
  if (parsed === null) return UNKNOWN_PEER;
  const host = parsed.host.startsWith(MAPPED_IPV4)
    ? parsed.host.slice(MAPPED_IPV4.length)
    : parsed.host.replace(/%.*$/, '');
  const text = host.includes(':') ? `[${host}]:${parsed.port}` : `${host}:${parsed.port}`;
  return parseHostAddress(text) === null ? UNKNOWN_PEER : text;
}
