/** The newest audit records of a whole cluster. Each node keeps its own trail, so all of them are asked. */
import { BrokerError } from '../protocol/broker-error.ts';
import { AUDIT_RECORDS_MAX, type AuditEntry, type AuditQuery } from '../protocol/requests/audit.ts';
import type { MqClient } from './mq-client.ts';
import type { KnownNode } from './node-directory.ts';

export interface ClusterAudit {
  /** Newest first. */
  readonly records: readonly (AuditEntry & { readonly node: string })[];
  readonly hasOlder: boolean;
  /** Nodes that did not answer, or whose trail is damaged. */
  readonly problems: readonly { readonly node: string; readonly why: string }[];
}

export async function clusterAudit(
  client: MqClient,
  nodes: readonly KnownNode[],
  query: AuditQuery,
  signal?: AbortSignal,
): Promise<ClusterAudit> {
  const parts = await Promise.all(
    nodes.map(async (known): Promise<ClusterAudit> => {
      const node = known.nodeId ?? known.raft;
      const answer = await client.askNode(known, { kind: 'auditSearch', ...query }, signal);
      if (answer instanceof BrokerError)
        return { records: [], hasOlder: false, problems: [{ node, why: answer.message }] };
      const { damagedCount, hasOlder, records } = answer;
      const why = `damaged or altered records: ${damagedCount}. Run mq-raft audit verify there`;
      return {
        records: records.map((record) => ({ node, ...record })),
        hasOlder,
        problems: damagedCount === 0 ? [] : [{ node, why }],
      };
    }),
  );
  const records = parts.flatMap((part) => part.records).sort((a, b) => b.at.localeCompare(a.at));
  return {
    records: records.slice(0, AUDIT_RECORDS_MAX),
    hasOlder: records.length > AUDIT_RECORDS_MAX || parts.some((part) => part.hasOlder),
    problems: parts.flatMap((part) => part.problems),
  };
}
