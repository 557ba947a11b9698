/** The manual on Debian machines with systemd, ssh and sudo. Every command comes from a page or from the program's output. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { blocksRunBy, runBlock } from '../../docs/run-blocks.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { DebianSite, prepareDebian, whyNoSystemd } from './systemd/debian-site.ts';
import { BROKER_HOSTS, foundIn, Operator } from './systemd/operator.ts';

const DEPLOY = 'docs/operations/deploy.md';
const MACHINES = 'docs/operations/machines.md';
const PRODUCTION = 'docs/operations/production.md';
const PROVE = 'docs/operations/prove.md';
const RESTART = 'docs/operations/restart.md';
const ARCHIVER_HOST = '10.0.0.9';
const [LIST_UNITS, OWN_CONFIGURATION] = blocksRunBy(import.meta.url, DEPLOY);

const skip = whyNoSystemd() ?? false;

/** A failure shows the end of each machine's journal. */
function onMachines(
  name: string,
  hosts: readonly string[],
  scenario: (operator: Operator) => Promise<void>,
): void {
  test(name, { skip }, async () => {
    await prepareDebian();
    await owning(async (owner) => {
      const site = await DebianSite.open(owner, hosts);
      await scenario(new Operator(site)).catch(async (cause: Error) => {
        const journals = `for host in ${hosts.join(' ')}; do ssh root@$host journalctl -u 'mq-raft*' | grep -v '"level":"info"' | tail -n 15; done`;
        const { stdout } = await site.start(journals).end();
        throw new Error(`${cause.message}\n${stdout}`, { cause });
      });
    }, 2 * LONG_BODY_TIMEOUT_MS);
  });
}

onMachines('a rolling restart fails no send', BROKER_HOSTS, async (operator) => {
  const { run } = operator.site;
  const init = foundIn(PRODUCTION, /mq-raft init --production --(.*\\\n)*.*/);
  await operator.follow(await run(`${init} --groups 2 --data-dir /srv/mq-raft`), 5);
  match(await runBlock(run, DEPLOY, LIST_UNITS!), /(^mq-raft\S+ +loaded active .*\n){4}/m);
  const sender = await operator.startSender();
  const before = await operator.ofBrokers('InvocationID');

  await run(foundIn(RESTART, /mq-raft rolling-restart --command .*/));

  const after = await operator.ofBrokers('InvocationID');
  equal(new Set([...before, ...after]).size, 12);
  deepEqual(await operator.ofBrokers('NRestarts'), Array(6).fill('0'));
  await operator.assertStored(await sender.stop());
  match(await run('ssh root@10.0.0.1 journalctl -t mq-raft-broker-2'), /"event":"ready"/);
});

onMachines('the servers return after a reboot and a stop', BROKER_HOSTS, async (operator) => {
  const { site } = operator;
  await operator.createCluster();
  const sender = await operator.startSender();
  const running = () => Promise.all(BROKER_HOSTS.map((host) => operator.runningOn(host)));
  const installed = await running();
  equal(installed.flat().length, 8);
  const assertAllBack = async (): Promise<void> => {
    await operator.healthy();
    deepEqual(await running(), installed);
  };

  await site.reboot('10.0.0.1');
  await assertAllBack();
  const lastBoot = await site.run('ssh root@10.0.0.1 journalctl -b -1 -o cat -u "mq-raft*"');
  equal(lastBoot.match(/^mq-raft-\S+service: Deactivated successfully/gm)?.length, 3, lastBoot);
  const sent = await sender.stop();

  // The third machine has no name server.
  const [stop, start] = [/sudo systemctl stop [^`]*/, /sudo systemctl start [^`]*/];
  for (const host of BROKER_HOSTS) await site.shellOn(host)(foundIn(RESTART, stop));
  deepEqual(await running(), [[], [], []]);
  for (const host of BROKER_HOSTS) await site.shellOn(host)(foundIn(RESTART, start));
  await assertAllBack();

  await site.run(foundIn(MACHINES, /mq-raft machine restart [^`]*/));

  for (const host of BROKER_HOSTS) await site.power(host, 'off');
  for (const host of BROKER_HOSTS) await site.power(host, 'on');
  await assertAllBack();
  await operator.assertStored(sent);
});

onMachines('prove passes with the commands of the manual', BROKER_HOSTS, async (operator) => {
  await operator.createCluster();
  operator.write('machines.yaml', foundIn(PROVE, /^kill: ssh [^`]*/m));
  operator.write('restore.sh', foundIn(PROVE, /^#!\/bin\/sh\n[^`]*/m), 0o755);
  const flag = foundIn(PROVE, /--commands machines\.yaml/);

  // The rate skips the search for the highest one.
  const output = await operator.site.run(`mq-raft prove ${flag} --rate 50 --yes`);

  for (const fault of ['kill', 'pause', 'cut off', 'cut the power of'])
    match(output, new RegExp(`${fault} 10\\.0\\.0\\.\\d \\(leader\\)`));
  match(output, /^PASSED: /m);
  await operator.healthy();
});

onMachines(
  'a retired broker stays down, and a new disk and an archiver come up',
  [...BROKER_HOSTS, ARCHIVER_HOST],
  async (operator) => {
    const { site } = operator;
    await operator.createCluster();

    operator.edit('count: 2', 'count: 1');
    await operator.follow(await site.run('mq-raft cluster apply cluster.yaml --prune --yes'), 3);
    const sent = await (await operator.startSender()).stop();

    // With an empty disk the broker is refused, and systemd leaves it down.
    const third = site.shellOn('10.0.0.3');
    await third('sudo systemctl stop mq-raft-brokers.target');
    await third('sudo find /var/lib/mq-raft -mindepth 1 -delete');
    await third('sudo systemctl start mq-raft-brokers.target');
    await site.until('ssh 10.0.0.3 systemctl is-failed mq-raft-broker');
    deepEqual(await operator.of('10.0.0.3', 'mq-raft-broker', 'ExecMainStatus'), ['80']);
    operator.edit('n3: ', 'n4: ');
    await operator.apply('mq-raft cluster apply cluster.yaml --prune --yes', 1);

    const archive = '/var/lib/mq-raft/archive';
    operator.edit('settings:', `archiver: ${ARCHIVER_HOST}\nsettings:\n  archive: ${archive}`);
    await operator.apply('mq-raft cluster apply cluster.yaml', 1);

    for (const host of ['10.0.0.3', ARCHIVER_HOST]) await site.reboot(host);
    await operator.healthy();
    deepEqual(await operator.runningOn('10.0.0.3'), ['mq-raft-broker.service']);
    await site.run('mq-raft send orders last');
    await site.until(
      `ssh ${ARCHIVER_HOST} sudo mq-raft archive export ${archive} orders --key-file /etc/mq-raft-archive/archive.key | grep '"last"'`,
    );
    await operator.assertStored([...sent, 'last']);
  },
);

onMachines('the files in deploy/systemd run a single broker', ['10.0.0.1'], async (operator) => {
  const { site } = operator;
  const shell = site.shellOn('10.0.0.1');
  const mqRaft = 'mq-raft --namesrv 10.0.0.1:9876';
  const restart = 'sudo systemctl restart mq-raft-brokers.target';
  await runBlock(shell, DEPLOY, OWN_CONFIGURATION!);
  await site.until(`ssh 10.0.0.1 ${mqRaft} topic create orders`);
  await shell(`${mqRaft} send orders first`);

  await shell(foundIn(RESTART, /sudo systemctl enable [^`]*\.socket/));
  await shell(restart);
  const assertHoldsPort = async (): Promise<void> => {
    const listeners = 'ssh 10.0.0.1 sudo ss -Hltnp sport = :8081';
    await site.until(`${listeners} | grep -E 'users:\\(\\(.*\\),\\(.*"systemd",pid=1,'`);
  };
  await assertHoldsPort();
  const socket = await operator.of('10.0.0.1', 'mq-raft-broker.socket', 'InvocationID');
  await shell(restart);
  deepEqual(await operator.of('10.0.0.1', 'mq-raft-broker.socket', 'InvocationID'), socket);

  // A client's connection waits for the broker, and starts it.
  await shell('sudo systemctl stop mq-raft-brokers.target');
  await site.run(operator.sendLine('10.0.0.1:8081', 'second'));

  await site.reboot('10.0.0.1');
  await assertHoldsPort();
  await site.until(`ssh 10.0.0.1 ${mqRaft} topic describe orders`);
  const consumed = await shell(`${mqRaft} consume orders --group all --until-empty`);
  ok(consumed.includes('first') && consumed.includes('second'), consumed);

  await shell('echo "no-such-key: 1" | sudo tee -a /etc/mq-raft/broker.yaml');
  await shell(restart);
  await site.until('ssh 10.0.0.1 systemctl is-failed mq-raft-broker');
  deepEqual(await operator.of('10.0.0.1', 'mq-raft-broker', 'ExecMainStatus'), ['78']);
  deepEqual(await operator.of('10.0.0.1', 'mq-raft-broker', 'NRestarts'), ['0']);
});
