/**
 * `node dist/bench/idle.js [--warm-up-seconds 30] [--seconds 20]`: the CPU, wake-ups and memory of idle brokers and a
 * name server, with access control and TLS.
 *
 * `--groups 1`: broker groups on three machines
 * `--write`: puts the sums into docs/PERFORMANCE.md
 * `--builds FOLDER,FOLDER`: the `dist/src/bin` of the builds to compare. Their clusters run at the same time.
 */
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { owning } from '../test/interop/helpers/owner.ts';
import { THIS_BUILD } from '../test/upgrade/released-program.ts';
import { captionOf, cellOf, tableOf, writeSection } from './markdown.ts';
import { printRow } from './print-row.ts';
import { proportionalBytesOf, threadsOf } from './process-stats.ts';
import {
  GROUP_COUNT_MAX,
  type SecuredGroups,
  startSecuredGroups,
  THREE_MACHINES,
} from './secured-cluster.ts';

const RUN_TIMEOUT_MS = 3_600_000;

const { values } = parseArgs({
  options: {
    'warm-up-seconds': { type: 'string', default: '30' },
    seconds: { type: 'string', default: '20' },
    groups: { type: 'string', default: '1' },
    write: { type: 'boolean', default: false },
    builds: { type: 'string', default: THIS_BUILD },
  },
});
const seconds = Number(values.seconds);
const groupCount = z.coerce.number().int().min(1).max(GROUP_COUNT_MAX).parse(values.groups);

/** @returns a function that prints what the cluster has used since */
async function watch({ groups }: SecuredGroups): Promise<() => void> {
  const leaders = await Promise.all(groups.map((group) => group.leader()));
  const servers = [
    ...groups.flatMap((group) =>
      group.nodes.map(({ nodeId }) => ({ name: nodeId, pid: group.pidOf(nodeId) })),
    ),
    { name: 'namesrv', pid: groups[0].pidOf('namesrv') },
  ];
  const read = () => servers.map(({ pid }) => threadsOf(pid));
  const before = read();
  return () => {
    printRow('', ['main %', 'others %', 'wake-ups/s', 'MiB']);
    let [total, totalMib] = [0, 0];
    for (const [at, now] of read().entries()) {
      const [{ name, pid }, then] = [servers[at]!, before[at]!]; // one for each server
      const mib = proportionalBytesOf(pid) / 2 ** 20;
      totalMib += mib;
      const percentOf = (part: 'mainMs' | 'othersMs') => (now[part] - then[part]) / (10 * seconds);
      const percents = [percentOf('mainMs'), percentOf('othersMs')];
      total += percentOf('mainMs') + percentOf('othersMs');
      const wakeUps = ((now.mainWakeUpCount - then.mainWakeUpCount) / seconds).toFixed(0);
      const cells = [...percents.map((percent) => percent.toFixed(2)), wakeUps, mib.toFixed(0)];
      printRow(leaders.includes(name) ? `${name}, the leader` : name, cells);
    }
    console.log(`In all: ${total.toFixed(2)} % of a core, ${totalMib.toFixed(0)} MiB\n`);
    if (values.write) writeSums(total, totalMib);
  };
}

function writeSums(percent: number, mib: number): void {
  writeSection({
    page: 'docs/PERFORMANCE.md',
    heading: '## An idle cluster',
    table: tableOf(
      [
        ['Broker groups', '% of a core', 'Memory, MiB'],
        [`${groupCount}`, cellOf(percent), cellOf(mib)],
      ],
      0,
    ),
    caption: captionOf(`${seconds} s, after ${values['warm-up-seconds']} s`),
  });
}

await owning(async (owner) => {
  const clusters = new Map<string, SecuredGroups>();
  for (const build of values.builds.split(',')) {
    const security = { isEnforced: true, hasTls: true, binFolder: resolve(build) };
    clusters.set(build, await startSecuredGroups(owner, security, groupCount, THREE_MACHINES));
  }
  await delay(Number(values['warm-up-seconds']) * 1000);
  const reports = new Map<string, () => void>();
  for (const [build, cluster] of clusters) reports.set(build, await watch(cluster));
  await delay(seconds * 1000);
  for (const [build, report] of reports) {
    console.log(build);
    report();
  }
}, RUN_TIMEOUT_MS);
