/**
 * Which addresses a client gets for one entry of a route.
 *
 * A client acknowledges a message at the entry by which it received it. If that entry has one
 * address, and the node there dies, no acknowledgement of a message that it has handed out can
 * succeed, and the messages come again although the work on them is done. With the address of a
 * second node the client's gRPC library connects there, and the acknowledgement arrives.
 *
 * Clients differ in what they make of two addresses; a client that was not tried gets one address.
 */

import { ADDRESS_SCHEME } from '../../../protocol/grpc-v2/enums.ts';
import type { Address, Endpoints } from '../../../protocol/grpc-v2/types.ts';

/** The client's software, from the headers of every call. */
export interface ClientSoftware {
  readonly language: string;
  readonly version: string;
  /** The `user-agent` of the client's gRPC library. */
  readonly grpcLibrary: string;
  readonly isEncrypted: boolean;
}

/**
 * `list`: connects to one address of the list, and to another when that fails.
 * `target`: the same, provided that the joined list is a valid gRPC target.
 */
type Dialing = 'one' | 'list' | 'target';

/** 1.0.0 to 1.0.8. Later versions may join the list differently, and would then fail to start. */
const KNOWN_NODE_VERSION = /^1\.0\.[0-8]$/;
/** 5.1.4 and later. Earlier ones all call themselves 5.0.1-rc1, and most of them cannot dial a list. */
const LISTING_GO_VERSION = /^5\.(1\.([4-9]|\d\d)|([2-9]|\d\d)\.)/;

/**
 * Lists the node of the entry and one more. It must not list all nodes: Java connects to any address of a list, so all
 * entries could lead to the node that dies, and with them all attempts of a send. Each node is in the lists of two
 * entries, and a client makes three attempts.
 *
 * Node.js gets all nodes. It dials them in order, and its producer keeps an entry for good, also after a node's removal.
 *
 * @param others the nodes that follow this one
 */
export function endpointsWithOthers(
  own: Endpoints,
  others: readonly Endpoints[],
  software: ClientSoftware,
): Endpoints {
  const [first] = own.addresses;
  const dialing = dialingOf(software);
  // A list cannot hold host names, and one scheme applies to all its addresses.
  if (own.scheme !== ADDRESS_SCHEME.ipv4 || first === undefined || dialing === 'one') return own;
  const listed = dialing === 'list' ? others.slice(0, 1) : others;
  const more = listed.flatMap(({ addresses }) => addresses);
  const isFit = listed.every(({ scheme }) => scheme === own.scheme);
  if (!isFit || more.length === 0 || more.some((each) => isSame(first, each))) return own;
  // `a:1,b:2` is not a target for grpc-js, `ipv4:a:1,b:2` is.
  const head = dialing === 'target' ? { ...first, host: `ipv4:${first.host}` } : first;
  return { ...own, addresses: [head, ...more] };
}

/** The official Node.js client calls its language HTTP. */
export function isNodeClient({ language, grpcLibrary }: ClientSoftware): boolean {
  return language === 'HTTP' && grpcLibrary.startsWith('grpc-node-js/');
}

function dialingOf(software: ClientSoftware): Dialing {
  const { language, version, isEncrypted } = software;
  if (language === 'JAVA') return 'list';
  // The Go client dials a dead address for 5 s under a lock that all its calls need, so one dead entry stops them all.
  if (language === 'GO') return LISTING_GO_VERSION.test(version) ? 'list' : 'one';
  // With TLS, Python's gRPC library looks for the whole list in the certificate, and does not connect.
  if (language === 'PYTHON') return isEncrypted ? 'one' : 'list';
  return isNodeClient(software) && KNOWN_NODE_VERSION.test(version) ? 'target' : 'one';
}

function isSame(a: Address, b: Address): boolean {
  return a.host === b.host && a.port === b.port;
}
