/** Asks every node that can be found for its state. Needs no leader, and no name server if nodes are named. */
import { mapBounded } from '../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import type { MqClient } from '../../../client/mq-client.ts';
import type { KnownNode } from '../../../client/node-directory.ts';
import { BrokerError } from '../../../protocol/broker-api.ts';
import type { NodeStanding } from '../../../protocol/requests/fail-over.ts';

/** A busy survivor that was taken for dead would be removed with its log. */
const SURVEY_TIMEOUT_MS = 3_000;
const NODES_AT_ONCE_MAX = 4 * GROUPS_AT_ONCE_MAX;

export interface SurveyedNode extends NodeStanding {
  readonly raft: string;
}

export interface SurveyedGroup {
  readonly name: string;
  readonly nodes: readonly SurveyedNode[];
  /** Running members that cannot report their state, with their answer, by address. */
  readonly refusals: ReadonlyMap<string, BrokerError>;
}

export function nodeAt({ nodeId, raft }: Pick<KnownNode, 'nodeId' | 'raft'>): KnownNode {
  return { nodeId, raft, grpc: null, http: null };
}

/** @returns all broker groups that a name server or a node knows, by name @throws NoNodesKnown, BrokerError */
export async function survey(
  client: MqClient,
  signal: AbortSignal,
): Promise<readonly SurveyedGroup[]> {
  client.directory.forget();
  const known = await client.directory.wholeCluster();
  const answers = new Map<string, SurveyedNode | BrokerError>();
  const askNew = async (addresses: readonly string[]): Promise<void> => {
    const unasked = [...new Set(addresses)].filter((raft) => !answers.has(raft));
    await mapBounded(unasked, NODES_AT_ONCE_MAX, async (raft) => {
      answers.set(raft, await standingAt(client, raft, signal));
    });
  };
  const answered = () =>
    [...answers.values()].filter((each): each is SurveyedNode => !(each instanceof BrokerError));
  await askNew(known.flatMap(({ nodes }) => nodes.map(({ raft }) => raft)));
  await askNew(answered().flatMap(({ members }) => members.map((each) => each.raftAddress)));
  const all = answered();
  const refusals = new Map<string, BrokerError>();
  for (const [raft, each] of answers) {
    if (!(each instanceof BrokerError)) continue;
    if (each.code !== 'timeout' || each.reason?.code === 'staleRules') refusals.set(raft, each);
  }
  const [firstRefusal] = refusals.values();
  if (all.length === 0 && firstRefusal !== undefined) throw firstRefusal;
  const names = [
    ...known.map(({ group }) => group).filter((name) => name !== ''),
    ...all.flatMap(({ brokerGroups, groupId }) =>
      brokerGroups.length > 0 ? brokerGroups : groupId,
    ),
  ];
  return [...new Set(names)].sort().map((name) => {
    // One node may answer at two addresses.
    const nodes = new Map(
      all.flatMap((node) => (node.groupId === name ? [[node.nodeId, node]] : [])),
    );
    return { name, nodes: [...nodes.values()].sort(byNodeId), refusals };
  });
}

async function standingAt(
  client: MqClient,
  raft: string,
  signal: AbortSignal,
): Promise<SurveyedNode | BrokerError> {
  try {
    const node = nodeAt({ nodeId: null, raft });
    const answer = await client.askNode(
      node,
      { kind: 'failOverSurvey' },
      signal,
      SURVEY_TIMEOUT_MS,
    );
    return answer instanceof BrokerError ? answer : { ...answer.standing, raft };
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return error;
  }
}

function byNodeId(a: SurveyedNode, b: SurveyedNode): number {
  return a.nodeId < b.nodeId ? -1 : 1;
}
