/** Addresses and networks that callers come from: `10.0.0.7`, `10.0.0.0/8`, `2001:db8::/32`. */
import { BlockList, type IPVersion } from 'node:net';
import { formatHostAddress, IPV4_SIZE_BYTES, parseHostAddress } from '../message/host-address.ts';

export interface AddressRange {
  /** The family is compared first, because a BlockList would also find IPv4 addresses in IPv6 networks such as `::/0`. */
  readonly family: IPVersion;
  readonly list: BlockList;
}

/** @returns null if the text is neither an address nor a network */
export function parseAddressRange(text: string): AddressRange | null {
  const [literal = '', bits, ...others] = text.split('/');
  const network = canonical(literal);
  if (network === null || others.length > 0) return null;
  const { address, family } = network;
  const bitCountMax = family === 'ipv4' ? 32 : 128;
  if (bits !== undefined && !(/^\d{1,3}$/.test(bits) && Number(bits) <= bitCountMax)) return null;
  const list = new BlockList();
  list.addSubnet(address, Number(bits ?? bitCountMax), family);
  return { family, list };
}

/** @param literal an address without a port */
export function ipOf(literal: string): Uint8Array | null {
  return parseHostAddress(`${literal}:0`)?.ip ?? null;
}

/** @param literal an address without a port */
export function isInAnyRange(literal: string, ranges: readonly AddressRange[]): boolean {
  const ip = canonical(literal);
  if (ip === null) return false;
  return ranges.some(({ family, list }) => family === ip.family && list.check(ip.address, family));
}

/** @param literal an address without a port */
export function isLoopback(literal: string): boolean {
  return /^(::ffff:)?127\.|^\[?::1\]?$/.test(literal);
}

/** Removes brackets and leading zeros, which Node does not accept. */
function canonical(
  literal: string,
): { readonly address: string; readonly family: IPVersion } | null {
  const ip = ipOf(literal);
  if (ip === null) return null;
  if (ip.length === IPV4_SIZE_BYTES) return { address: ip.join('.'), family: 'ipv4' };
  const address = formatHostAddress({ ip, port: 0 }).slice('['.length, -']:0'.length);
  return { address, family: 'ipv6' };
}
