/** Asks each node for what only it knows. */
import { mapBounded } from '../base/map-bounded.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../protocol/broker-api.ts';
import { worded } from '../protocol/failures/reasons.ts';
import type { Located } from './every-group.ts';
import { GROUPS_AT_ONCE_MAX } from './limits.ts';
import type { MqClient } from './mq-client.ts';
import type { KnownGroup } from './node-directory.ts';

const { message, reason } = worded('noNodeRegistered');
export const NO_NODE_REGISTERED = message;

/** Node ids may repeat across broker groups. `*` stands for the unknown nodes of a group that has none registered. */
export type NodeName = Located<{ readonly node: string }>;
export type GroupNodes = Pick<KnownGroup, 'group' | 'nodes'>;

export function nodeLabel({ brokerGroup, node }: NodeName): string {
  return brokerGroup === undefined ? node : `${brokerGroup}/${node}`;
}

export async function askEveryNode<R extends BrokerRequest>(
  client: MqClient,
  groups: readonly GroupNodes[],
  request: R,
  signal?: AbortSignal,
): Promise<readonly (readonly [NodeName, AnswerTo<R> | BrokerError])[]> {
  type Said = readonly [NodeName, AnswerTo<R> | BrokerError];
  const parts = await mapBounded(
    groups,
    GROUPS_AT_ONCE_MAX,
    async ({ group, nodes }): Promise<readonly Said[]> => {
      const where = groups.length > 1 ? { brokerGroup: group } : {};
      if (nodes.length === 0)
        return [[{ node: '*', ...where }, new BrokerError('timeout', message, { reason })]];
      return Promise.all(
        nodes.map(
          async (known): Promise<Said> => [
            { node: known.nodeId ?? known.raft, ...where },
            await client.askNode(known, request, signal),
          ],
        ),
      );
    },
  );
  return parts.flat();
}
