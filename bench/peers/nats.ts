/** Three NATS JetStream servers. When they sync every write, they are the fastest peer with our promise. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/io/node/ports.ts';
import { waitFor } from '../../test/interop/helpers/test-cluster.ts';
import { type LoadPlan, type LoadResult, runLoad } from '../load.ts';
import { cpuSecondsOf } from '../process-stats.ts';
import { NatsClient } from './nats-client.ts';
import { NODE_COUNT } from './peer.ts';

const HOST = '127.0.0.1';
const STREAM = { name: 'bench', subjects: ['bench'], storage: 'file', num_replicas: NODE_COUNT };

export interface NatsResult extends LoadPlan, LoadResult {
  readonly cpuMicrosPerMessage: number;
}

export interface Nats {
  readonly version: string;
  readonly pids: readonly number[];
  measure(plan: LoadPlan): Promise<NatsResult>;
}

/** @returns null when `nats-server` is not on the PATH */
export async function withNats<T>(
  { bodySizeBytes, syncsAlways }: { readonly bodySizeBytes: number; readonly syncsAlways: boolean },
  use: (nats: Nats) => Promise<T>,
): Promise<T | null> {
  const { status, stdout } = spawnSync('nats-server', ['--version'], { encoding: 'utf8' });
  if (status !== 0) return null;
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-nats-'));
  const ports = await freePorts(HOST, 2 * NODE_COUNT);
  const routePorts = ports.slice(NODE_COUNT);
  const servers = routePorts.map((_, at) =>
    startServer({ directory, routePorts, syncsAlways }, ports[at]!, routePorts[at]!),
  );
  const pids = servers.map(({ child }) => child.pid!);
  const cpuSeconds = () => pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
  let client: NatsClient | null = null;
  try {
    await waitFor(
      'a JetStream leader',
      async () => servers.some((each) => each.hasLeader()) || null,
    );
    const leader = await NatsClient.open(await createStream(ports[0]!));
    client = leader;
    const body = 'm'.repeat(bodySizeBytes);
    const measure = async (plan: LoadPlan): Promise<NatsResult> => {
      const before = cpuSeconds();
      let sentCount = 0;
      const load = await runLoad(plan, async () => {
        const reply = await leader.request(STREAM.name, body);
        if (/"error"|"duplicate"/.test(reply)) throw new Error(`NATS answered ${reply}`);
        sentCount++;
      });
      return {
        ...plan,
        ...load,
        cpuMicrosPerMessage: ((cpuSeconds() - before) * 1e6) / sentCount,
      };
    };
    return await use({ version: stdout.trim(), pids, measure });
  } finally {
    client?.close();
    for (const { child } of servers) child.kill('SIGKILL');
    await Promise.all(servers.map(({ exited }) => exited));
    rmSync(directory, { recursive: true });
  }
}

interface Group {
  readonly directory: string;
  readonly routePorts: readonly number[];
  readonly syncsAlways: boolean;
}

/** A server is named after its client port. */
function startServer(
  { directory, routePorts, syncsAlways }: Group,
  port: number,
  routePort: number,
) {
  const path = join(directory, String(port));
  const routes = routePorts.map((each) => `nats://${HOST}:${each}`);
  const config = {
    server_name: String(port),
    listen: `${HOST}:${port}`,
    log_file: `${path}.log`,
    jetstream: { store_dir: path, ...(syncsAlways && { sync_interval: 'always' }) },
    cluster: { name: 'bench', listen: `${HOST}:${routePort}`, routes },
  };
  writeFileSync(`${path}.json`, JSON.stringify(config, null, 1));
  writeFileSync(config.log_file, '');
  const child = spawn('nats-server', ['--config', `${path}.json`], { stdio: 'inherit' });
  const hasLeader = () => /new .*metadata leader/.test(readFileSync(config.log_file, 'utf8'));
  return { child, hasLeader, exited: once(child, 'exit') };
}

/** @returns the client port of the stream's leader */
async function createStream(port: number): Promise<number> {
  const client = await NatsClient.open(port);
  try {
    return await waitFor('a stream', async () => {
      const reply = await client.request(
        `$JS.API.STREAM.CREATE.${STREAM.name}`,
        JSON.stringify(STREAM),
      );
      return Number(/"leader":"(\d+)"/.exec(reply)?.[1]) || null;
    });
  } finally {
    client.close();
  }
}
