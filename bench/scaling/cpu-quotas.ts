/** Gives processes a share of a core each, in cgroups that exist only until the release. It needs root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import type { Owner } from '../../test/interop/helpers/owner.ts';

/** The kernel's least quota. With it the period is as short as possible, so a throttled process resembles one on a slow core. */
const QUOTA_MICROS = 1_000;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

interface Hierarchy {
  readonly root: string;
  /** Finds this process's cgroup in /proc/self/cgroup. */
  readonly ownLine: RegExp;
  /** The greatest weight lets each process use its quota even when the clients want all cores. */
  files(periodMicros: number): Record<string, string>;
}

const VERSION_1: Hierarchy = {
  root: '/sys/fs/cgroup/cpu',
  ownLine: /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m,
  files: (periodMicros) => ({
    'cpu.cfs_period_us': `${periodMicros}`,
    'cpu.cfs_quota_us': `${QUOTA_MICROS}`,
    'cpu.shares': '262144',
  }),
};

const VERSION_2: Hierarchy = {
  root: '/sys/fs/cgroup',
  ownLine: /^0::(.*)$/m,
  files: (periodMicros) => ({
    'cpu.max': `${QUOTA_MICROS} ${periodMicros}`,
    'cpu.weight': '10000',
  }),
};

export class CpuQuotas {
  readonly #hierarchy = findHierarchy();
  readonly #files: Record<string, string>;
  readonly #folders: string[] = [];

  /** Fails at once if this process may not create cgroups. @param cores of each process, at most 1 */
  constructor(owner: Owner, cores: number) {
    this.#files = this.#hierarchy.files(Math.round(QUOTA_MICROS / cores));
    const onSignal = (signal: (typeof SIGNALS)[number]) => {
      this.release();
      process.exit(128 + constants.signals[signal]);
    };
    for (const signal of SIGNALS) process.once(signal, onSignal);
    owner.after(async () => {
      for (const signal of SIGNALS) process.off(signal, onSignal);
      this.release();
    });
    try {
      this.#create(process.pid);
    } catch (cause) {
      throw new Error(`Cannot create a cgroup in ${this.#hierarchy.root}: run as root`, { cause });
    }
    this.release();
  }

  limit(pid: number): void {
    writeFileSync(join(this.#create(pid), 'cgroup.procs'), `${pid}`);
  }

  /** Returns the processes to the cgroup of this one, and removes theirs. */
  release(): void {
    const { root, ownLine } = this.#hierarchy;
    const own = join(root, ownLine.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '');
    // A container can see its own cgroup as the root.
    const home = join(existsSync(own) ? own : root, 'cgroup.procs');
    for (const folder of this.#folders.splice(0)) {
      for (const pid of readFileSync(join(folder, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [])
        moveTo(home, pid);
      rmdirSync(folder);
    }
  }

  #create(pid: number): string {
    const folder = join(this.#hierarchy.root, `mq-raft-bench-${pid}`);
    mkdirSync(folder);
    this.#folders.push(folder);
    for (const [name, text] of Object.entries(this.#files)) writeFileSync(join(folder, name), text);
    return folder;
  }
}

function findHierarchy(): Hierarchy {
  if (existsSync(join(VERSION_1.root, 'cpu.cfs_quota_us'))) return VERSION_1;
  const path = join(VERSION_2.root, 'cgroup.subtree_control');
  if (existsSync(path) && /\bcpu\b/.test(readFileSync(path, 'utf8'))) return VERSION_2;
  throw new Error(
    `No cgroup controller for CPU quotas: mount ${VERSION_1.root}, or write +cpu to ${path}`,
  );
}

function moveTo(path: string, pid: string): void {
  try {
    writeFileSync(path, pid);
  } catch (error) {
    const hasEnded = error instanceof Error && 'code' in error && error.code === 'ESRCH';
    if (!hasEnded) throw error;
  }
}
