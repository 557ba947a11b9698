/** Whether messages wait for a consumer group. An empty receive proves nothing: it skips a broker group that is slow. */
import { partsOf } from '../../client/every-group.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { requireWholeCluster } from '../invocation/silent-groups.ts';

export interface Waiting {
  /** The broker groups that have a message to deliver now. */
  readonly brokerGroups: readonly string[];
  /** The sum rises while a filter skips messages. */
  readonly offsetSum: number;
}

/** A broker group that does not answer is recorded in the invocation, which then fails. */
export async function waitingFor(
  invocation: Invocation,
  group: string,
  topic: string,
): Promise<Waiting> {
  const { signal, viewing } = invocation;
  const client = invocation.client();
  const ask = async (brokerGroup: string) => {
    const request = { kind: 'queueProgress', group, topic } as const;
    const { queues } = await client.askGroup(brokerGroup, request, { signal });
    return { brokerGroup, queues };
  };
  const parts = await partsOf(await client.directory.names(), ask, viewing.onSilentGroup);
  await requireWholeCluster(invocation);
  return {
    brokerGroups: parts
      .filter(({ queues }) => queues.some(({ hasMessage }) => hasMessage))
      .map(({ brokerGroup }) => brokerGroup),
    offsetSum: parts
      .flatMap(({ queues }) => queues)
      .reduce((sum, { consumerOffset }) => sum + consumerOffset, 0),
  };
}
