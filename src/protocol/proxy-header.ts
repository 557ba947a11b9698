/**
 * The header of HAProxy's PROXY protocol, versions 1 and 2. A load balancer writes it before the client's bytes, to say where
 * the connection comes from.
 */
import { isIP, SocketAddress } from 'node:net';
import { PORT_MAX } from '../base/port.ts';

export interface Source {
  /** The address in the form in which a socket reports it. */
  readonly address: string;
  readonly port: number;
}

export type ProxyHeader =
  /** The header needs at least `sizeBytesMin` bytes, and may be complete with that many. */
  | { readonly kind: 'incomplete'; readonly sizeBytesMin: number }
  | { readonly kind: 'invalid'; readonly why: string }
  /** Without a source the connection is the proxy's own, such as a health check. */
  | { readonly kind: 'header'; readonly sizeBytes: number; readonly source: Source | null };

const V1_SIGNATURE = Buffer.from('PROXY ');
/** The size includes the line ending. */
const V1_SIZE_BYTES_MAX = 107;
const V1_ADDRESSES = /^PROXY TCP([46]) ([\da-fA-F:.]+) ([\da-fA-F:.]+) (\d{1,5}) (\d{1,5})$/;
const V1_UNKNOWN = /^PROXY UNKNOWN( |$)/;

const V2_SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
/** signature │ u8 version and command │ u8 family and transport │ u16 size of the rest, which bounds the header at 64 KiB */
const V2_AT = { command: 12, family: 13, size: 14, addresses: 16 } as const;
const V2_COMMAND = { local: 0x20, proxy: 0x21 } as const;
/** The high half of the byte is the address family. The low half is the transport: unspecified, stream or datagram. */
const V2_FAMILY = { ip4: 1, ip6: 2, unix: 3 } as const;
const V2_TRANSPORT = { unspecified: 0, datagram: 2 } as const;
const ADDRESS_SIZE_BYTES = { ip4: 4, ip6: 16 } as const;

/** @param bytes the start of a connection */
export function readProxyHeader(bytes: Buffer): ProxyHeader {
  if (mayBeginWith(bytes, V1_SIGNATURE)) return readVersion1(bytes);
  if (mayBeginWith(bytes, V2_SIGNATURE)) return readVersion2(bytes);
  return invalid('the connection does not begin with a PROXY header');
}

function mayBeginWith(bytes: Buffer, signature: Buffer): boolean {
  return bytes.subarray(0, signature.length).equals(signature.subarray(0, bytes.length));
}

function readVersion1(bytes: Buffer): ProxyHeader {
  const end = bytes.subarray(0, V1_SIZE_BYTES_MAX).indexOf('\r\n');
  if (end < 0) {
    return bytes.length < V1_SIZE_BYTES_MAX
      ? { kind: 'incomplete', sizeBytesMin: bytes.length + 1 }
      : invalid(`the header is longer than ${V1_SIZE_BYTES_MAX} bytes`);
  }
  const [line, sizeBytes] = [bytes.toString('latin1', 0, end), end + 2];
  if (V1_UNKNOWN.test(line)) return { kind: 'header', sizeBytes, source: null };
  const [, family, from = '', to = '', ...ports] = V1_ADDRESSES.exec(line) ?? [];
  const isValid =
    [from, to].every((address) => isIP(address) === Number(family)) &&
    ports.every((port) => Number(port) <= PORT_MAX);
  if (!isValid) return invalid('the header does not have two addresses and two ports');
  return { kind: 'header', sizeBytes, source: sourceOf(from, Number(ports[0])) };
}

/** The optional values after the addresses are skipped. */
function readVersion2(bytes: Buffer): ProxyHeader {
  if (bytes.length < V2_AT.addresses) return { kind: 'incomplete', sizeBytesMin: V2_AT.addresses };
  const [command, protocol] = [bytes[V2_AT.command], bytes.readUInt8(V2_AT.family)];
  if (command !== V2_COMMAND.local && command !== V2_COMMAND.proxy)
    return invalid('the header has an unknown version or command');
  const sizeBytes = V2_AT.addresses + bytes.readUInt16BE(V2_AT.size);
  if (bytes.length < sizeBytes) return { kind: 'incomplete', sizeBytesMin: sizeBytes };
  const withoutSource = { kind: 'header', sizeBytes, source: null } as const;
  if (command === V2_COMMAND.local) return withoutSource;
  const [family, transport] = [protocol >> 4, protocol & 0xf];
  if (family > V2_FAMILY.unix || transport > V2_TRANSPORT.datagram)
    return invalid('the header has an unknown address family or transport');
  // A datagram's source counts too. Ignoring it would give that client the rights of the proxy's address.
  const isIp = family === V2_FAMILY.ip4 || family === V2_FAMILY.ip6;
  if (!isIp) return withoutSource;
  if (transport === V2_TRANSPORT.unspecified)
    return invalid('the header has addresses but no transport');
  const ipSizeBytes = ADDRESS_SIZE_BYTES[family === V2_FAMILY.ip4 ? 'ip4' : 'ip6'];
  // source address │ destination address │ u16 source port │ u16 destination port
  const block = bytes.subarray(V2_AT.addresses, sizeBytes);
  if (block.length < 2 * (ipSizeBytes + 2))
    return invalid('the header is too short for its addresses');
  const ip = block.subarray(0, ipSizeBytes);
  const text =
    family === V2_FAMILY.ip4 ? ip.join('.') : ip.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return { kind: 'header', sizeBytes, source: sourceOf(text, block.readUInt16BE(2 * ipSizeBytes)) };
}

/** An address has many spellings, and some checks compare text. */
function sourceOf(text: string, port: number): Source {
  const family = isIP(text) === 4 ? 'ipv4' : 'ipv6';
  return { address: new SocketAddress({ address: text, family }).address, port };
}

function invalid(why: string): ProxyHeader {
  return { kind: 'invalid', why };
}
