/** Collects refusals and uses of old secrets. Each node knows only its own. */

import type { AccessMode, AccessRefusal } from '../protocol/broker-api.ts';
import { BrokerError } from '../protocol/broker-error.ts';
import type { OldSecretUse } from '../protocol/requests/access.ts';
import { askEveryNode, type NodeName } from './every-node.ts';
import type { MqClient } from './mq-client.ts';

export interface NodeAccessReport extends NodeName {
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
  const groups = await client.directory.wholeCluster();
  const answers = await askEveryNode(client, groups, { kind: 'accessReport' }, signal);
  return answers.map(([name, answer]) => {
    if (answer instanceof BrokerError)
      return { ...name, mode: null, refusals: [], oldSecretUses: [], why: answer.message };
    const { mode, refusals, oldSecretUses } = answer;
    return { ...name, mode, refusals, oldSecretUses, why: '' };
  });
}
