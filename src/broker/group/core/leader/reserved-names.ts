/** The reserved topic names (catalogue/reservations.ts), cached because every send checks them. */
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { reservations } from '../../../../store/state/features/placement/reservations.ts';
import type { Tables } from '../../../../store/state/tables/tables.ts';

/** Invariant: the cache is used only while the tables and the version of the reservations are unchanged. */
export class ReservedNames {
  readonly #state: DerivedState;
  #known: { tables: Tables; version: number; names: ReadonlySet<string> } | null = null;

  constructor(state: DerivedState) {
    this.#state = state;
  }

  has(topic: string): boolean {
    const { tables } = this.#state;
    const rows = tables.of(reservations);
    if (this.#known?.tables !== tables || this.#known.version !== rows.version) {
      const names = new Set([...rows.rows()].map((row) => row.topic));
      this.#known = { tables, version: rows.version, names };
    }
    return this.#known.names.size > 0 && this.#known.names.has(topic);
  }
}
