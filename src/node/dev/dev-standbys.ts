/** The standbys of a local cluster join their groups as any new member does: with a token from `member add`. */
import { NodeId } from '../../base/units.ts';
import { CliError } from '../../cli/invocation/cli-error.ts';
import type { DevNodeRecord } from '../../cli/invocation/dev-record.ts';
import { CLI_EXIT } from '../../cli/invocation/exit-codes.ts';
import type { AdminClient } from '../../client/admin-client.ts';
import type { KnownNode } from '../../client/node-directory.ts';
import type { Clock } from '../../io/clock.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { setNodeSigner } from '../../io/node-channel.ts';
import { pause } from '../../io/pause.ts';
import { AdminError, NO_OPTIONS } from '../../protocol/admin/admin.ts';
import { signedHeaders } from '../../protocol/security/signature.ts';
import { readBootstrapRecord } from '../../store/log/startup/founding-file.ts';
import { readKeyFile } from '../process/key-watcher.ts';
import { type DevPlan, isFounder } from './plan.ts';

/** A new group first elects a leader and pins its stores. */
const ADD_TIMEOUT_MS = 60_000;
const ADD_PAUSE_MS = 100;

export interface StandbyWorld {
  readonly clock: Clock;
  readonly interrupted: AbortSignal;
  openAdmin(nodes: readonly KnownNode[]): AdminClient;
}

/** The brokers inherit the environment. If it gives them a cluster key, this process needs the key too. */
export function signAsOperator(
  variables: Readonly<Record<string, string | undefined>>,
  clock: Clock,
): void {
  const path = variables['MQ_RAFT_BROKER_ACCESS_KEY_FILE'];
  if (!path) return;
  const [{ operator }] = readKeyFile(path).keys;
  setNodeSigner(() => signedHeaders(operator, clock.wallMs()));
}

export async function standbysToJoin({ nodes }: DevPlan): Promise<readonly DevNodeRecord[]> {
  const joiners: DevNodeRecord[] = [];
  for (const node of nodes.filter((each) => !isFounder(each))) {
    if ((await readBootstrapRecord(new NodeDisk(), node.dir))?.group == null) joiners.push(node);
  }
  return joiners;
}

/** @returns the node's token; null after Ctrl-C @throws CliError */
export async function addStandby(
  node: DevNodeRecord,
  plan: DevPlan,
  world: StandbyWorld,
): Promise<string | null> {
  const { clock, interrupted } = world;
  const founders = plan.nodes.filter((each) => each.group === node.group && isFounder(each));
  const admin = world.openAdmin(founders.map((each) => ({ ...each, nodeId: each.id })));
  const untilMs = clock.monotonicMs() + ADD_TIMEOUT_MS;
  try {
    for (;;) {
      const outcome = await askForToken(admin, node);
      if ('token' in outcome) return outcome.token;
      if (clock.monotonicMs() > untilMs || outcome.isFinal) {
        const [what, todo] = [`${node.id} cannot become a standby`, 'start over with --wipe'];
        throw new CliError({ exit: CLI_EXIT.failure, what, why: outcome.why, todo });
      }
      if (!(await pause(clock, ADD_PAUSE_MS, interrupted))) return null;
    }
  } finally {
    admin.close();
  }
}

async function askForToken(
  admin: AdminClient,
  { id, raft: raftAddress }: DevNodeRecord,
): Promise<{ token: string } | { why: string; isFinal?: boolean }> {
  const standby = { nodeId: NodeId(id), raftAddress, isStandby: true, region: 'standby' };
  const options = { ...NO_OPTIONS, actor: 'mq-raft dev' };
  const { signal } = new AbortController();
  try {
    const response = await admin.change({ kind: 'add', ...standby }, options, { signal });
    if (response.kind === 'changed')
      return response.ticket ?? { why: 'it has joined before', isFinal: true };
    const checks = response.kind === 'refused' ? response.checks : [];
    const failed = checks.filter(({ verdict }) => verdict === 'failed');
    return { why: failed.map(({ observed }) => observed).join('; ') };
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return { why: error.message, isFinal: error.code === 'forbidden' };
  }
}
