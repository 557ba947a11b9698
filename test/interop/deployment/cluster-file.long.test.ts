/** Broker groups that share machines, from their creation to a second region, by the manual: only cluster.yaml is edited, under load and with security on. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { commandBlocksOf } from '../../docs/pages.ts';
import { blocksRunBy, runBlock, type Shell } from '../../docs/run-blocks.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';
import { makeServers, printedLines } from '../helpers/site-servers.ts';

const PAGE = 'docs/operations/cluster-file.md';
const PRODUCTION = 'docs/operations/production.md';
const CLIENTS = `node ${fileURLToPath(new URL('../helpers/production-clients.js', import.meta.url))}`;
const OPERATOR = 8;
const MACHINES = [1, 2, 3, 4, 8, 9, 11, 12, 13];
const EAST = { n1: 1, n2: 2, n5: 4 };
const BROKERS = 'mq-raft-brokers.target';

const ARCHIVE = 'servers/10.0.0.9/var-lib/mq-raft/archive';
const EXPORT = `mq-raft archive export ${ARCHIVE} orders --key-file payments/archive.key`;

const CONSUME = 'mq-raft consume orders --group all -o json';

const hostOf = (machine: number): string => `10.0.0.${machine}`;

/** Parts of a diff are separated by ` ...`. */
function edited(text: string, diff: string): string {
  return diff.split(' ...\n').reduce((result, part) => {
    const without = (sign: string) =>
      part.replace(new RegExp(`^\\${sign}.*\n`, 'gm'), '').replace(/^./gm, '');
    ok(result.includes(without('+')), `the file lacks:\n${without('+')}`);
    return result.replace(without('+'), without('-'));
  }, text);
}

class Operator {
  readonly site: Site;
  readonly run: Shell;
  readonly blocks = [...blocksRunBy(import.meta.url, PAGE)];
  readonly #edits = [...readFileSync(PAGE, 'utf8').matchAll(/^```(yaml|diff)\n([^`]*)```/gm)];
  readonly #path: string;

  constructor(site: Site) {
    this.site = site;
    this.run = (line, exit) => site.run(OPERATOR, line, exit);
    this.#path = join(site.cwd, 'cluster.yaml');
    site.variables['MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES'] = String(8 * 2 ** 20);
    makeServers(site, MACHINES.map(hostOf));
  }

  edit(): void {
    const [, kind, whole = ''] = this.#edits.shift()!;
    // Half as many processes show the same.
    const text = whole.replace(/(?<=count: )\d+/g, (count) => String(Number(count) / 2));
    writeFileSync(
      this.#path,
      kind === 'yaml' ? text : edited(readFileSync(this.#path, 'utf8'), text),
    );
  }

  next(shell: Shell = this.run): Promise<string> {
    return runBlock(shell, PAGE, this.blocks.shift()!);
  }

  /** Runs the page's next block, and the install lines while `apply` waits. */
  async applyNext(lineCount: number): Promise<void> {
    await this.next(async (line) => {
      if (!line.includes(' apply ')) return this.run(line);
      // The speed of this machine's disk is not the subject.
      const apply = this.site.start(OPERATOR, `${line} --allow slowDisk`);
      const lines = printedLines(await apply.written('stdout', /install\.sh.*\n\n/));
      equal(lines.length, lineCount);
      for (const install of lines) await this.run(install);
      const { code, stdout } = await apply.end(LONG_BODY_TIMEOUT_MS);
      equal(code, 0, stdout);
      return stdout;
    });
    match(
      await this.run('mq-raft cluster apply cluster.yaml'),
      /^nothing to do[^\n]*\n(warning: .* too small.*\n)*$/,
    );
  }

  /** By broker group. Other checks depend on this machine's speed. */
  async verdicts(id: string, flags = ''): Promise<readonly string[]> {
    const output = await this.run(`mq-raft check -o json ${flags} || [ $? = 8 ]`);
    return (output.match(/^\{.*/gm) ?? []).flatMap((line) =>
      JSON.parse(line).checks.flatMap((each: { id: string; verdict: string }) =>
        each.id === id ? each.verdict : [],
      ),
    );
  }
}

/** The name server of the second region is left out of the file, of the brokers and of a context in turn. */
async function assertChecksNameServers(operator: Operator): Promise<void> {
  const { run, site } = operator;
  const until = (verdict: string) =>
    site.until(
      OPERATOR,
      `[ "$(mq-raft check -o json | grep -c '"standbyNameServer","verdict":"${verdict}"')" = 2 ]`,
    );
  await until('ok');
  deepEqual(await operator.verdicts('contextNameServer'), ['ok', 'ok']);
  const identity = '--ca payments/ca/ca.crt --credentials payments/ca/issued/admin.pem';
  await run(`mq-raft context add east --namesrv 10.0.0.1:9876 ${identity}`);
  deepEqual(await operator.verdicts('contextNameServer', '--context east'), ['failed', 'failed']);
  await run('mq-raft check --context east', 8);

  await run("sed 's/, 10.0.0.11]/]/' cluster.yaml > less.yaml");
  match(
    await run('mq-raft cluster apply less.yaml'),
    /kept without --prune: name server 10.0.0.11:9876/,
  );
  await run('mq-raft cluster apply less.yaml --prune');
  await until('failed');
  await run('mq-raft cluster apply cluster.yaml');
  await until('ok');
}

/** Through a replacement, a drill and a failover. */
async function assertArchived({ run, site }: Operator, bodies: readonly string[]): Promise<void> {
  await site.until(OPERATOR, "[ $(mq-raft status | grep -c ' 0 s and 0 entries behind') = 2 ]");
  await site.until(OPERATOR, `[ $(${EXPORT} | grep -c '"after') = 1 ]`);
  match(await run('cat servers/10.0.0.9/var-lib/mq-raft-archive.log'), /it has failed over/);
  match(
    await run(
      `mq-raft archive verify ${ARCHIVE} --cluster --public-key payments/archive-signing.pub`,
    ),
    /intact/,
  );
  const exported = await run(EXPORT);
  deepEqual(
    bodies.filter((body) => body.startsWith('last') && !exported.includes(JSON.stringify(body))),
    [],
  );
  const id = /"messageId":"(\w+)".*"body":"last/.exec(exported)?.[1];
  match(
    await run(`mq-raft archive find ${ARCHIVE} ${id} --key-file payments/archive.key`),
    /a site failover lost it/,
  );
  const restore = `mq-raft restore ${ARCHIVE} --key-file payments/archive.key --group broker-a --rejoin`;
  await run(`${restore} --to restored --node r1=10.0.0.8:10912`);
}

/** With messages of a plain topic and queues of an ordered one in it. */
async function retireThird(operator: Operator): Promise<void> {
  const { run, site } = operator;
  await run('mq-raft topic move ledger --to broker-c --queues 0-3');
  operator.edit();
  await operator.next(async (line) => {
    const apply = site.start(OPERATOR, line);
    await apply.written('stdout', /retire broker-c/);
    await run('mq-raft cluster retire broker-c --allow-duplicates --yes --no-wait');
    // While the sender runs, the topic is never empty.
    const consumer = site.start(OPERATOR, `echo $$ > consumer.pid; exec ${CONSUME} > consumed`);
    const { code, stdout } = await apply.end(LONG_BODY_TIMEOUT_MS);
    equal(code, 0, stdout);
    await run('kill $(cat consumer.pid)');
    await consumer.end();
    const lines = printedLines(stdout);
    equal(lines.length, 3, stdout);
    for (const stop of lines) await run(stop);
    return stdout;
  });
  match(
    await run(
      "sed 's/count: 2/count: 3/' cluster.yaml > more.yaml; mq-raft cluster apply more.yaml --dry-run",
    ),
    /1\. create broker group broker-d with n1-d,/,
  );
}

/** The retired broker group, the replaced machine and the replaced disk. */
async function assertRevoked({ run, site }: Operator): Promise<void> {
  const gone = ['a/n3', 'a/n4', 'b/n3-b', 'b/n4-b', 'c/n1-c', 'c/n2-c', 'c/n3-c'];
  await site.until(
    OPERATOR,
    `[ $(mq-raft cert list | tee listed | grep -c '^revoked') -ge ${gone.length} ] || ! cat listed`,
  );
  const { revoked } = JSON.parse(await run('mq-raft cert list -o json'));
  deepEqual(
    revoked.map(({ name }: { name: string }) => name).sort(),
    gone.map((name) => `broker-${name}`),
  );
}

/** Voters, standbys, name servers and the archiver get each of the three files by the printed line. */
async function rotateKey({ run }: Operator): Promise<void> {
  await run("cp payments/access.key stolen.key && echo 'key-generation: 2' >> cluster.yaml");
  for (let said = ''; !said.includes('done: cluster payments matches');) {
    said = await run('mq-raft cluster apply cluster.yaml --yes --no-wait 2>&1');
    for (const line of said.match(/(?<=^ *)(for host|ssh) .*/gm) ?? []) await run(line);
  }
  equal((await run('mq-raft key show')).match(/broker-\S+ +\w{8} +2 /g)?.length, 12);
  match(await run('mq-raft user list --credentials stolen.key 2>&1 || :'), /different cluster key/);
}

async function scenario(owner: Owner): Promise<void> {
  const operator = new Operator(await Site.open(owner, MACHINES));
  const { run, site } = operator;
  operator.edit();
  // It is interrupted before any machine is up, and resumed.
  equal(printedLines(await run('mq-raft cluster apply cluster.yaml --no-wait')).length, 3);
  await operator.applyNext(3);
  const firstMessages = commandBlocksOf(readFileSync(PRODUCTION, 'utf8'))[1]!;
  await runBlock(run, PRODUCTION, firstMessages);
  match(await run('mq-raft cluster settings get retention-hours'), /168 +cluster/);
  match(await run('mq-raft topic create ledger --type fifo'), /16 fixed queues/);
  const endpoints = [1, 2, 11, 12].map((machine) => `${hostOf(machine)}:8081`).join(';');
  const sender = site.start(
    OPERATOR,
    `${CLIENTS} send payments/ca/ca.crt "$(cat shop.secret)" load '${endpoints}'`,
  );
  await sender.written('stdout', /-1\n/);

  operator.edit();
  await operator.applyNext(3);
  await retireThird(operator);

  await run(`ssh 10.0.0.3 systemctl kill ${BROKERS}`);
  operator.edit();
  match(
    await run('mq-raft cluster apply cluster.yaml', 4),
    /line 10: n4 would replace n3 in broker-a, which needs --prune/,
  );
  await operator.applyNext(1);

  await run(`ssh 10.0.0.4 'systemctl kill ${BROKERS}; rm -r /var/lib/mq-raft/*'`);
  await site.until(
    OPERATOR,
    "{ mq-raft cluster apply cluster.yaml; [ $? = 8 ]; } | grep 'machine 10.0.0.4: no answer from n4, n4-b'",
  );
  operator.edit();
  await operator.applyNext(1);

  operator.edit();
  await operator.applyNext(1);

  operator.edit();
  await operator.applyNext(4);
  await assertChecksNameServers(operator);
  await rotateKey(operator);
  await assertRevoked(operator);
  await operator.next(async (line) => {
    const output = await run(`${line} --allow slowDisk`);
    if (line.includes('west'))
      match(
        await run('mq-raft cluster apply cluster.yaml', 4),
        /n1 is a standby of broker-a.*--to east/,
      );
    return output;
  });

  // The link fails first, so that the standbys of both broker groups lack acknowledged messages.
  for (const machine of [11, 12, 13]) await run(`ssh ${hostOf(machine)} ip link set eth0 down`);
  for (const brokerGroup of ['broker-a', 'broker-b']) {
    await run(
      `mq-raft send orders last --count 3 --broker-group ${brokerGroup} --namesrv 10.0.0.1:9876 --ca payments/ca/ca.crt --credentials payments/access.key`,
    );
  }
  await site.until(OPERATOR, `[ $(${EXPORT} | grep -c '"last') = 6 ]`);
  await run('mkdir old');
  for (const [nodeId, machine] of Object.entries(EAST)) {
    await run(`ssh ${hostOf(machine)} systemctl kill ${BROKERS}`);
    if (machine <= 2) await run(`ssh ${hostOf(machine)} systemctl kill mq-raft-namesrv`);
    // The kernel would go on sending what the killed broker had written.
    await run(`ssh ${hostOf(machine)} ip link set eth0 down`);
    await run(`mv servers/${hostOf(machine)}/var-lib/mq-raft/{${nodeId},${nodeId}-b} old`);
  }
  for (const machine of [11, 12, 13]) await run(`ssh ${hostOf(machine)} ip link set eth0 up`);
  // An operator comes later than the 10 s for which the standbys know that their users are current.
  match(await run('mq-raft user list --timeout 12s', 6), /no answer in time/);
  await site.until(OPERATOR, 'mq-raft site fail-over --to west --dry-run');
  // The block has `site fail-over`, `site reconcile` and `cluster export`.
  const said = await operator.next();
  equal(said.match(/^== broker-.\n(.*\n)+?messages: .*sent again/gm)?.length, 2, said);
  equal(said.match(/The list is complete/g)?.length, 2);
  match(await operator.next(), /nothing to do/);
  match(
    readFileSync(join(site.cwd, 'cluster.yaml'), 'utf8'),
    /count: 2\n +voters:\n +s1: 10.0.0.11/,
  );
  equal(operator.blocks.length, 0);

  await run('mq-raft send orders after');
  writeFileSync(join(site.cwd, 'load.stop'), '');
  const { code, stdout } = await sender.end(LONG_BODY_TIMEOUT_MS);
  equal(code, 0, stdout);
  const output = await run(`cat consumed; ${CONSUME} --until-empty`);
  const bodies: string[] = (output.match(/^\{.*/gm) ?? []).flatMap(
    (line) => JSON.parse(line).body ?? [],
  );
  const consumed = new Set(bodies);
  deepEqual(
    stdout
      .trim()
      .split('\n')
      .filter((body) => !consumed.has(body)),
    [],
  );
  equal(bodies.filter((body) => body.startsWith('last')).length, 6);
  await assertArchived(operator, bodies);
}

test(
  'one file takes a cluster through growth, a retirement, a replacement, a key rotation, a drill and a site failover, and no message is lost',
  { skip: whyNoContainers() ?? false },
  () => owning(scenario, 3 * LONG_BODY_TIMEOUT_MS),
);
