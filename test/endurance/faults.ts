/** The faults of an endurance run. Each heals itself before it resolves. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Prng } from '../prng.ts';
import type { Broker, Site } from './site.ts';

const OUTAGE_MS_MAX = 20_000;
const SHORT_OUTAGE_MS_MAX = 2_000;
/** The hang that these cuts look for came some seconds after a start. */
const WATCHED_START_MS = 4_000;
/** The brokers of machine 0 are never restarted within a piece, so that a leak has time to show. */
const MORTAL_MACHINES = [1, 2];

/** @returns what it hit */
type Fault = (site: Site, random: Prng) => Promise<string>;

const stop =
  (signal: NodeJS.Signals): Fault =>
  async (site, random) => {
    const mortal = site.brokers.filter(({ machine }) => MORTAL_MACHINES.includes(machine));
    const { group, nodeId } = random.pick(mortal);
    await group.kill(nodeId, signal);
    await delay(random.below(OUTAGE_MS_MAX));
    await group.startNode(nodeId);
    return nodeId;
  };

export const FAULTS = {
  kill: stop('SIGKILL'),
  restart: stop('SIGTERM'),
  'pause of a leader': async (site, random) => {
    const group = random.pick(site.groups);
    const nodeId = await group.leader();
    const pid = group.pidOf(nodeId);
    process.kill(pid, 'SIGSTOP');
    await delay(random.below(OUTAGE_MS_MAX));
    process.kill(pid, 'SIGCONT');
    return nodeId;
  },
  'power cut': (site, random) =>
    cutPower(site, [random.pick(MORTAL_MACHINES)], random.below(OUTAGE_MS_MAX)),
  'name server': async (site, random) => {
    await site.groups[0].kill('namesrv');
    await delay(random.below(OUTAGE_MS_MAX));
    await site.startNameServer();
    return '';
  },
  archiver: async (site, random) => {
    await site.killArchiver('SIGKILL');
    await delay(random.below(OUTAGE_MS_MAX));
    site.startArchiver();
    return '';
  },
  move: async (site, random) => {
    const [queue, to] = [`${random.below(4)}`, random.pick(['broker-a', 'broker-b'])];
    await site.command('topic', 'move', 'ordered', '--queues', queue, '--to', to, '--yes');
    return `${queue} to ${to}`;
  },
} as const satisfies Record<string, Fault>;

/** Only power cuts, of any machine or of all. A quarter of the starts have a busy core and a cold page cache. */
export const POWER_CUTS = {
  'power cut': cutAny,
  'power cut of a leader': async (site, random) => {
    const nodeId = await random.pick(site.groups).leader();
    const machines = site.brokers.flatMap((each) => (each.nodeId === nodeId ? each.machine : []));
    return cutPower(site, machines, random.below(SHORT_OUTAGE_MS_MAX));
  },
  'power cut of all': (site) => cutPower(site, [...site.volumes.keys()], 0),
  'power cut, busy and cold': async (site, random) => {
    const busy = spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' });
    try {
      writeFileSync('/proc/sys/vm/drop_caches', '3');
      const hit = await cutAny(site, random);
      await delay(WATCHED_START_MS);
      return hit;
    } finally {
      busy.kill('SIGKILL');
    }
  },
} as const satisfies Record<string, Fault>;

function cutAny(site: Site, random: Prng): Promise<string> {
  return cutPower(site, [random.below(site.volumes.length)], random.below(SHORT_OUTAGE_MS_MAX));
}

async function cutPower(site: Site, machines: readonly number[], outageMs: number) {
  const volumes = site.volumes.filter((_, machine) => machines.includes(machine));
  const brokers = site.brokers.filter(({ machine }) => machines.includes(machine));
  const each = (act: (broker: Broker) => Promise<void>) => Promise.all(brokers.map(act));
  await Promise.all(volumes.map((volume) => volume.cutPower()));
  await each(({ group, nodeId }) => group.kill(nodeId));
  await delay(outageMs);
  await Promise.all(volumes.map((volume) => volume.restorePower()));
  await each(({ group, nodeId }) => group.startNode(nodeId));
  return brokers.map(({ nodeId }) => nodeId).join(' ');
}
