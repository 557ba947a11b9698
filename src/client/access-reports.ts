/** Collects refusals and uses of old secrets. Each node knows only its own. */

import type { AccessMode, AccessRefusal } from '../protocol/broker-api.ts';
import { BrokerError } from '../protocol/broker-error.ts';
import type { OldSecretUse } from '../protocol/requests/access.ts';
import type { MqClient } from './mq-client.ts';

export interface NodeAccessReport {
  readonly node: string;
  /** null: the node did not answer; see `why`. */
  readonly mode: AccessMode | null;
  readonly refusals: readonly AccessRefusal[];
  readonly oldSecretUses: readonly OldSecretUse[];
  readonly why: string;
}

/** @throws NoNodesKnown */
export async function accessReports(
  client: MqClient,
  signal?: AbortSignal,
): Promise<readonly NodeAccessReport[]> {
  const nodes = (await client.directory.groups()).flatMap((group) => group.nodes);
  return Promise.all(
    nodes.map(async (known) => {
      const node = known.nodeId ?? known.raft;
      const answer = await client.askNode(known, { kind: 'accessReport' }, signal);
      if (answer instanceof BrokerError)
        return { node, mode: null, refusals: [], oldSecretUses: [], why: answer.message };
      const { mode, refusals, oldSecretUses } = answer;
      return { node, mode, refusals, oldSecretUses, why: '' };
    }),
  );
}
