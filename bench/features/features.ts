/** `npm run bench -- --features`: the brokers' CPU for each case, as a multiple of a plain send or receive beside it. */
import { setMaxListeners } from 'node:events';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { captionOf, cellOf, type Section, tableOf } from '../markdown.ts';
import { medianBy } from '../median.ts';
import { progress } from '../progress.ts';
import { baselineOf, CASES, type Case, type Round } from './cases.ts';
import { Scene } from './scene.ts';

export interface FeaturesPlan {
  readonly roundCount: number;
  /** Only the cases whose work, name and interface match this regular expression. */
  readonly only: string;
}

const INTERFACES = ['gRPC', 'classic', 'client'] as const;
const WARM_UP_ROUNDS = 10;

export async function measureFeatures(owner: Owner, plan: FeaturesPlan): Promise<Section> {
  // All idle consumers end with one signal.
  setMaxListeners(0);
  const scene = await Scene.start(owner);
  const microsOf = async (prepared: () => Promise<Round>): Promise<number> => {
    const round = await prepared();
    const beforeMs = scene.cpuMs;
    const count = await round();
    return (1_000 * (scene.cpuMs - beforeMs)) / count;
  };
  const chosen = CASES.filter((each) => new RegExp(plan.only).test(`${titleOf(each)} ${each.via}`));
  const baselines = new Map<Case, () => Promise<Round>>();
  for (const baseline of new Set(chosen.map(baselineOf))) {
    const prepared = await baseline.prepare(
      scene,
      baseline.size * (baseline.via === 'classic' ? 3 : 1),
    );
    for (let round = 0; round < WARM_UP_ROUNDS; round++) await microsOf(prepared);
    baselines.set(baseline, prepared);
  }
  const cells = new Map<string, Map<string, string>>();
  for (const each of chosen) {
    const beganMs = performance.now();
    const sizes = [await each.prepare(scene, each.size), await each.prepare(scene, 10 * each.size)];
    const all = [baselines.get(baselineOf(each))!, ...sizes];
    const rounds: number[][] = all.map(() => []);
    await microsOf(sizes[0]!);
    for (let round = 0; round < plan.roundCount; round++)
      for (const [at, prepared] of all.entries()) rounds[at]!.push(await microsOf(prepared));
    const [plain = 0, ...micros] = rounds.map((figures) => medianBy(figures, (figure) => figure));
    const cell = micros.map((figure) => cellOf(figure / plain)).join(' / ');
    const seconds = cellOf((performance.now() - beganMs) / 1_000);
    progress(
      `${titleOf(each)} ${each.via}: ${cell}; µs: ${[plain, ...micros].map(cellOf).join(' ')}; ${seconds} s`,
    );
    const row = cells.get(titleOf(each)) ?? new Map<string, string>();
    cells.set(titleOf(each), row.set(columnOf(each), cell));
  }
  const rows = [...cells].map(([title, row]) => [
    title,
    ...INTERFACES.map((via) => row.get(via) ?? ''),
  ]);
  return {
    page: 'docs/PERFORMANCE.md',
    heading: '## Every feature',
    table: tableOf([['', 'gRPC', 'Classic', 'Our client, command or page'], ...rows]),
    caption: captionOf(`medians of ${plan.roundCount} rounds`),
  };
}

function titleOf({ name, size, via, work }: Case): string {
  const sizes = `${cellOf(size).replace('.0', '')} / ${cellOf(10 * size)}`;
  const subject = { command: 'Command', page: 'Page', send: 'Send', receive: 'Receive' };
  return `${subject[via === 'command' || via === 'page' ? via : work]}: ${name.replace(/\bN\b/, sizes)}`;
}

function columnOf({ via }: Case): (typeof INTERFACES)[number] {
  return via === 'command' || via === 'page' ? 'client' : via;
}
