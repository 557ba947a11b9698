/** Command blocks that name machines, default ports or /var/lib. They run unchanged on a private network. */
import { equal, match } from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { localShell, pageTests, type Shell } from '../../docs/run-blocks.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { javaLauncher } from '../helpers/foreign-programs.ts';
import type { Owner } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';

const pageTest = pageTests(import.meta.url);
const missing = whyNoContainers();
const INIT_ONE = 'mq-raft init --access-mode off --cluster-id c --voters n1=10.0.0.1:10912';
const BROKER = 'mq-raft-broker --config n1.yaml';

async function aSite(owner: Owner) {
  const site = await Site.open(owner);
  site.variables['MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES'] = String(8 * 2 ** 20);
  const shell: Shell = (line, exit) => site.run(1, line, exit);
  const useFirstNode = async (): Promise<void> => {
    site.variables['MQ_RAFT_ENDPOINTS'] = '10.0.0.1:10912';
    await site.until(1, 'mq-raft topic create orders');
  };
  return { site, shell, useFirstNode };
}

pageTest('docs/operations/groups.md', missing, async (owner, runNext) => {
  const { site, shell, useFirstNode } = await aSite(owner);
  await runNext(async (line) => {
    if (!line.startsWith('mq-raft-broker')) return shell(line);
    await Promise.all([1, 2, 3].map((n) => site.serve(n, line.replace('n1', `n${n}`))));
    return '';
  });
  await useFirstNode();
  await runNext(async (line) => {
    const output = await shell(line);
    const [start, machine] = /mq-raft-broker --node-id n(\d)[\s\S]*?--dir \S+/.exec(output) ?? [];
    if (start === undefined) return output;
    match(start, /--admin-from brokers/);
    await site.serve(Number(machine), start);
    return output;
  });
  match(await shell('mq-raft status'), /quorum 3 of 5/);
});

pageTest('docs/operations/restart.md', missing, async (owner, runNext) => {
  const { site, shell, useFirstNode } = await aSite(owner);
  await shell(`${INIT_ONE},n2=10.0.0.2:10912,n3=10.0.0.3:10912`);
  // Stand-ins for systemd and ssh: a loop restarts the broker that the script stops.
  const unit = (n: number) =>
    `while :; do mq-raft-broker --config n${n}.yaml & echo $! > 10.0.0.${n}.pid; wait; done`;
  site.install('ssh', '#!/bin/sh\necho "$1" >> restarted\nkill "$(cat "$1.pid")"\n');
  await Promise.all([1, 2, 3].map((n) => site.serve(n, unit(n))));
  await useFirstNode();
  await runNext(shell);
  equal(await shell('sort restarted'), '10.0.0.1\n10.0.0.2\n10.0.0.3\n');
});

pageTest('docs/operations/machines.md', missing, async (owner, runNext) => {
  const { site, shell, useFirstNode } = await aSite(owner);
  await shell(`${INIT_ONE},n2=10.0.0.2:10912,n3=10.0.0.3:10912`);
  await Promise.all([1, 2, 3].map((n) => site.serve(n, BROKER.replace('n1', `n${n}`))));
  await useFirstNode();
  await site.until(1, 'mq-raft machine drain 10.0.0.3 --dry-run');
  match(await runNext(shell), /drained/);
});

const CLUSTER_FILE = 'docs/operations/cluster-file.md';

pageTest(CLUSTER_FILE, missing, async (owner, runNext) => {
  const { site, shell } = await aSite(owner);
  const [, file = ''] = /```yaml\n([^`]*)```/.exec(readFileSync(CLUSTER_FILE, 'utf8')) ?? [];
  writeFileSync(join(site.cwd, 'cluster.yaml'), file);
  match(await runNext(shell), /broker-d/);
});

pageTest('docs/operations/backup.md', missing, async (owner, runNext) => {
  const { site, shell, useFirstNode } = await aSite(owner);
  await shell('mq-raft init --access-mode off --cluster-id c --voters n1=10.0.0.4:10912');
  await site.serve(4, BROKER);
  site.variables['MQ_RAFT_ENDPOINTS'] = '10.0.0.4:10912';
  await site.until(4, 'mq-raft topic create orders');
  await site.run(4, 'mq-raft send orders hello && mq-raft backup backups/monday');
  const output = await runNext(async (line) => {
    await shell(line);
    return shell(line.replace('--dry-run', ''));
  });
  const starts = output.match(/mq-raft-broker .*--admin-from brokers/g) ?? [];
  equal(starts.length, 3, output);
  await Promise.all(starts.map((line, at) => site.serve(at + 1, `${line} --access-mode off`)));
  await useFirstNode();
  match(await shell('mq-raft consume orders --group g --max 1'), /hello/);
});

pageTest('docs/access.md', missing, async (owner, runNext) => {
  const { site, shell, useFirstNode } = await aSite(owner);
  await runNext(shell);
  await site.serve(
    1,
    `${INIT_ONE} && ${BROKER} --access-mode local-admin --access-key-file access.key`,
  );
  await useFirstNode();
  await site.run(2, '! mq-raft topic create other');
  await site.run(2, 'MQ_RAFT_CREDENTIALS=access.key mq-raft topic create other');
  match(await runNext(shell), /10\.0\.0\.2/);
});

pageTest('docs/tls.md', missing, async (owner, runNext) => {
  const { site, shell } = await aSite(owner);
  await shell(`set -e; ${INIT_ONE} --namesrv 10.0.0.1:9876; openssl rand -hex 32 > key; mq-raft cert init
    mq-raft cert issue n1 --host mq1.example.com,10.0.0.1; mq-raft cert issue alice --role user
    cp mq-raft-ca/ca.crt mq-raft-ca/issued/*.pem .`);
  const tls =
    '--tls-cert n1.pem --tls-key n1.pem --tls-ca ca.crt --tls-client-auth nodes --tls-mode required';
  await site.serve(1, `mq-raft-namesrv --listen 10.0.0.1:9876 ${tls}`);
  await site.serve(1, `${BROKER} ${tls} --access-mode enforce --access-key-file key`);
  await site.until(
    1,
    'mq-raft user add alice --super --namesrv 10.0.0.1:9876 --ca ca.crt --credentials key',
  );
  match(await runNext((line) => site.run(2, line)), /LEADER[\s\S]*^mqraft_/m);
});

const java = await javaLauncher('5.2.2');
pageTest(
  'docs/protocol/grpc-v2.md',
  typeof java === 'string' ? java : missing,
  async (owner, runNext) => {
    const { site } = await aSite(owner);
    copyFileSync('docs/examples/java/HelloMessages.java', join(site.cwd, 'HelloMessages.java'));
    await site.start(1, 'mq-raft dev --json').written('stdout', /grpcEndpoints/);
    const online = localShell(owner, site.cwd, process.env);
    await runNext((line) =>
      line.startsWith('mvn')
        ? online(line)
        : site.start(1, line).written('stdout', /received .*mq-raft/, 90_000),
    );
  },
);

const COLLECTOR = `require("node:http").createServer((request, response) => {
  request.on("end", () => response.end("{}")).pipe(process.stdout);
}).listen(4318, () => console.log(JSON.stringify({ event: "ready" })))`;
const PRODUCER = `import("${new URL('../../../src/bin/library.js', import.meta.url)}").then(async ({ connect }) => {
  const mq = connect("10.0.0.1:8081");
  const traceparent = "00-${'a'.repeat(32)}-${'b'.repeat(16)}-01";
  await mq.send({ topic: "orders", body: "paid", properties: { traceparent } });
  await mq.close();
})`;
const MONITORING = 'docs/operations/monitoring.md';

pageTest(MONITORING, missing, async (owner, runNext) => {
  const scraped = await aSite(owner);
  await scraped.site.serve(1, `${INIT_ONE} && ${BROKER}`);
  await scraped.useFirstNode();
  await scraped.shell(
    'mq-raft send orders paid --count 41 && mq-raft consume orders --group billing --max 1',
  );
  await scraped.site.until(1, 'curl -s http://10.0.0.1:9910/metrics | grep billing');
  match(await runNext(scraped.shell), /^rocketmq_consumer_lag_messages.*billing.* 40$/m);

  const { site, shell, useFirstNode } = await aSite(owner);
  const [preload = ''] = /\/\/ tracing\.mjs[^`]+/.exec(readFileSync(MONITORING, 'utf8')) ?? [];
  writeFileSync(join(site.cwd, 'tracing.mjs'), preload);
  await shell(`${INIT_ONE} && echo {} > package.json`);
  const collector = await site.serve(1, `node -e '${COLLECTOR}'`);
  const online = localShell(owner, site.cwd, process.env);
  const output = await runNext(async (line) =>
    line.startsWith('npm') ? online(line) : (await site.serve(1, line)).stdout,
  );
  match(output, /"tracing\.on"/);
  await useFirstNode();
  await shell(`node -e '${PRODUCER}'`);
  await collector.written('stdout', /store orders/);
});
