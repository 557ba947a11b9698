/**
 * The listen and name server flags of a broker's first start. Without them it would advertise its loopback address and
 * register nowhere.
 */
import { hostOf, portOf } from '../../config/broker-settings.ts';
import { portsOfSlot, slotOf } from '../../protocol/broker-ports.ts';
import { shellWord } from '../invocation/command-words.ts';
import { anyHostFor } from './broker-config.ts';

export const ADD_NAME_SERVERS =
  'Add --namesrv with the addresses of your name servers: without it clients do not find the node.';

export interface ServingFlags {
  readonly listen: string;
  /**
   * Needed by a joining node, which has no member list to take its host from. null: the listen addresses are reachable.
   */
  readonly advertise: string | null;
  /** null if no name server is known that the node could reach. */
  readonly nameServers: string | null;
}

/**
 * @param raftAddress the address at which other nodes reach the node
 * @param nameServers the addresses at which this machine reaches the name servers
 * @param place index among the nodes that start on one machine; null if others already run there
 */
export function servingFlags(
  raftAddress: string,
  nameServers: readonly string[],
  place: number | null,
): ServingFlags {
  const isTrial = isLoopback(raftAddress);
  const address = listenHostFor(raftAddress);
  const [host, raftPort] = [hostOf(raftAddress), Number(portOf(raftAddress))];
  const slot = slotOf(raftAddress);
  const ports = portsOfSlot(slot);
  const chosen = (port: number, distance: number): number => {
    if (slot > 1) return port;
    if (place !== null) return port + place;
    // The default ports are taken, and port 0 would be advertised as 0.
    return isTrial ? raftPort + distance : port;
  };
  const [grpc, http] = [chosen(ports.grpc, 1), chosen(ports.http, 2)];
  const remoting = slot > 1 ? ` --remoting ${at(address, ports.remoting)}` : '';
  const reachable = nameServers.filter((each) => isTrial || !isLoopback(each));
  return {
    listen: `--grpc ${at(address, grpc)} --http ${at(address, http)}${remoting}`,
    advertise: isTrial
      ? null
      : `--advertise-grpc ${at(host, grpc)} --advertise-http ${at(host, http)}`,
    nameServers: reachable.length === 0 ? null : `--namesrv ${shellWord(reachable.join(','))}`,
  };
}

/** A node with a loopback address opens no port to other machines. */
export function listenHostFor(raftAddress: string): string {
  if (!isLoopback(raftAddress)) return anyHostFor(raftAddress);
  return /^(127[.\d]+|\[::1\])/.exec(raftAddress)?.[0] ?? '127.0.0.1';
}

/** A shell would take the brackets of an IPv6 address for a pattern. */
function at(host: string, port: number): string {
  return shellWord(`${host}:${port}`);
}

function isLoopback(address: string): boolean {
  return /^(127\.|localhost:|\[::1\])/.test(address);
}
