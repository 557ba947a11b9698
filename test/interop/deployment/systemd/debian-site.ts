/**
 * Debian machines that boot systemd under systemd-nspawn, and an operator's machine that reaches them by ssh. They have
 * a network without a route out and a cgroup of their own, and all of it ends with the test. Machine N is 10.0.0.N.
 */
import { equal } from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { TOOLCHAINS, whyNot } from '../../helpers/conda-tools.ts';
import { CONTAINER, whyNoContainers } from '../../helpers/containers.ts';
import { aWorkingDirectory, CommandProcess } from '../../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner } from '../../helpers/owner.ts';
import { waitFor } from '../../helpers/test-cluster.ts';

/** Where every machine has the checkout. */
export const PACKAGE = '/usr/local/lib/node_modules/mq-raft';

const DEBIAN = join(TOOLCHAINS, 'systemd-root');
const MAKE_DEBIAN = `rm -rf "$0.part"
debootstrap --variant=minbase --include=dbus,iproute2,iptables,libatomic1,openssh-server,openssl,sudo,systemd-container,systemd-sysv bookworm "$0.part"
rm -r "$0.part/var/cache/apt/archives"
mv "$0.part" "$0"`;
const MAKE_TIMEOUT_MS = 600_000;
const WAIT_MS = 90_000;

/** Runs its arguments in a new cgroup below $0, and removes that afterwards, even if the test was killed. */
const IN_NEW_CGROUP = `cgroup=$(mktemp -d "$0/mq-raft-test-XXXXXX")
trap 'until grep -q "populated 0" "$cgroup/cgroup.events"; do sleep 0.1; done; find "$cgroup" -depth -type d -delete' EXIT
sh -ec 'echo 0 >"$0/cgroup.procs"; echo $$ >pid; exec "$@"' "$cgroup" "$@"`;

/** This process's directory in the unified hierarchy, or null. */
function ownCgroup(): string | null {
  const mount = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];
  const path = /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  return mount === undefined || path === undefined ? null : join(mount, path);
}

/** Why this machine cannot boot them, or null. */
export function whyNoSystemd(): string | null {
  const lack = whyNoContainers() ?? whyNot('debootstrap', 'nsenter', 'pivot_root');
  if (lack !== null) return lack;
  const cgroup = ownCgroup();
  if (cgroup === null) return 'the kernel offers no cgroup2';
  return spawnSync('test', ['-w', cgroup]).status === 0 ? null : 'needs the right to make cgroups';
}

/** Downloads Debian at the first use. */
export async function prepareDebian(): Promise<void> {
  if (existsSync(DEBIAN)) return;
  mkdirSync(TOOLCHAINS, { recursive: true });
  await promisify(execFile)('unshare', ['--mount', 'sh', '-ec', MAKE_DEBIAN, DEBIAN], {
    timeout: MAKE_TIMEOUT_MS,
  });
}

export class DebianSite {
  /** The operator's home and working directory, as the test sees it. */
  readonly home: string;
  readonly #owner: Owner;
  readonly #pid: number;
  readonly #close: () => Promise<void>;

  private constructor(owner: Owner, home: string, pid: number, close: () => Promise<void>) {
    this.home = home;
    this.#owner = owner;
    this.#pid = pid;
    this.#close = close;
  }

  /** Resolves when every host has booted. */
  static async open(owner: Owner, hosts: readonly string[]): Promise<DebianSite> {
    const cwd = aWorkingDirectory(owner);
    const home = join(cwd, 'home');
    mkdirSync(home);
    const script = resolve('test/interop/deployment/systemd/site.sh');
    const setup = ['sh', script, DEBIAN, resolve('.'), process.execPath, ...hosts];
    const holder = spawn(
      'sh',
      ['-ec', IN_NEW_CGROUP, ownCgroup()!, 'unshare', '--cgroup', ...CONTAINER, ...setup],
      // Detached, so that a signal to the test's process group leaves it to clean up.
      { cwd, detached: true, stdio: ['pipe', 'pipe', 'inherit'] },
    );
    const ended = once(holder, 'close');
    const close = async (): Promise<void> => {
      holder.stdin.destroy();
      await ended;
    };
    owner.after(close);
    const [said] = await Promise.race([once(holder.stdout, 'data'), ended]);
    equal(String(said), 'ready\n', 'the site could not be set up');
    const site = new DebianSite(owner, home, Number(readFileSync(join(cwd, 'pid'), 'utf8')), close);
    for (const host of hosts) await site.power(host, 'on');
    for (const host of hosts) await site.booted(host);
    return site;
  }

  /** Starts a shell line on the operator's machine. Its standard error goes to its standard output. */
  start(line: string): CommandProcess {
    const ns = `/proc/${this.#pid}/ns`;
    const started = new CommandProcess(
      this.#owner,
      this.home,
      [`exec 2>&1\necho 0 >/sys/fs/cgroup/cgroup.procs\n${line}`],
      [
        'nsenter',
        ...['net', 'uts', 'ipc', 'cgroup'].map((kind) => `--${kind}=${ns}/${kind}`),
        ...[`--mount=${ns}/mnt`, `--pid=${ns}/pid_for_children`],
        ...['/usr/bin/env', '-i', '-C', '/root', 'HOME=/root'],
        ...['PATH=/usr/local/bin:/usr/sbin:/usr/bin', 'bash', '--norc', '-o', 'pipefail', '-c'],
      ],
    );
    // Killing nsenter would leave its child running, so the site has to close first.
    this.#owner.after(this.#close);
    return started;
  }

  /** @returns the output */
  readonly run = async (line: string, exit = 0): Promise<string> => {
    const { code, stdout } = await this.start(line).end(LONG_BODY_TIMEOUT_MS);
    equal(code, exit, `${line} exited with ${code}:\n${stdout}`);
    return stdout;
  };

  /** A shell of the user with sudo on that host. */
  shellOn(host: string): (line: string, exit?: number) => Promise<string> {
    return (line, exit) => this.run(`ssh ${host} '${line.replaceAll("'", `'\\''`)}'`, exit);
  }

  /** Repeats the line until it succeeds. */
  async until(line: string): Promise<void> {
    let said = '';
    const ask = async (): Promise<true | null> => {
      const { code, stdout } = await this.start(`{ ${line}; } || ! sleep 0.5`).end(WAIT_MS);
      said = stdout;
      return code === 0 || null;
    };
    await waitFor(line, ask, WAIT_MS).catch((cause) =>
      Promise.reject(new Error(`${line} said last:\n${said}`, { cause })),
    );
  }

  async power(host: string, state: 'on' | 'off'): Promise<void> {
    await this.run(`ipmitool -H ${host}-ipmi chassis power ${state}`);
  }

  /** Waits until systemd has started everything, and no unit has failed. */
  booted(host: string): Promise<void> {
    return this.until(
      `ssh root@${host} 'systemctl is-system-running --wait || ! systemctl --failed' || ! tail ${host}.console`,
    );
  }

  async reboot(host: string): Promise<void> {
    const bootId = `ssh ${host} cat /proc/sys/kernel/random/boot_id`;
    const before = (await this.run(bootId)).trim();
    // ssh exits with 255 if the machine closes the connection first.
    await this.run(`ssh ${host} sudo systemctl reboot || [ $? = 255 ]`);
    await this.until(`${bootId} | grep -v ${before}`);
    await this.booted(host);
  }
}
