/** CPU and memory of other processes, from /proc: Linux only, like the recorded results. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

const TICKS_PER_SECOND = Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }));
/** Fields of /proc/<pid>/stat, counted after the closing parenthesis of the name. */
const USER_TICKS_FIELD = 11;
const SYSTEM_TICKS_FIELD = 12;
const KIB = 1024;

export function cpuSecondsOf(pid: number): number {
  return cpuSecondsIn(`/proc/${pid}/stat`);
}

/** Of the thread that runs the event loop: more processors do not make it faster. */
export function mainThreadCpuSecondsOf(pid: number): number {
  return cpuSecondsIn(`/proc/${pid}/task/${pid}/stat`);
}

function cpuSecondsIn(path: string): number {
  const text = readFileSync(path, 'utf8');
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[USER_TICKS_FIELD]) + Number(fields[SYSTEM_TICKS_FIELD])) / TICKS_PER_SECOND;
}

export function residentBytesOf(pid: number): number {
  return statusBytesOf(pid, 'VmRSS');
}

/** Without mapped files, whose pages the kernel takes back when it needs them. */
export function ownBytesOf(pid: number): number {
  return statusBytesOf(pid, 'RssAnon');
}

/** Resident memory, in which a page that several processes map counts for each in part. So the figures of processes add up. */
export function proportionalBytesOf(pid: number): number {
  return statusBytesOf(pid, 'Pss', 'smaps_rollup');
}

/** The most that it ever had. */
export function peakResidentBytesOf(pid: number): number {
  return statusBytesOf(pid, 'VmHWM');
}

function statusBytesOf(pid: number, name: string, file = 'status'): number {
  const line = new RegExp(`^${name}:\\s+(\\d+) kB$`, 'm').exec(
    readFileSync(`/proc/${pid}/${file}`, 'utf8'),
  );
  if (line === null) throw new Error(`No ${name} of process ${pid}`);
  return Number(line[1]) * KIB;
}

/** Bytes that `read` calls returned, from the page cache too. Mapped files do not count. */
export function readBytesOf(pid: number): number {
  return Number(/^rchar: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

/** Like `mainThreadCpuSecondsOf`, but exact to the scheduler's last update instead of 10 ms. */
export function mainThreadCpuMsOf(pid: number): number {
  return threadCpuMsOf(pid, pid);
}

/** The CPU time of the threads that exist now, and how often the main thread has slept. */
export function threadsOf(pid: number): Record<'mainMs' | 'othersMs' | 'mainWakeUpCount', number> {
  const others = readdirSync(`/proc/${pid}/task`)
    .map(Number)
    .filter((thread) => thread !== pid);
  const status = readFileSync(`/proc/${pid}/task/${pid}/status`, 'utf8');
  return {
    mainMs: mainThreadCpuMsOf(pid),
    othersMs: others.reduce((sum, thread) => sum + threadCpuMsOf(pid, thread), 0),
    mainWakeUpCount: Number(/^voluntary_ctxt_switches:\s+(\d+)$/m.exec(status)?.[1]),
  };
}

function threadCpuMsOf(pid: number, thread: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10) / 1e6;
}
