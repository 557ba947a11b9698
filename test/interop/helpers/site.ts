/**
 * Several machines on a private network that has no route out. Each is a network namespace. They share a working
 * directory and a private /var/lib and /etc/hosts, and all their processes end with the site.
 */
import { equal } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { CONTAINER } from './containers.ts';
import { aWorkingDirectory, CommandProcess } from './dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner } from './owner.ts';
import { waitFor } from './test-cluster.ts';

/** Machine N is 10.0.0.N and mqN.example.com. */
const MACHINES = [1, 2, 3, 4, 5, 6];
const PROGRAMS = { 'mq-raft': 'mq-raft', 'mq-raft-broker': 'broker', 'mq-raft-namesrv': 'namesrv' };
const setupOf = (machines: readonly number[]): string => `
mount -t tmpfs none /run
mount --bind var-lib /var/lib
mount --bind hosts /etc/hosts
hostname localhost
ip link add switch up type bridge
for n in ${machines.join(' ')}; do
  ip netns add 10.0.0.$n
  ip link add port$n type veth peer name eth0 netns 10.0.0.$n
  ip link set port$n master switch up
  ip -n 10.0.0.$n addr add 10.0.0.$n/24 dev eth0
  ip -n 10.0.0.$n link set eth0 up
  ip -n 10.0.0.$n link set lo up
done
echo ready
read -r line`;

/** An executable script for a program in src/bin. */
export function launcherOf(program: string): string {
  return `#!/usr/bin/env node\nimport(${JSON.stringify(resolve(`dist/src/bin/${program}.js`))});\n`;
}

export class Site {
  readonly cwd: string;
  /** The environment of later commands. */
  readonly variables: Record<string, string>;
  readonly #owner: Owner;
  readonly #pid: number;
  readonly #close: () => Promise<void>;

  private constructor(owner: Owner, cwd: string, pid: number, close: () => Promise<void>) {
    this.cwd = cwd;
    this.variables = { HOME: cwd, PATH: `${cwd}/bin:${process.env['PATH']}` };
    this.#owner = owner;
    this.#pid = pid;
    this.#close = close;
  }

  /** Needs what `whyNoContainers` checks. */
  static async open(owner: Owner, machines: readonly number[] = MACHINES): Promise<Site> {
    const cwd = aWorkingDirectory(owner);
    for (const folder of ['bin', 'var-lib']) mkdirSync(join(cwd, folder));
    const hosts = machines.map((n) => `10.0.0.${n} mq${n}.example.com\n`);
    writeFileSync(join(cwd, 'hosts'), `127.0.0.1 localhost\n${hosts.join('')}`);
    const holder = spawn('unshare', [...CONTAINER, 'sh', '-ec', setupOf(machines)], {
      cwd,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const ended = once(holder, 'close');
    const close = async (): Promise<void> => {
      holder.stdin.destroy();
      await ended;
    };
    owner.after(close);
    const [said] = await Promise.race([once(holder.stdout, 'data'), ended]);
    equal(String(said), 'ready\n', 'the network could not be set up');
    const site = new Site(owner, cwd, holder.pid ?? 0, close);
    for (const [name, file] of Object.entries(PROGRAMS)) {
      site.install(name, launcherOf(file));
    }
    return site;
  }

  install(program: string, script: string): void {
    writeFileSync(join(this.cwd, 'bin', program), script, { mode: 0o755 });
  }

  /** Starts a shell line. Its standard error goes to its standard output. */
  start(machine: number, line: string): CommandProcess {
    const ns = `/proc/${this.#pid}/ns`;
    const variables = Object.entries(this.variables).map((pair) => pair.join('='));
    const started = new CommandProcess(
      this.#owner,
      this.cwd,
      [`exec 2>&1\n${line}`],
      [
        'nsenter',
        ...[`--mount=${ns}/mnt`, `--uts=${ns}/uts`, `--pid=${ns}/pid_for_children`],
        ...['nsenter', `--net=/run/netns/10.0.0.${machine}`],
        ...['env', '-i', '-C', this.cwd, ...variables, 'bash', '--norc', '-o', 'pipefail', '-c'],
      ],
    );
    // Killing nsenter would leave its child running, so the site has to close first.
    this.#owner.after(this.#close);
    return started;
  }

  /** @returns the output */
  async run(machine: number, line: string, exit = 0): Promise<string> {
    const { code, stdout } = await this.start(machine, line).end(LONG_BODY_TIMEOUT_MS);
    equal(code, exit, `${line} exited with ${code}:\n${stdout}`);
    return stdout;
  }

  /** Starts a server and waits for its ready line. */
  async serve(machine: number, line: string): Promise<CommandProcess> {
    const server = this.start(machine, line);
    await server.written('stdout', /"event":"ready"/);
    return server;
  }

  /** Repeats the line until it succeeds. */
  async until(machine: number, line: string): Promise<void> {
    let said = '';
    await waitFor(line, async () => {
      const { code, stderr, stdout } = await this.start(machine, line).end();
      said = stdout + stderr;
      return code === 0 || null;
    }).catch((cause) => Promise.reject(new Error(`${line} said last:\n${said}`, { cause })));
  }
}
