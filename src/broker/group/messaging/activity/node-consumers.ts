/** Asks every reachable node of the broker group, and this one, for its connected consumers. */
import type { GroupContext } from '../../core/context.ts';

/** @param group null asks only for the client ids, of all consumer groups */
export async function askAllNodes(
  context: Pick<GroupContext, 'nodes' | 'askFront'>,
  group: string | null,
) {
  const others = context.nodes.others();
  const request = { kind: 'nodeConsumers', group } as const;
  const answers = await Promise.all(others.map((nodeId) => context.nodes.ask(nodeId, request)));
  return {
    answers: [...answers.filter((answer) => answer !== null), await context.askFront(request)],
    silentNodes: others.filter((_, i) => answers[i] === null),
  };
}
