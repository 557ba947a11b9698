/** A copy of some consecutive rows of a view. It outlives the view, which would hold back pages of its database. */
import { END_KEY } from './kv/key-codec.ts';
import type { KvKey, KvRow, KvView } from './kv/kv-store.ts';
import { COMPARED_ROWS_PER_TURN } from './limits.ts';

export interface SliceLimits {
  readonly rowsMax: number;
  readonly sizeBytesMax: number;
}

export class RowSlice {
  /** The slice has every row with from <= key < to. */
  readonly from: KvKey;
  readonly to: KvKey;
  readonly #rows: readonly KvRow[];

  private constructor(from: KvKey, to: KvKey, rows: readonly KvRow[]) {
    this.from = from;
    this.to = to;
    this.#rows = rows;
  }

  /** @param breathe lets the event loop turn */
  static async read(
    view: KvView,
    from: KvKey,
    { rowsMax, sizeBytesMax }: SliceLimits,
    breathe: () => Promise<void>,
  ): Promise<RowSlice> {
    const rows: KvRow[] = [];
    let sizeBytes = 0;
    for (let next = from; ; await breathe()) {
      const turnEnd = rows.length + COMPARED_ROWS_PER_TURN;
      for (const row of view.range(next, END_KEY)) {
        next = `${row.key}\x00`;
        rows.push(row);
        sizeBytes += row.key.length + row.value.length;
        if (rows.length >= rowsMax || sizeBytes >= sizeBytesMax)
          return new RowSlice(from, next, rows);
        if (rows.length === turnEnd) break;
      }
      if (rows.length < turnEnd) return new RowSlice(from, END_KEY, rows);
    }
  }

  *range(from: KvKey, to: KvKey): Generator<KvRow> {
    const rows = this.#rows;
    let low = 0;
    for (let high = rows.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((rows[middle]?.key ?? from) < from) low = middle + 1;
      else high = middle;
    }
    for (let row = rows[low]; row !== undefined && row.key < to; row = rows[++low]) yield row;
  }

  /** The rows of another view in the same range of keys. */
  partOf(view: Pick<KvView, 'range'>): Pick<KvView, 'range'> {
    return {
      range: (from, to) => {
        const [, start = from] = [from, this.from].sort();
        const [end = to] = [to, this.to].sort();
        return view.range(start, end);
      },
    };
  }
}
