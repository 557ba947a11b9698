/** The quotas, all in memory: every send and poll looks them up. They are kept by name, and outlive what they name. */

import { assert } from '../../../../base/assert.ts';
import {
  QUOTA_MEASURES,
  QUOTA_SCOPES,
  type Quota,
  type QuotaKey,
  type QuotaMeasure,
  type QuotaScope,
} from '../../../../protocol/quota.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { defineTable, textColumn, u64Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import type { Change } from '../values.ts';

export const quotaRows = defineTable({
  prefix: 'j',
  name: 'quotas',
  since: 2,
  topicAt: null,
  keyColumns: { scope: textColumn, name: textColumn, measure: textColumn },
  valueColumns: { limit: u64Column },
});

export interface QuotaView {
  readonly count: number;
  /** The limit that is set for exactly this name. */
  limitOf(key: QuotaKey): number | undefined;
  /** The quotas, sorted by scope, name and measure. */
  all(): readonly Quota[];
}

export class QuotaTable implements QuotaView {
  readonly #rows: RowTable<typeof quotaRows.keyColumns, typeof quotaRows.valueColumns>;
  readonly #limits: Readonly<Record<QuotaScope, Map<string, Map<QuotaMeasure, number>>>> = {
    user: new Map(),
    topic: new Map(),
    group: new Map(),
  };
  readonly #changes: Change[];
  #count = 0;

  constructor(overlay: Overlay, rows: RowWriter, changes: Change[]) {
    this.#changes = changes;
    this.#rows = new RowTable(quotaRows, overlay, rows);
    for (const row of this.#rows.rows()) {
      const scope = QUOTA_SCOPES.find((known) => known === row.scope);
      const measure = QUOTA_MEASURES.find((known) => known === row.measure);
      assert(scope !== undefined, 'a quota row has a known scope');
      assert(measure !== undefined, 'a quota row has a known measure');
      this.#remember({ ...row, scope, measure });
    }
  }

  get count(): number {
    return this.#count;
  }

  limitOf({ scope, name, measure }: QuotaKey): number | undefined {
    return this.#limits[scope].get(name)?.get(measure);
  }

  all(): readonly Quota[] {
    return QUOTA_SCOPES.flatMap((scope) =>
      [...this.#limits[scope].keys()].sort().flatMap((name) =>
        QUOTA_MEASURES.flatMap((measure) => {
          const limit = this.limitOf({ scope, name, measure });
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
    this.#changes.push({ kind: 'quota', quota: { scope, name, measure, limit } });
    this.#count -= limits.size;
    if (limit === 0) limits.delete(measure);
    else limits.set(measure, limit);
    this.#count += limits.size;
    if (limits.size === 0) this.#limits[scope].delete(name);
    else this.#limits[scope].set(name, limits);
  }
}
