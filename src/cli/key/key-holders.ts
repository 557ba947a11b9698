/** Which cluster keys each member and name server has. Members come from the log, so one that is down is not missed. */
import { mapBounded } from '../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { NameServerUnavailable } from '../../client/name-server-client.ts';
import type { MemberReport } from '../../protocol/admin/admin-report.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import type { KeysKnown } from '../../protocol/nodes/name-server.ts';
import type { KeyReport } from '../../protocol/requests/access.ts';
import type { KeyFileReport } from '../../protocol/requests/security.ts';
import { type Survey, survey } from '../cluster/file/survey.ts';
import type { Invocation } from '../invocation/invocation.ts';

export interface Silence {
  readonly why: string;
}

interface Held {
  /** Absent if the node has no key. */
  readonly file: KeyFileReport | undefined;
  readonly uses: KeyReport;
  /** The fingerprint of its `tls-cert`. */
  readonly certificate?: string | undefined;
}

export interface MemberKeys extends Pick<MemberReport, 'nodeId' | 'raftAddress' | 'isJoining'> {
  readonly brokerGroup: string;
  readonly said: Held | Silence;
}

export interface NameServerKeys {
  readonly address: string;
  readonly said: KeysKnown | Silence;
}

export interface KeyHolders {
  readonly seen: Survey;
  readonly members: readonly MemberKeys[];
  readonly nameServers: readonly NameServerKeys[];
}

/** @param fingerprints the keys that name servers are asked about */
export async function keyHolders(
  invocation: Invocation,
  fingerprints: readonly string[],
): Promise<KeyHolders> {
  const seen = await survey(invocation);
  const members = await mapBounded(seen.groups, GROUPS_AT_ONCE_MAX, ({ name, report }) =>
    Promise.all(report.members.map((member) => askMember(invocation, name, member))),
  );
  const listed = [...seen.nameServers, ...seen.groups.flatMap((each) => each.nameServers.flat())];
  const nameServers = await Promise.all(
    [...new Set(listed.map(({ address }) => address))].map(async (address) => {
      try {
        const { environment, timeoutMs } = invocation;
        return { address, said: await environment.askKeys(address, fingerprints, timeoutMs) };
      } catch (error) {
        if (!(error instanceof NameServerUnavailable)) throw error;
        return { address, said: { why: error.message.replace(`name server ${address}: `, '') } };
      }
    }),
  );
  return { seen, members: members.flat(), nameServers };
}

async function askMember(
  { client, signal, timeoutMs }: Invocation,
  brokerGroup: string,
  { nodeId, raftAddress, isJoining }: MemberReport,
): Promise<MemberKeys> {
  const node = { nodeId, raft: raftAddress, grpc: null, http: null };
  const member = { brokerGroup, nodeId, raftAddress, isJoining };
  const answer = await client().askNode(node, { kind: 'status' }, signal, timeoutMs);
  if (answer instanceof BrokerError) return { ...member, said: { why: answer.message } };
  const uses = await client().askNode(node, { kind: 'keyReport' }, signal, timeoutMs);
  if (uses instanceof BrokerError) return { ...member, said: { why: uses.message } };
  const { keyFile: file, certificate } = answer.status.security ?? {};
  return { ...member, said: { file, uses, certificate: certificate?.fingerprint } };
}

export function labelOf({ brokerGroup, nodeId }: MemberKeys): string {
  return `${brokerGroup}/${nodeId}`;
}

/** @throws the error of a broker group that has not answered, or NoNodesKnown */
export function requireAllGroups({ absence, silent }: Survey): void {
  const [error = absence] = silent.values();
  if (error !== null) throw error;
}
