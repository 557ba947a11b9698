/** This broker group's row about the catalogue: reads it, waits for it to change, and begins it anew. */
import type { CataloguePosition } from '../../../../protocol/requests/catalogue.ts';
import {
  type CatalogueHead,
  catalogueHead,
  catalogueHeadOf,
} from '../../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import type { Tables } from '../../../../store/state/tables/tables.ts';
import { DEFAULT_MAX_ATTEMPTS } from '../../../common/limits/metadata.ts';
import { RESERVED_PREFIXES } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';

/** What the catalogue's services use. They are part of the context themselves. */
export type Surroundings = Omit<GroupContext, 'catalogue'>;

const NO_HEAD: CatalogueHead = {
  home: '',
  phase: 'none',
  catalogueId: '',
  version: 0,
  mark: 0,
  joining: '',
  next: '',
};

/** Invariant: `#known` is used only while the tables and the version of the row's table are unchanged. */
export class Head {
  readonly #context: Pick<Surroundings, 'state' | 'clock'>;
  readonly #waiters = new Set<() => void>();
  #known: { tables: Tables; version: number; row: CatalogueHead } | null = null;

  constructor(context: Pick<Surroundings, 'state' | 'clock' | 'replica'>) {
    this.#context = context;
    context.replica.onApplied(() => {
      if (this.#waiters.size > 0) for (const waiter of [...this.#waiters]) waiter();
    });
  }

  /** Returns the same object until the row changes. Every request reads it. */
  get row(): CatalogueHead {
    const { tables } = this.#context.state;
    const { version } = tables.of(catalogueHead);
    if (this.#known?.tables !== tables || this.#known.version !== version) {
      this.#known = { tables, version, row: catalogueHeadOf(tables) ?? NO_HEAD };
    }
    return this.#known.row;
  }

  /** Resolves when the condition holds, the time is over or the caller has gone. */
  async until(
    holds: (row: CatalogueHead) => boolean,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    if (holds(this.row) || timeoutMs <= 0 || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const look = (): void => {
        if (holds(this.row)) end();
      };
      const end = (): void => {
        timer.cancel();
        this.#waiters.delete(look);
        signal.removeEventListener('abort', end);
        resolve();
      };
      const timer = this.#context.clock.setTimer(timeoutMs, end);
      this.#waiters.add(look);
      signal.addEventListener('abort', end);
    });
  }
}

export function beginCommand(head: Partial<CatalogueHead>): Command {
  const choice = { localPrefixes: RESERVED_PREFIXES, maxAttemptsDefault: DEFAULT_MAX_ATTEMPTS };
  return { kind: 'catalogueBegin', ...NO_HEAD, ...head, ...choice };
}

export function positionOf({ catalogueId, version, mark }: CataloguePosition): CataloguePosition {
  return { catalogueId, version, mark };
}
