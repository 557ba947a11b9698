/**
 * A place where a kubelet can believe that the machine is its own: namespaces, and a cgroup below this process's in each
 * hierarchy. The root file system, /sys and the kernel's settings are read-only there, and its network has no way out.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { localShell, type Shell } from '../../docs/run-blocks.ts';
import { CONTAINER } from '../helpers/containers.ts';
import { CommandProcess } from '../helpers/dev-process.ts';
import type { Owner } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

/** A kubelet sets these for the whole machine unless it reads these values. It gets plain files in their place. */
export const KUBELET_SYSCTLS: Readonly<Record<string, number>> = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
};

interface Hierarchy {
  readonly mountPoint: string;
  /** Empty for version 2. */
  readonly controllers: string;
  /** The folder of this process's cgroup. */
  readonly own: string;
}

/** In version 2 a cgroup with processes, such as ours, cannot hand its controllers down. */
export function whyNoEnclosure(): string | null {
  const controllers = hierarchies().flatMap((each) => each.controllers.split(','));
  const missing = ['cpu', 'cpuacct', 'cpuset', 'memory', 'devices', 'pids'].find(
    (each) => !controllers.includes(each),
  );
  return missing === undefined ? null : `needs the controller ${missing} of cgroup version 1`;
}

/** Whatever the shell starts ends with the owner. Only `cwd` keeps what is written. */
export async function openEnclosure(owner: Owner, cwd: string): Promise<Shell> {
  const all = hierarchies();
  const cgroups = all.map((each) => aCgroup(owner, each, basename(cwd)));
  const moveIn = cgroups.map((each) => `echo $$ >${each}/cgroup.procs`).join('\n');
  const init = new CommandProcess(
    owner,
    cwd,
    [`${moveIn}\nexec unshare --cgroup ${CONTAINER.join(' ')} sh -ec "$0"`, furnishing(cwd, all)],
    ['sh', '-ec'],
  );
  await init.written('stdout', /^furnished$/m);
  const namespaces = `--target ${init.pid} --mount --net --ipc --uts --cgroup --pid=/proc/${init.pid}/ns/pid_for_children`;
  writeFileSync(
    join(cwd, 'enter'),
    `set -e\n${moveIn}\nexec nsenter ${namespaces} env --chdir ${cwd} bash --norc -o pipefail -c "$1"\n`,
  );
  const outside = localShell(owner, cwd);
  return (line, exit) => outside(`exec sh enter '${line.replaceAll("'", "'\\''")}'`, exit);
}

function hierarchies(): readonly Hierarchy[] {
  const linesOf = (path: string) => readFileSync(path, 'utf8').trim().split('\n');
  const mounts = linesOf('/proc/self/mounts').map((line) => line.split(' '));
  return linesOf('/proc/self/cgroup').flatMap((line) => {
    const [, controllers = '', path = ''] = line.split(':');
    const mountPoint = mounts.find(([, , type, options]) =>
      controllers === ''
        ? type === 'cgroup2'
        : type === 'cgroup' && `,${options},`.includes(`,${controllers},`),
    )?.[1];
    return mountPoint === undefined ? [] : { mountPoint, controllers, own: join(mountPoint, path) };
  });
}

function aCgroup(owner: Owner, { controllers, own }: Hierarchy, name: string): string {
  const cgroup = join(own, name);
  mkdirSync(cgroup);
  // A cgroup is busy until the kernel has ended its last process.
  const remove = async () =>
    spawnSync('find', [cgroup, '-type', 'd', '-delete']).status === 0 || null;
  owner.after(async () => {
    await waitFor(`the removal of ${cgroup}`, remove);
  });
  if (controllers.split(',').includes('cpuset')) {
    for (const file of ['cpuset.cpus', 'cpuset.mems'])
      writeFileSync(join(cgroup, file), readFileSync(join(own, file)));
  }
  return cgroup;
}

/** What process 1 runs. Mounted anew in a cgroup namespace, a hierarchy has our cgroup as its root. */
function furnishing(cwd: string, all: readonly Hierarchy[]): string {
  const cgroupMounts = all.map(({ mountPoint, controllers }) => {
    const options = controllers.replace(/^name=/, 'none,name=');
    const type = controllers === '' ? 'cgroup2' : `cgroup -o ${options}`;
    return `mkdir ${mountPoint}; mount -t ${type} cgroup ${mountPoint}`;
  });
  const standIns = Object.entries(KUBELET_SYSCTLS).map(([key, value], at) => {
    return `echo ${value} >/run/sysctl-${at}; mount --bind /run/sysctl-${at} /proc/sys/${key}`;
  });
  return `mount -t tmpfs tmpfs /run
    mount --bind ${cwd} ${cwd}
    for folder in /var/lib /var/log; do mkdir -p ${cwd}$folder; mount --bind ${cwd}$folder $folder; done
    umount --recursive /sys
    mount -t sysfs sysfs /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    ${cgroupMounts.join('\n')}
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    ${standIns.join('\n')}
    for folder in / /sys /proc/sys; do mount -o remount,bind,ro $folder; done
    ip link set lo up
    echo furnished
    exec catatonit -P`;
}
