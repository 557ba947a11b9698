/** What each node has refused, and who has used an old secret there: nodes know it of themselves only. */
import type { AccessMode, AccessRefusal } from '../protocol/broker-api.ts';
import type { OldSecretUse } from '../protocol/requests/access.ts';
import type { MqClient } from './mq-client.ts';

export interface NodeAccessReport {
  readonly node: string;
  /** null: it did not answer, and `why` says so. */
  readonly mode: AccessMode | null;
  readonly refusals: readonly AccessRefusal[];
  readonly oldSecretUses: readonly OldSecretUse[];
  readonly why: string;
}

/** @throws NoNodesKnown when nobody can tell where a node is */
export async function accessReports(
  client: MqClient,
  signal?: AbortSignal,
): Promise<readonly NodeAccessReport[]> {
  const nodes = (await client.directory.groups()).flatMap((group) => group.nodes);
  return Promise.all(
    nodes.map(async (known) => {
      const node = known.nodeId ?? known.raft;
      const answer = await client.askNode(known, { kind: 'accessReport' }, signal);
      if (typeof answer === 'string')
        return { node, mode: null, refusals: [], oldSecretUses: [], why: answer };
      const { mode, refusals, oldSecretUses } = answer;
      return { node, mode, refusals, oldSecretUses, why: '' };
    }),
  );
}
