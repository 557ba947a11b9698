/** The manual's shared name, with two broker groups on three machines and an official client that needs it. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { whyNoContainers } from '../helpers/containers.ts';
import { pythonProgram } from '../helpers/foreign-programs.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';
import { makeServers, printedLines } from '../helpers/site-servers.ts';

const PAGE = 'docs/operations/groups.md';
const CONSUMER = fileURLToPath(
  new URL('../../../../test/interop/programs/python/late_acks.py', import.meta.url),
);
const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const OPERATOR = 8;
const MESSAGE_COUNT = 32;

async function scenario(owner: Owner, python: string): Promise<void> {
  const site = await Site.open(owner, [1, 2, 3, OPERATOR]);
  const run = (line: string) => site.run(OPERATOR, line);
  // Without `multi on`, the resolver takes only the first line of a name.
  appendFileSync(join(site.cwd, 'hosts'), HOSTS.map((host) => `${host} mq.example.com\n`).join(''));
  site.variables['RESOLV_MULTI'] = 'on';
  // gRPC's own resolver takes all A records of a name from DNS, but only one line from the hosts file.
  site.variables['GRPC_DNS_RESOLVER'] = 'native';
  site.variables['MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES'] = String(8 * 2 ** 20);
  makeServers(site, HOSTS);
  const groups = /```yaml\n([^`]*shared-name[^`]*)```/.exec(readFileSync(PAGE, 'utf8'))?.[1];
  writeFileSync(
    join(site.cwd, 'cluster.yaml'),
    `cluster: pay\nname-servers: [10.0.0.2, 10.0.0.3]\n${groups}`,
  );
  for (const line of printedLines(await run('mq-raft cluster apply cluster.yaml --no-wait')))
    await run(line);
  await run('mq-raft cluster apply cluster.yaml && mq-raft context use pay');
  await run('mq-raft topic create orders && echo 0123456789abcdef > secret');
  await run('mq-raft user add shop --super --secret-file secret');
  await run(`mq-raft send orders paid --count ${MESSAGE_COUNT}`);

  const trusting = 'GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=pay/ca/ca.crt';
  const consumer = site.start(
    OPERATOR,
    `${trusting} ${python} ${CONSUMER} mq.example.com:8081 "$(cat secret)" ${MESSAGE_COUNT}`,
  );
  await consumer.written('stdout', /received/);
  const peers = await run("ss -Htn state established '( dport = 8081 or dport = 14302 )'");
  const [, delivering] = /(10\.0\.0\.\d)\]?:14302/.exec(peers) ?? [];
  await run(`ssh ${delivering} systemctl kill mq-raft-brokers.target && touch killed`);
  const { code, stdout } = await consumer.end(LONG_BODY_TIMEOUT_MS);
  equal(code, 0, stdout);
  const { queues } = JSON.parse(await run('mq-raft group describe billing -o json')).group;
  deepEqual(new Set(queues.map(({ lag }: { lag: string }) => lag)), new Set(['0']));

  await run('mq-raft add n4-b --addr 10.0.0.8:14102 --broker-group broker-b --allow slowDisk');
  match(
    await run('cat pay/mq-raft-n4-b/broker.yaml'),
    /^advertise-grpc: mq.example.com:14302\nadvertise-remoting: 10.0.0.8:14420$/m,
  );
}

const program = await pythonProgram();
test(
  'a Python consumer with TLS acknowledges in all broker groups after the delivering machine has died',
  { skip: whyNoContainers() ?? (typeof program === 'string' && program) },
  () => owning((owner) => scenario(owner, typeof program === 'string' ? '' : program.command[0])),
);
