/** The quotas, all in memory: every send and poll looks them up. They are kept by name, and outlive what they name. */
import { assert } from '../../../../base/assert.ts';
import {
  QUOTA_MEASURES,
  QUOTA_SCOPES,
  type Quota,
  type QuotaMeasure,
  type QuotaScope,
} from '../../../../protocol/quota.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { defineTable, textColumn, u64Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';

export const quotaRows = defineTable({
  letter: 'j',
  name: 'quotas',
  since: 2,
  topicAt: null,
  keyColumns: { scope: textColumn, name: textColumn, measure: textColumn },
  valueColumns: { limit: u64Column },
});

export interface QuotaView {
  readonly count: number;
  /** The limits that are set for exactly this name; null if there is none. */
  limitsOf(scope: QuotaScope, name: string): ReadonlyMap<QuotaMeasure, number> | null;
  /** By scope, name and measure. */
  all(): readonly Quota[];
}

export class QuotaTable implements QuotaView {
  readonly #rows: RowTable<typeof quotaRows.keyColumns, typeof quotaRows.valueColumns>;
  readonly #limits: Readonly<Record<QuotaScope, Map<string, Map<QuotaMeasure, number>>>> = {
    user: new Map(),
    topic: new Map(),
    group: new Map(),
  };
  #count = 0;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#rows = new RowTable(quotaRows, overlay, rows);
    for (const row of this.#rows.rows()) {
      const scope = QUOTA_SCOPES.find((known) => known === row.scope);
      const measure = QUOTA_MEASURES.find((known) => known === row.measure);
      assert(scope !== undefined && measure !== undefined, 'a quota row holds known words');
      this.#remember({ ...row, scope, measure });
    }
  }

  get count(): number {
    return this.#count;
  }

  limitsOf(scope: QuotaScope, name: string): ReadonlyMap<QuotaMeasure, number> | null {
    return this.#limits[scope].get(name) ?? null;
  }

  all(): readonly Quota[] {
    return QUOTA_SCOPES.flatMap((scope) =>
      [...this.#limits[scope].keys()].sort().flatMap((name) =>
        QUOTA_MEASURES.flatMap((measure) => {
          const limit = this.limitsOf(scope, name)?.get(measure);
          return limit === undefined ? [] : [{ scope, name, measure, limit }];
        }),
      ),
    );
  }

  /** A limit of 0 removes the quota. */
  put(quota: Quota): void {
    if (quota.limit === 0) this.#rows.delete(quota);
    else this.#rows.put(quota);
    this.#remember(quota);
  }

  #remember({ scope, name, measure, limit }: Quota): void {
    const limits = this.#limits[scope].get(name) ?? new Map<QuotaMeasure, number>();
    this.#count -= limits.size;
    if (limit === 0) limits.delete(measure);
    else limits.set(measure, limit);
    this.#count += limits.size;
    if (limits.size === 0) this.#limits[scope].delete(name);
    else this.#limits[scope].set(name, limits);
  }
}
