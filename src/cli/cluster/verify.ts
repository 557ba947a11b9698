/** `mq-raft verify`: every replica reads its whole log again and is compared with the others. */

import type { Command } from 'commander';
import { assert } from '../../base/assert.ts';
import { parseSize } from '../../base/quantities.ts';
import type { LogIndex } from '../../base/units.ts';
import { clusterStatus, type MemberStatus } from '../../client/cluster-status.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import type { VerifyProgress, VerifyRun } from '../../protocol/nodes/verify.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { FEW_AT_ONCE, forEachGroup } from '../invocation/each-group.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import { Progress } from '../invocation/progress.ts';
import {
  comparisonOf,
  isSound,
  type NodeVerification,
  verifyJson,
  verifyProgressText,
  verifyText,
} from './verify-output.ts';

interface VerifyOptions {
  readonly rate: number | null;
  readonly node?: readonly string[];
  readonly skip?: 'derived';
}

export function addVerifyCommand(program: Command, run: Run): Command {
  return program
    .command('verify')
    .description('check the log and state of all replicas, and compare them, while they serve')
    .option(
      '--rate <size>',
      'bytes read per second on each node: 20M, 1G (default: unlimited)',
      rateOf,
    )
    .option('--node <id,...>', 'only these nodes: n1,n3', (text) => parseList('--node', text))
    .option('--skip <part>', 'derived: do not rebuild the state', skipOf)
    .addOption(brokerGroupOption())
    .addHelpText('after', HELP)
    .action((options: VerifyOptions, command: Command) =>
      forEachGroup(run, { ...FEW_AT_ONCE, usesClient: true })(command, (invocation) =>
        verify(invocation, options),
      ),
    );
}

async function verify(invocation: Invocation, options: VerifyOptions): Promise<CliExit> {
  const { environment, output, paint, signal, timeoutMs } = invocation;
  const { stdout, stderr, clock } = environment;
  const { brokerGroup } = invocation.brokerGroup;
  const [group] = (await clusterStatus(invocation.client(), signal, brokerGroup)).groups;
  assert(group !== undefined, 'a status has a group');
  const nodes = wantedNodes(group.nodes, options.node);
  const verifier = environment.openVerifier();
  const leader = group.nodes.find(({ nodeId }) => nodeId === group.leader);
  const checkpoint =
    leader === undefined ? null : await verifier.checkpoint(leader.raft, timeoutMs);
  const checkpointIndex = typeof checkpoint === 'number' ? checkpoint : null;
  if (checkpointIndex === null) {
    invocation.note(
      'no leader made a checkpoint: replicas are compared at the last one they share',
    );
  }
  const startedAtMs = clock.monotonicMs();
  const seen = new Map<string, VerifyProgress>();
  const progress = new Progress(stderr, clock, () =>
    verifyProgressText(seen, clock.monotonicMs() - startedAtMs),
  );
  const run = runOf(options, checkpointIndex);
  const refusals = new Map<string, string>();
  const verifications = await Promise.all(
    nodes.map(async ({ nodeId, raft, why }): Promise<NodeVerification> => {
      if (raft === '') return { nodeId, outcome: why };
      const onProgress = (each: VerifyProgress) => void seen.set(nodeId, each);
      try {
        return { nodeId, outcome: await verifier.run(raft, run, onProgress, signal) };
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        refusals.set(nodeId, error.message);
        return { nodeId, outcome: error.message };
      }
    }),
  ).finally(() => progress.stop());
  if (signal.aborted) throw new Interrupted();
  const comparison = comparisonOf(verifications);
  const tookMs = clock.monotonicMs() - startedAtMs;
  invocation.print(
    output === 'json'
      ? verifyJson(verifications, comparison, tookMs)
      : verifyText(verifications, comparison, stdout.columns, paint),
  );
  const hasVerdict = verifications.some(({ outcome }) => typeof outcome !== 'string');
  // Damage on a node that did answer matters more than a refusal by another.
  const admitted = verifications.filter(({ nodeId }) => !refusals.has(nodeId));
  if (hasVerdict && !isSound(admitted, comparison)) return CLI_EXIT.unhealthy;
  if (refusals.size > 0) throw forbidden(refusals);
  return hasVerdict ? CLI_EXIT.ok : CLI_EXIT.unknown;
}

function forbidden(refusals: ReadonlyMap<string, string>): CliError {
  return new CliError({
    exit: CLI_EXIT.refused,
    what: `verify: permission denied on ${[...refusals.keys()].sort().join(', ')}`,
    why: [...new Set(refusals.values())].join('\n'),
    todo: 'give the --credentials of a super user',
  });
}

function runOf({ rate, skip }: VerifyOptions, checkpointIndex: LogIndex | null): VerifyRun {
  return { bytesPerSecond: rate ?? null, skipsDerived: skip === 'derived', checkpointIndex };
}

function wantedNodes(
  nodes: readonly MemberStatus[],
  ids: readonly string[] | undefined,
): readonly MemberStatus[] {
  if (ids === undefined) return nodes;
  const unknown = ids.find((id) => nodes.every(({ nodeId }) => nodeId !== id));
  if (unknown === undefined) return nodes.filter(({ nodeId }) => ids.includes(nodeId));
  const known = nodes.map(({ nodeId }) => nodeId).join(', ');
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `There is no node ${unknown}`,
    why: `the nodes are ${known}`,
    todo: null,
  });
}

function rateOf(text: string): number {
  const bytes = parseSize(text);
  if (bytes !== null && bytes > 0) return bytes;
  throw usageError(`--rate '${text}' is not a size`, 'for example 500K, 20M or 1G');
}

function skipOf(text: string): 'derived' {
  if (text.toLowerCase() === 'derived') return 'derived';
  throw usageError(
    `--skip '${text}' is not a check that can be skipped`,
    'the only one is: derived',
  );
}

const HELP = `
The leader appends a checkpoint. Each node then reads its log from the device,
reports its checksum chain and state at the checkpoint, and rebuilds its state
in a scratch database to compare the rows. The cluster keeps serving. A node
that finds damage in its log repairs it from its peers.

Exit code 0 when everything asked for is good and equal, 8 when anything is not,
or a node does not answer, 6 when none does, 4 without the permission.
Offline: mq-raft log verify.

Examples:
  mq-raft verify
  mq-raft verify --rate 50M --skip derived
  mq-raft verify --node n3 -o json`;
