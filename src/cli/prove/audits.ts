/** The broker's own checks, after the client's: its account must agree with the client's record, and its replicas with each other. */
import { countText } from '../../base/count-text.ts';
import type { ClusterAccount } from '../../client/cluster-account.ts';
import type { TopicTally } from '../../client/load/loader.ts';
import { parsedJson } from '../invocation/dev-record.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import { plural } from '../output/text.ts';
import type { OwnCluster } from './own-cluster.ts';
import type { Audit } from './verdict.ts';

export async function auditAccount(
  cluster: OwnCluster,
  tallies: () => readonly TopicTally[],
  nextTally: () => Promise<unknown>,
): Promise<Audit> {
  const differences: string[] = [];
  let storedCount = 0;
  // Consumers still run, so the broker's counts lie between two of ours.
  const before = tallies();
  const accounts: ClusterAccount[] = [];
  for (const { name } of before) accounts.push(await cluster.account(name));
  await nextTally();
  for (const [at, account] of accounts.entries()) {
    // Both tallies have the same topics.
    differences.push(...differencesOf(account, before[at]!, tallies()[at]!));
    storedCount += account.counts.stored;
  }
  return differences.length > 0
    ? { name: 'account', outcome: 'differs', text: differences.join('; ') }
    : { name: 'account', outcome: 'agrees', text: `agrees: ${countText(storedCount)} stored` };
}

export function differencesOf(
  { balanced, counts: { stored }, groups }: Pick<ClusterAccount, 'balanced' | 'counts' | 'groups'>,
  before: TopicTally,
  after: TopicTally,
): readonly string[] {
  const { name, type } = after;
  const consumed = groups.find(({ group }) => group === name)?.counts.acknowledged ?? 0;
  // A send that failed or was retried may have a copy that no consumer has got yet.
  const storedMax = after.copies + after.owed + after.unknown + after.retried;
  return [
    ...(balanced ? [] : [`${type} messages do not balance`]),
    ...(stored < before.copies + before.owed || stored > storedMax
      ? [`${stored} ${type} messages stored, the client counts ${after.copies + after.owed}`]
      : []),
    ...(consumed < before.confirmed || consumed > after.copies
      ? [`${consumed} ${type} messages consumed, the client counts ${after.confirmed}`]
      : []),
  ];
}

interface VerifyLine {
  readonly sound?: boolean;
  readonly equal?: boolean;
  readonly comparedAtIndex?: string | null;
  readonly nodes?: readonly {
    readonly id: string;
    readonly why?: string;
    readonly log?: { readonly damageCount: number };
    readonly derived?: { readonly outcome: string };
  }[];
}

export async function auditReplicas(cluster: OwnCluster): Promise<Audit> {
  const { exit, stderr, stdout } = await cluster.run('verify', '-o', 'json');
  const lines = stdout.split('\n').flatMap((line) => (parsedJson(line) as VerifyLine | null) ?? []);
  const nodes = lines.flatMap((line) => line.nodes ?? []);
  const damaged = nodes.filter(
    ({ derived, log }) => log?.damageCount || derived?.outcome === 'differs',
  );
  const audit = (outcome: Audit['outcome'], text: string): Audit => ({
    name: 'verify',
    outcome,
    text,
  });
  if (damaged.length > 0)
    return audit('differs', `damage on ${damaged.map(({ id }) => id).join(', ')}`);
  if (lines.some(({ equal }) => equal === false)) return audit('differs', 'the replicas differ');
  const silent = nodes.flatMap(({ id, why }) => (why === undefined ? [] : `${id}: ${why}`));
  if (exit !== CLI_EXIT.ok) return audit('unknown', silent.join('; ') || stderr.trim());
  if (lines.some(({ comparedAtIndex }) => comparedAtIndex === null))
    return audit('unknown', 'the replicas share no checkpoint');
  return audit('agrees', `${plural(nodes.length, 'replica')}, sound and equal`);
}
