/** Three NATS JetStream servers that sync every write, with a user, and with TLS for clients and between the servers. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../src/io/node/ports.ts';
import { APP } from '../../test/interop/helpers/access-scene.ts';
import { aWorkingDirectory } from '../../test/interop/helpers/dev-process.ts';
import { Missing } from '../../test/interop/helpers/foreign-programs.ts';
import { HOST } from '../../test/interop/helpers/java-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { writeCertificates } from '../../test/interop/helpers/secured-sender.ts';
import { waitFor } from '../../test/interop/helpers/test-cluster.ts';
import { NODE_COUNT, type Servers } from './java-load.ts';

/** `*` stands for every subject without a dot, as the topics are. */
const PERMISSIONS = { publish: ['*', '$JS.>'], subscribe: ['_INBOX.>'] };

/** @throws Missing */
export async function startNats(owner: Owner): Promise<Servers & { readonly caPath: string }> {
  if (spawnSync('nats-server', ['--version']).status !== 0) throw new Missing('needs nats-server');
  const directory = aWorkingDirectory(owner);
  const { pemPath, caPath } = writeCertificates(directory);
  const tls = { cert_file: pemPath, key_file: pemPath, ca_file: caPath };
  const ports = await freePorts(HOST, 2 * NODE_COUNT);
  const routePorts = ports.slice(NODE_COUNT);
  const routes = routePorts.map((each) => `nats://${HOST}:${each}`);
  const servers = routePorts.map((routePort, at) => {
    // NatsClient.java finds the leader's port in its name.
    const name = String(ports[at]);
    const path = join(directory, name);
    const config = {
      server_name: name,
      listen: `${HOST}:${name}`,
      log_file: `${path}.log`,
      tls,
      authorization: {
        users: [{ user: APP.user, password: APP.secret, permissions: PERMISSIONS }],
      },
      jetstream: { store_dir: path, sync_interval: 'always' },
      cluster: { name: 'bench', listen: `${HOST}:${routePort}`, routes, tls },
    };
    writeFileSync(`${path}.json`, JSON.stringify(config, null, 1));
    writeFileSync(config.log_file, '');
    const child = spawn('nats-server', ['--config', `${path}.json`], { stdio: 'inherit' });
    const exited = once(child, 'exit');
    owner.after(async () => {
      child.kill('SIGKILL');
      await exited;
    });
    return { pid: child.pid!, logPath: config.log_file }; // `exited` rejects if it did not start
  });
  const hasLeader = () =>
    servers.some(({ logPath }) => /new .*metadata leader/.test(readFileSync(logPath, 'utf8')));
  await waitFor('a JetStream leader', async () => hasLeader() || null);
  return { address: `${HOST}:${ports[0]}`, caPath, pids: servers.map(({ pid }) => pid) };
}
