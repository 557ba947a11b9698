/** `node dist/test/sim/canary-table.js [ID...]` finds the planted bugs, and prints how each was found. */
import { pathToFileURL } from 'node:url';
import { ALL_STACK_CANARIES, huntStackCanary, stackCanaryNamed } from '../stack/canaries.ts';
import { CANARIES, type Canary, hunt } from './canaries.ts';

/** One hunt. Other simulators have tables of their own kind; their rows look the same. */
export interface CanaryRow {
  readonly id: string;
  readonly bug: string;
  readonly foundBy: string;
  readonly profile: string;
  readonly seed: number;
  readonly events: number;
}

/** A simulator with planted bugs. Its canaries are hunted when the table is written. */
export interface CanarySource {
  readonly ids: readonly string[];
  hunt(id: string): readonly CanaryRow[] | Promise<readonly CanaryRow[]>;
}

const CORE_SOURCE: CanarySource = {
  ids: CANARIES.map(({ id }) => id),
  hunt(id) {
    const canary = CANARIES.find((candidate) => candidate.id === id);
    return canary === undefined ? [] : rowsOf(canary);
  },
};

/** The simulator of whole replicas; a hunt by each witness. */
const STACK_SOURCE: CanarySource = {
  ids: ALL_STACK_CANARIES.map(({ id }) => id),
  async hunt(id) {
    const { bug, witnesses } = stackCanaryNamed(id);
    const rows: CanaryRow[] = [];
    for (const witness of witnesses) {
      const { seed, eventCount, check } = await huntStackCanary(id, witness);
      const profile = `stack ${witness.profile}`;
      rows.push({ id, bug, foundBy: check, profile, seed, events: eventCount });
    }
    return rows;
  },
};

export const SOURCES: readonly CanarySource[] = [CORE_SOURCE, STACK_SOURCE];

function rowsOf(canary: Canary): readonly CanaryRow[] {
  return canary.witnesses.map((witness) => {
    const { violation, seed, eventCount } = hunt(canary, witness);
    if (violation === null) throw new Error(`${canary.id} is not found in ${seed} seeds`);
    const { id, bug } = canary;
    const { profile } = witness;
    return { id, bug, foundBy: violation.invariant, profile, seed, events: eventCount };
  });
}

async function tableOf(sources: readonly CanarySource[]): Promise<string> {
  const rows: CanaryRow[] = [];
  for (const source of sources) {
    for (const id of source.ids) rows.push(...(await source.hunt(id)));
  }
  const lines = rows.sort(byId).map((row, i) => {
    // A canary with several witnesses is named once.
    const before = rows[i - 1];
    const isFirst = before?.id !== row.id || before.bug !== row.bug;
    const name = isFirst ? [row.id, row.bug] : ['', ''];
    return cells([...name, row.foundBy, row.profile, String(row.seed), String(row.events)]);
  });
  const head = cells(['id', 'bug', 'found by', 'profile', 'seed', 'after events']);
  return [head, cells(['---', '---', '---', '---', '---:', '---:']), ...lines].join('\n');
}

/** C1 to C39 by number, then those with names. */
function byId(a: CanaryRow, b: CanaryRow): number {
  const [left, right] = [numberOf(a.id), numberOf(b.id)];
  if (left !== right) return left - right;
  return a.id === b.id ? 0 : a.id < b.id ? -1 : 1;
}

function numberOf(id: string): number {
  const digits = /^C(\d+)$/.exec(id)?.[1];
  return digits === undefined ? Number.POSITIVE_INFINITY : Number(digits);
}

function cells(texts: readonly string[]): string {
  return `| ${texts.join(' | ')} |`;
}

async function main(sources: readonly CanarySource[]): Promise<void> {
  const named = process.argv.slice(2);
  const unknown = named.find((id) => !sources.some(({ ids }) => ids.includes(id)));
  if (unknown !== undefined) throw new Error(`There is no canary ${unknown}`);
  const isWanted = (id: string): boolean => named.length === 0 || named.includes(id);
  const table = await tableOf(sources.map((each) => ({ ...each, ids: each.ids.filter(isWanted) })));
  console.log(table);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await main(SOURCES);
