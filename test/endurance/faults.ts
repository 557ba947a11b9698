/** The faults of an endurance run. Each heals itself before it resolves. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Prng } from '../prng.ts';
import type { Site } from './site.ts';

const OUTAGE_MS_MAX = 20_000;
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
  'power cut': async (site, random) => {
    const machine = random.pick(MORTAL_MACHINES);
    const volume = site.volumes[machine]!; // each machine has one
    const brokers = site.brokers.filter((each) => each.machine === machine);
    await volume.cutPower();
    await Promise.all(brokers.map(({ group, nodeId }) => group.kill(nodeId)));
    await delay(random.below(OUTAGE_MS_MAX));
    await volume.restorePower();
    await Promise.all(brokers.map(({ group, nodeId }) => group.startNode(nodeId)));
    return brokers.map(({ nodeId }) => nodeId).join(' ');
  },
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
