/** Where somebody comes from: single addresses and networks, `10.0.0.7`, `10.0.0.0/8`, `2001:db8::/32`. */
import { parseHostAddress } from '../message/host-address.ts';

export interface AddressRange {
  /** 4 bytes for IPv4, 16 for IPv6. */
  readonly ip: Uint8Array;
  /** So many bits at its beginning are those of the network. */
  readonly bitCount: number;
}

const BITS_PER_BYTE = 8;

/** null: it is neither. */
export function parseAddressRange(text: string): AddressRange | null {
  const [literal = '', bits, ...others] = text.split('/');
  const ip = ipOf(literal);
  if (ip === null || others.length > 0) return null;
  const bitCountMax = ip.length * BITS_PER_BYTE;
  if (bits === undefined) return { ip, bitCount: bitCountMax };
  const bitCount = Number(bits);
  return /^\d{1,3}$/.test(bits) && bitCount <= bitCountMax ? { ip, bitCount } : null;
}

/** Without a port. */
export function ipOf(literal: string): Uint8Array | null {
  return parseHostAddress(`${literal}:0`)?.ip ?? null;
}

export function isInRange(ip: Uint8Array, range: AddressRange): boolean {
  if (ip.length !== range.ip.length) return false;
  const wholeBytes = Math.floor(range.bitCount / BITS_PER_BYTE);
  for (let at = 0; at < wholeBytes; at++) if (ip[at] !== range.ip[at]) return false;
  const shift = BITS_PER_BYTE - (range.bitCount % BITS_PER_BYTE);
  if (shift === BITS_PER_BYTE) return true;
  return (ip[wholeBytes] ?? 0) >>> shift === (range.ip[wholeBytes] ?? 0) >>> shift;
}

/** @param literal an address without a port */
export function isInAnyRange(literal: string, ranges: readonly AddressRange[]): boolean {
  const ip = ipOf(literal);
  return ip !== null && ranges.some((range) => isInRange(ip, range));
}

/** @param literal an address without a port */
export function isLoopback(literal: string): boolean {
  return /^(::ffff:)?127\.|^\[?::1\]?$/.test(literal);
}
