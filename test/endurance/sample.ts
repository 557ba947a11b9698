/** Measures the processes of a site from outside, in /proc and on their disks. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { KIB, MIB } from '../../src/base/sizes.ts';
import type { LineOf } from './record.ts';
import type { Site } from './site.ts';

type Processes = LineOf<'sample'>['processes'];

const STAT_BLOCK_SIZE_BYTES = 512;
/** A process has ended, a file was deleted, or a power cut has shut the file system down. */
const GONE_CODES: readonly unknown[] = ['ENOENT', 'ESRCH', 'EIO'];

export function sampleOf({ archiverPid, brokers, groups: [first] }: Site): Processes {
  const all: Record<string, Processes[string]> = {};
  const add = (name: string, measure: () => Processes[string]): void => {
    try {
      const usage = measure();
      // The status of a process that is ending has no memory.
      if (!Number.isNaN(usage.memoryMib)) all[name] = usage;
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && GONE_CODES.includes(error.code)))
        throw error;
    }
  };
  for (const { group, nodeId } of brokers.filter((each) => each.group.isRunning(each.nodeId))) {
    const { directory } = group.node(nodeId);
    add(nodeId, () => ({
      ...usageOf(group.pidOf(nodeId)),
      derivedMib: usedMibOf(join(directory, 'derived')),
      logMib: usedMibOf(join(directory, 'data')),
    }));
  }
  if (first.isRunning('namesrv')) add('name server', () => usageOf(first.pidOf('namesrv')));
  if (archiverPid !== null) add('archiver', () => usageOf(archiverPid));
  return all;
}

/** What both logs have held since the founding. A segment is named after its physical offset. */
export function writtenMibOf({ groups }: Site): number {
  const ends = groups.map(({ nodes }) => {
    const names = readdirSync(join(nodes[0]!.directory, 'data')); // a group has nodes
    return Math.max(0, ...names.map((name) => Number.parseInt(name, 10) || 0));
  });
  return Math.round(ends.reduce((sum, end) => sum + end, 0) / MIB);
}

function usageOf(pid: number): Processes[string] {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  const field = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(status)?.[1]);
  return {
    memoryMib: Math.round(field('RssAnon') / KIB),
    threads: field('Threads'),
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
  };
}

function usedMibOf(folder: string): number {
  let blockCount = 0;
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }))
    blockCount += statSync(join(folder, name)).blocks;
  return Math.round((10 * blockCount * STAT_BLOCK_SIZE_BYTES) / MIB) / 10;
}
