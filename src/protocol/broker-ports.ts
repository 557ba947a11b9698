/**
 * The ports of brokers that share a machine (docs/operations/cluster-file.md#ports). A broker's raft port says which
 * of its machine's brokers it is, so its other ports and its systemd unit follow from its address alone.
 */

export const BROKERS_PER_MACHINE_MAX = 64;

export interface BrokerPorts {
  readonly raft: number;
  readonly http: number;
  readonly grpc: number;
  readonly remoting: number;
}

const FIRST: BrokerPorts = { raft: 10_912, http: 9_910, grpc: 8_081, remoting: 10_911 };
/** One range for operators and one for applications, so that a firewall needs two rules. */
const FURTHER: BrokerPorts = { raft: 14_100, http: 14_200, grpc: 14_300, remoting: 14_400 };
/** Classic clients may connect two ports lower, and must not find another broker there. */
const REMOTING_STEP = 10;

/** @param slot counts a machine's brokers from 1 */
export function portsOfSlot(slot: number): BrokerPorts {
  if (slot === 1) return FIRST;
  return {
    raft: FURTHER.raft + slot,
    http: FURTHER.http + slot,
    grpc: FURTHER.grpc + slot,
    remoting: FURTHER.remoting + REMOTING_STEP * slot,
  };
}

/** A raft port outside the range of further brokers is that of a machine's first one. */
export function slotOf(raftAddress: string): number {
  const slot = Number(raftAddress.slice(raftAddress.lastIndexOf(':') + 1)) - FURTHER.raft;
  return slot > 1 && slot <= BROKERS_PER_MACHINE_MAX ? slot : 1;
}

export function isRemotingPortOfSlot(port: number): boolean {
  const slot = (port - FURTHER.remoting) / REMOTING_STEP;
  const isFurther = Number.isInteger(slot) && slot > 1 && slot <= BROKERS_PER_MACHINE_MAX;
  return isFurther || port === FIRST.remoting;
}
