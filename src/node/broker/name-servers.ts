/** The name servers of a node: those that the cluster has recorded, or else its own. A change needs no restart. */

import type { Broker } from '../../broker/group/broker.ts';
import { type NameServerPlace, nameServersInForce } from '../../protocol/name-server-list.ts';
import type { NodePorts } from './node-ports.ts';

export interface NodeNameServers {
  places(): readonly NameServerPlace[];
  addresses(): readonly string[];
  /** The listener may also be called when the addresses have not changed. */
  onChange(listener: (addresses: readonly string[]) => void): void;
}

export function nameServersOf({ options, replica }: NodePorts, broker: Broker): NodeNameServers {
  const places = () =>
    nameServersInForce(
      options.nameServers,
      broker.settings.get('name-servers'),
      replica.status().clusterId,
    );
  const addresses = () => places().map(({ address }) => address);
  return {
    places,
    addresses,
    onChange: (listener) =>
      replica.state.watch((changes) => {
        if (changes?.some(({ kind }) => kind === 'setting') ?? true) listener(addresses());
      }),
  };
}
