/** The production page as written, and each line that its commands print, on a private network of servers. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { blocksRunBy, localShell, runBlock, type Shell } from '../../docs/run-blocks.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import type { CommandProcess } from '../helpers/dev-process.ts';
import { javaLauncher, springProgram } from '../helpers/foreign-programs.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';
import { makeServers, printedLines, SERVICE_UID } from '../helpers/site-servers.ts';

const PAGE = 'docs/operations/production.md';
const OPERATOR = 6;
const CLIENTS = `node ${fileURLToPath(new URL('../helpers/production-clients.js', import.meta.url))}`;
const CA = 'payments/ca/ca.crt';
/** The rolling restart alone waits two minutes for clients to move. */
const TIMEOUT_MS = 3 * LONG_BODY_TIMEOUT_MS;
const NO_IDENTITY = /give your client an access key/;
const TLS_ONLY = /takes TLS only/;
/** By port, in the order in which production-clients.ts asks. */
const REFUSALS: Readonly<Record<string, readonly RegExp[]>> = {
  8081: [NO_IDENTITY, TLS_ONLY],
  10911: [NO_IDENTITY, /closed|ECONNRESET|EPIPE|TLS/],
  10912: [TLS_ONLY],
  9910: [/HTTP 401/, /HTTP 401/, /HTTP 401/],
  9876: [TLS_ONLY],
};

const hostOf = (machine: number): string => `10.0.0.${machine}`;

class Operator {
  readonly site: Site;
  readonly run: Shell;
  readonly #online: Shell;
  readonly #blocks = [...blocksRunBy(import.meta.url, PAGE)];

  constructor(owner: Owner, site: Site) {
    this.site = site;
    this.run = (line, exit) => site.run(OPERATOR, line, exit);
    this.#online = localShell(owner, site.cwd, process.env);
    site.variables['MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES'] = String(8 * 2 ** 20);
    site.variables['JAVA_TOOL_OPTIONS'] = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC';
    makeServers(site, [1, 2, 3, 4, 5].map(hostOf));
    cpSync('docs/examples/production', site.cwd, { recursive: true });
    writeFileSync(join(site.cwd, 'package.json'), '{}');
  }

  get blocksLeft(): number {
    return this.#blocks.length;
  }

  /** Only downloads run outside the site. */
  next(shell: Shell = this.run): Promise<string> {
    const block = this.#blocks.shift();
    ok(block !== undefined, `${PAGE} has no further block`);
    const either: Shell = (line) => (/^(mvn|npm) /.test(line) ? this.#online(line) : shell(line));
    return runBlock(either, PAGE, block);
  }

  async follow(output: string, lineCount: number): Promise<void> {
    equal(printedLines(output).length, lineCount, output);
    for (const line of printedLines(output)) {
      // Brokers that have just started may not have registered yet.
      await (line.startsWith('mq-raft status') ? this.site.until(OPERATOR, line) : this.run(line));
    }
  }

  async startSender(name: string): Promise<CommandProcess> {
    const sender = this.site.start(OPERATOR, `${CLIENTS} send ${CA} "$(cat shop.secret)" ${name}`);
    await sender.written('stdout', /-1\n/);
    return sender;
  }

  /** @returns the bodies that it stored; a failed send has ended it with an error */
  async stopSender(sender: CommandProcess, name: string): Promise<readonly string[]> {
    writeFileSync(join(this.site.cwd, `${name}.stop`), '');
    const { code, stdout } = await sender.end(LONG_BODY_TIMEOUT_MS);
    equal(code, 0, stdout);
    return stdout.trim().split('\n');
  }

  async assertClosed(brokers: readonly number[], nameServers = [1, 2]): Promise<void> {
    const addresses = [
      ...brokers.flatMap((n) => [8081, 10911, 10912, 9910].map((port) => `${hostOf(n)}:${port}`)),
      ...nameServers.map((n) => `${hostOf(n)}:9876`),
    ];
    for (const n of brokers) {
      await this.site.until(OPERATOR, `curl -sf http://${hostOf(n)}:9910/readyz`);
      // On the broker's own machine, which a laxer mode would trust.
      const asked = `HOME=/nonexistent mq-raft topic list --endpoints ${hostOf(n)}:10912 --ca ${CA}`;
      match(await this.site.run(n, asked, 4), NO_IDENTITY);
    }
    const output = await this.run(`${CLIENTS} anonymous ${CA} ${addresses.join(' ')}`);
    const lines = output.match(/^\[.*/gm) ?? [];
    equal(lines.length, addresses.length, output);
    for (const line of lines) {
      const [address, answers] = JSON.parse(line) as [string, string[]];
      const wanted = REFUSALS[address.split(':')[1] ?? ''] ?? [];
      ok(
        wanted.every((refusal, at) => refusal.test(answers[at] ?? '')),
        `${line} in:\n${output}`,
      );
    }
  }

  /** Sorted. */
  async bodiesIn(context: string): Promise<readonly string[]> {
    const output = await this.run(
      `mq-raft consume orders --context ${context} --group all --until-empty -o json`,
    );
    return (output.match(/^\{.*/gm) ?? []).flatMap((line) => JSON.parse(line).body ?? []).sort();
  }
}

async function assertPrivate({ run }: Operator): Promise<void> {
  const secrets = `\\( -name '*.pem' -o -name '*.key' -o -name '*.yaml' \\)`;
  equal(await run(`find payments servers ${secrets} ! -perm 600`), '');
  equal(await run(`find servers ${secrets} ! -uid ${SERVICE_UID}`), '');
  equal(await run('find servers/*/home -mindepth 1'), '');
}

async function scenario(owner: Owner): Promise<void> {
  const operator = new Operator(owner, await Site.open(owner));
  const { site, run } = operator;
  await operator.follow(await operator.next(), 5);
  await operator.assertClosed([1, 2, 3]);

  await operator.next();
  for (const client of ['Java', 'Node.js', 'Spring'])
    match(await operator.next(), /^sent \w+/m, client);
  equal((await operator.next()).match(/from (Java|Node\.js|Spring)/g)?.length, 3);
  const before = await operator.startSender('before');

  await run('ssh 10.0.0.3 systemctl kill mq-raft-broker');
  await site.until(OPERATOR, 'mq-raft replace n3 n4 --addr 10.0.0.4:10912 --dry-run');
  await operator.next(async (line) => {
    // The speed of this machine's disk is not the subject.
    const replace = site.start(OPERATOR, `${line} --allow slowDisk`);
    await operator.follow(await replace.written('stdout', /install\.sh.*\n/), 1);
    const { code, stdout } = await replace.end(LONG_BODY_TIMEOUT_MS);
    equal(code, 0, stdout);
    return stdout;
  });
  await operator.assertClosed([1, 2, 4]);

  await operator.next();
  await operator.assertClosed([1, 2, 4]);

  await operator.next();
  const after = await operator.startSender('after');
  const sent = [...(await operator.stopSender(before, 'before'))];
  await operator.next();
  await operator.next();
  for (const log of ['1/var-lib/mq-raft-namesrv', '4/var-lib/mq-raft-broker'])
    await site.until(OPERATOR, `grep tls.certificate_changed servers/10.0.0.${log}.log`);
  await operator.assertClosed([1, 2, 4]);

  // Name servers in the environment must not draw the copy into the live cluster.
  const live = 'MQ_RAFT_NAMESRV=10.0.0.1:9876,10.0.0.2:9876';
  const restored = await operator.next((line) =>
    run(line.startsWith('mq-raft restore') ? `${live} ${line}` : line),
  );
  await operator.follow(restored, 3);
  await operator.assertClosed([1, 2, 4, 5], [1, 2, 5]);
  await operator.next();
  equal(operator.blocksLeft, 0);
  await assertPrivate(operator);
  match(await run('mq-raft cluster require --context drill'), /enforce[\s\S]*required[\s\S]*nodes/);
  // Without the cluster's directory, the start line is taken from what the backup requires.
  const bare = await run('mq-raft restore backups/monday --to bare --node m2=10.0.0.6:10912');
  match(
    bare,
    /mq-raft-broker .* --access-mode enforce .* --tls-mode required --tls-client-auth nodes/,
  );

  // The classic client finds its broker through the name servers.
  const spring = /^SECRET=.*'lib\/\*'[^`]+/m.exec(readFileSync(PAGE, 'utf8'))?.[0] ?? '';
  match(await run(spring), /^sent \w+/m);
  sent.push(...(await operator.stopSender(after, 'after')));
  const first = ['from Java', 'from Node.js', 'from Spring'];
  deepEqual(await operator.bodiesIn('payments'), [...first, 'from Spring', ...sent].sort());
  const copied = await operator.bodiesIn('drill');
  const last = copied.filter((body) => body.startsWith('after')).length;
  const backedUp = sent.filter(
    (body) => !body.startsWith('after') || Number(body.slice(6)) <= last,
  );
  deepEqual(copied, [...first, ...backedUp].sort());
}

const missing = [whyNoContainers(), await javaLauncher('5.2.2'), await springProgram()].find(
  (each) => typeof each === 'string',
);

test(
  'the production page leads to a cluster that stays closed and loses no send',
  { skip: missing ?? false },
  () => owning(scenario, TIMEOUT_MS),
);
