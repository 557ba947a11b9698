/** A broker group that fails over to a standby which lacks its last entries, and the command line that reconciles them. */
import { Term } from '../../src/base/units.ts';
import { firstTermOf, incarnationOf } from '../../src/raft/incarnation.ts';
import type { StoredEntry } from '../../src/store/log/commit-log.ts';
import { aGroupRoute, MemoryNameServer } from '../cli/memory-cluster.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { writeOldDirectory } from '../store/old-directory.ts';
import { type Fixture, openBroker, TOPIC } from './broker-fixture.ts';
import { terminalAt } from './broker-terminal.ts';

type Disk = readonly StoredEntry[];
type Line = Record<string, string | null> & { readonly kind: string };

const NAMES = { clusterId: 'pay', groupId: 'broker-a' };

export async function openMainSite(): Promise<Fixture> {
  const main = await openBroker(NAMES);
  await main.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  return main;
}

/** @returns where a standby stands that has everything so far */
export function keptCountOf({ replica }: Fixture): number {
  return replica.applied.length;
}

/** @param step 0: a disk was rolled back, and the incarnation stays */
export async function failOver(main: Fixture, keptCount: number, step = 1): Promise<Fixture> {
  const clock = new ManualClock();
  clock.advance(main.clock.monotonicMs());
  const term = Term(
    Math.max(firstTermOf(incarnationOf(main.replica.term()) + step), main.replica.term()) + 1,
  );
  const entries = main.replica.applied.slice(0, keptCount);
  main.broker.close();
  const survivor = await openBroker({ ...NAMES, clock, survives: { entries, term } });
  await clock.advanceSettling(0);
  return survivor;
}

/** As `cluster retire --without-reconcile` does. Without it, only a resend from the disks of all voters lets the group retire. */
export async function giveUpLoss(survivor: Fixture): Promise<void> {
  await survivor.serve({ kind: 'lostReconciled', incarnations: [], isAll: true }, 'lostReconciled');
}

export function diskOf({ replica }: Fixture): readonly StoredEntry[] {
  return [...replica.storedEntries()];
}

/** @param disks become /old/n1, /old/n2 and so on */
export async function reconcilingTerminal(
  survivor: Fixture,
  disks: readonly (readonly StoredEntry[])[],
) {
  const terminal = terminalAt(survivor);
  const { clusterId, groupId } = survivor.replica;
  const route = { ...aGroupRoute(['n1', 'n2', 'n3']), group: groupId };
  terminal.nameServers[0] = new MemoryNameServer('127.0.0.1:9876', [route]);
  const directories = disks.map((_, at) => `/old/n${at + 1}`);
  for (const [at, entries] of disks.entries()) {
    const [directory, nodeId] = [directories[at]!, `n${at + 1}`];
    await writeOldDirectory(terminal.writable, { clusterId, groupId, directory, nodeId, entries });
  }
  return { terminal, words: ['site', 'reconcile', ...directories] };
}

export async function reconcile(
  survivor: Fixture,
  disks: readonly Disk[],
  ...flags: readonly string[]
) {
  const { terminal, words } = await reconcilingTerminal(survivor, disks);
  const exit = await terminal.run(...words, ...flags, '-o', 'json');
  const { stderr, stdout } = terminal;
  const lines: Line[] = stdout.text.split('\n').flatMap((line) => (line ? JSON.parse(line) : []));
  const of = (kind: string, ...names: readonly string[]) =>
    lines
      .filter((line) => line.kind === kind)
      .map((line) => names.map((name) => line[name]).join(' '));
  return { exit, of, states: of('lostMessage', 'messageId', 'state'), stderr: stderr.text };
}
