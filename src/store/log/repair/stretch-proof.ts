/**
 * Finds the right bytes of a damaged stretch, among local entries and those that suppliers send (ADR-6).
 *
 * A known tip identifies its entry, and each entry identifies the one before it. So the entries between two tips are
 * chosen backwards, and used only if the first of them follows the earlier tip.
 */
import { advance, type LogIndex } from '../../../base/units.ts';
import type { Tip } from '../commit-log.ts';
import { RESTORE_GAPS_MAX } from '../limits.ts';
import type { EntrySupplier } from '../log-repairs.ts';
import type { Stretch } from '../scrub/stretch.ts';
import { follows } from '../startup/region.ts';
import type { StoreRules } from '../store-rules.ts';
import { type CheckedEntry, checkedAlone } from './offered-entries.ts';
import type { Piece } from './stretch-copy.ts';

export interface Proof {
  /** Ascending and not adjacent. */
  readonly right: readonly Piece[];
  /** The supplier's name for each entry that was not found locally. */
  readonly suppliedBy: readonly string[];
  /** The earliest entry that was looked for in vain. */
  readonly gap: Gap | null;
}

export interface Gap {
  readonly index: LogIndex;
  /** Position in the segment of the known tip before the gap. */
  readonly position: number;
  readonly why: readonly string[];
}

interface Candidate extends CheckedEntry {
  /** The supplier's name; null for a local entry. */
  readonly supplier: string | null;
}

export class StretchProver {
  readonly #stretch: Stretch;
  readonly #rules: StoreRules;
  /** The supplier that helped last comes first. */
  #suppliers: readonly EntrySupplier[];
  readonly #candidates = new Map<LogIndex, Candidate[]>();

  constructor(stretch: Stretch, suppliers: readonly EntrySupplier[], rules: StoreRules) {
    this.#stretch = stretch;
    this.#suppliers = suppliers;
    this.#rules = rules;
  }

  async prove(local: readonly CheckedEntry[]): Promise<Proof> {
    for (const entry of local) this.#add(entry, null);
    const { before, tips, head, position, segment, sizeBytes } = this.#stretch;
    const image = new Uint8Array(sizeBytes);
    image.set(head);
    const runs: { from: number; to: number }[] = [];
    const addRun = (from: number, to: number): void => {
      if (runs[0]?.from === to) runs[0].from = from;
      else if (from < to) runs.unshift({ from, to });
    };
    const suppliedBy: string[] = [];
    const gaps: Gap[] = [];
    for (const [i, last] of [...tips.entries()].reverse()) {
      if (gaps.length === RESTORE_GAPS_MAX) break;
      const earlier = tips[i - 1] ?? before;
      const entries = await this.#between(earlier, last);
      if ('why' in entries) {
        gaps.unshift({ ...entries, position: earlier.end - segment });
        continue;
      }
      for (const { desc, bytes, supplier } of entries) {
        image.set(bytes, desc.physicalOffset - before.end);
        if (supplier !== null) suppliedBy.push(supplier);
      }
      addRun(Math.max(earlier.end - before.end, head.length), last.end - before.end);
    }
    addRun(0, head.length);
    const right = runs.map(({ from, to }) => ({
      position: position + from,
      bytes: image.subarray(from, to),
    }));
    return { right, suppliedBy, gap: gaps[0] ?? null };
  }

  /** The entries after `earlier` up to `last`, descending. */
  async #between(earlier: Tip, last: Tip): Promise<readonly Candidate[] | Omit<Gap, 'position'>> {
    const { segmentSizeBytes } = this.#stretch.names;
    const entries: Candidate[] = [];
    for (let index = last.index; index > earlier.index; index = advance(index, -1)) {
      const next = entries.at(-1);
      const fits = ({ tip, header, bytes }: Candidate): boolean => {
        const leadsOn =
          next === undefined
            ? tip.headerCrc === last.headerCrc && tip.end === last.end
            : follows(tip, next.header, next.bytes, segmentSizeBytes);
        const isFirst = index === earlier.index + 1;
        const isLinked = leadsOn && (!isFirst || follows(earlier, header, bytes, segmentSizeBytes));
        return this.#rules.mayRestore(isLinked);
      };
      const entry = this.#candidates.get(index)?.find(fits) ?? (await this.#fetch(index, fits));
      if ('why' in entry) return { index, why: entry.why };
      entries.push(entry);
    }
    return entries;
  }

  async #fetch(
    index: LogIndex,
    fits: (candidate: Candidate) => boolean,
  ): Promise<Candidate | Pick<Gap, 'why'>> {
    const { before, names } = this.#stretch;
    // Only what is missing here is asked for: the supplier may have damage of its own nearby.
    let from = index;
    while (from > before.index + 1 && !this.#candidates.has(advance(from, -1))) {
      from = advance(from, -1);
    }
    const why: string[] = [];
    for (const supplier of this.#suppliers) {
      const answer = await supplier.fetch(from, index);
      if (typeof answer === 'string') {
        why.push(`${supplier.name}: ${answer}`);
        continue;
      }
      for (const bytes of answer) {
        const checked = checkedAlone(bytes, names.segmentSizeBytes);
        if (typeof checked !== 'string') this.#add(checked, supplier.name);
      }
      const entry = this.#candidates.get(index)?.find(fits);
      if (entry !== undefined) {
        this.#suppliers = [supplier, ...this.#suppliers.filter((each) => each !== supplier)];
        return entry;
      }
      why.push(`${supplier.name}: what it sent is not entry ${index} of this log`);
    }
    return { why: why.length === 0 ? ['this node is the only member of its broker group'] : why };
  }

  #add(entry: CheckedEntry, supplier: string | null): void {
    const { index } = entry.desc;
    this.#candidates.set(index, [...(this.#candidates.get(index) ?? []), { ...entry, supplier }]);
  }
}
