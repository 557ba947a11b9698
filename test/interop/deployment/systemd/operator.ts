/** The steps that the systemd tests share: the cluster of docs/operations/cluster-file.md, a sender, and questions to systemd. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandBlocksOf } from '../../../docs/pages.ts';
import { runBlock } from '../../../docs/run-blocks.ts';
import { LONG_BODY_TIMEOUT_MS } from '../../helpers/owner.ts';
import { printedLines } from '../../helpers/site-servers.ts';
import { type DebianSite, PACKAGE } from './debian-site.ts';

export const BROKER_HOSTS: readonly string[] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];

const CLUSTER_FILE = 'docs/operations/cluster-file.md';
const PRODUCTION = 'docs/operations/production.md';
const SENDER = `node ${PACKAGE}/dist/test/interop/helpers/production-clients.js send`;

/** The first text of a page that matches. */
export function foundIn(page: string, pattern: RegExp): string {
  const text = pattern.exec(readFileSync(page, 'utf8'))?.[0];
  ok(text !== undefined, `${page} lacks ${pattern}`);
  return text;
}

export interface Sender {
  /** Fails if a send has. @returns the acknowledged bodies */
  stop(): Promise<readonly string[]>;
}

export class Operator {
  readonly site: DebianSite;

  constructor(site: DebianSite) {
    this.site = site;
  }

  write(name: string, text: string, mode = 0o644): void {
    writeFileSync(join(this.site.home, name), text, { mode });
  }

  edit(before: string, after: string): void {
    const text = readFileSync(join(this.site.home, 'cluster.yaml'), 'utf8');
    ok(text.includes(before), `the cluster file lacks ${before}`);
    this.write('cluster.yaml', text.replace(before, after));
  }

  /** With two broker groups: two brokers a machine show what four would. */
  async createCluster(): Promise<void> {
    const text = foundIn(CLUSTER_FILE, /^cluster: payments\n[^`]*/m);
    this.write('cluster.yaml', text.replace(/count: \d+/, 'count: 2'));
    await this.apply(foundIn(CLUSTER_FILE, /mq-raft cluster apply cluster\.yaml$/m), 3);
    await this.site.run(foundIn(PRODUCTION, /mq-raft context use payments/));
  }

  /** Runs the install lines while the command waits. */
  async apply(line: string, lineCount: number): Promise<void> {
    // The speed of this machine's disk is not the subject.
    const apply = this.site.start(`${line} --allow slowDisk`);
    await this.follow(await apply.written('stdout', /install\.sh.*\n\n/), lineCount);
    const { code, stdout } = await apply.end(LONG_BODY_TIMEOUT_MS);
    equal(code, 0, stdout);
  }

  async follow(output: string, lineCount: number): Promise<void> {
    equal(printedLines(output).length, lineCount, output);
    for (const line of printedLines(output)) {
      // Brokers that have just started may not have registered yet.
      await (line.startsWith('mq-raft status') ? this.site.until(line) : this.site.run(line));
    }
  }

  /** Creates the topic `orders` and its user, and sends to it. */
  async startSender(): Promise<Sender> {
    const { site } = this;
    const blocks = commandBlocksOf(readFileSync(PRODUCTION, 'utf8'));
    await runBlock(
      site.run,
      PRODUCTION,
      blocks.find(({ body }) => body.includes('user add shop'))!,
    );
    const sender = site.start(`${SENDER} payments/ca/ca.crt "$(cat shop.secret)" load`);
    await sender.written('stdout', /^load-10$/m);
    return {
      stop: async () => {
        this.write('load.stop', '');
        const { code, stdout } = await sender.end(LONG_BODY_TIMEOUT_MS);
        equal(code, 0, stdout);
        return stdout.trim().split('\n');
      },
    };
  }

  /** A line that sends one message to `orders` through the gRPC port of an open cluster. */
  sendLine(endpoint: string, body: string): string {
    return `node --input-type=module -e "
      import { connect } from '${PACKAGE}/dist/src/bin/library.js';
      const mq = connect('${endpoint}', { timeoutMs: 60000 });
      await mq.send({ topic: 'orders', body: '${body}' });
      await mq.close();"`;
  }

  /** The topic has exactly these, each once. */
  async assertStored(bodies: readonly string[]): Promise<void> {
    const output = await this.site.run('mq-raft consume orders --group all --until-empty -o json');
    const stored = (output.match(/^\{.*/gm) ?? []).flatMap((line) => JSON.parse(line).body ?? []);
    deepEqual(stored.sort(), bodies.toSorted());
  }

  /** Waits until every node of the cluster file answers. */
  async healthy(): Promise<void> {
    await this.site.until('mq-raft cluster apply cluster.yaml && mq-raft status');
  }

  /** A property of the units that match the pattern. */
  async of(host: string, units: string, property: string): Promise<readonly string[]> {
    const output = await this.site.shellOn(host)(`systemctl show -P ${property} '${units}'`);
    return output.match(/.+/g) ?? [];
  }

  async ofBrokers(property: string): Promise<readonly string[]> {
    const each = BROKER_HOSTS.map((host) => this.of(host, 'mq-raft-broker*.service', property));
    return (await Promise.all(each)).flat();
  }

  async runningOn(host: string): Promise<readonly string[]> {
    const list = "systemctl list-units --plain --no-legend --state running 'mq-raft*'";
    return (await this.site.shellOn(host)(list)).match(/^\S+/gm) ?? [];
  }
}
