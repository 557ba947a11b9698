/** Damages the file of a database that is closed, as disks do. */
import { readFileSync, writeFileSync } from 'node:fs';
import { headerOf, metaOf, nodesOf, PAGE_KIND } from '../../src/store/state/kv/lmdb-format.ts';

export class DatabaseFile {
  readonly #path: string;
  readonly #intact: Buffer;
  readonly pageSizeBytes: number;
  /** Of the rows, in order of keys. */
  readonly leaves: { readonly number: number; readonly keys: readonly string[] }[] = [];
  readonly branches: number[] = [];
  readonly freeRoot: number | null;

  constructor(directory: string) {
    this.#path = `${directory}/data.mdb`;
    this.#intact = readFileSync(this.#path);
    this.pageSizeBytes = metaOf(this.#intact).pageSizeBytes;
    const synced = metaOf(this.#intact.subarray(this.pageSizeBytes / 2));
    this.freeRoot = synced.free.root;
    this.#visit(synced.rows.root!);
  }

  /** Earlier damage is undone. */
  damage(number: number, change: (page: Buffer) => unknown): void {
    const bytes = Buffer.from(this.#intact);
    change(this.pageOf(number, bytes));
    writeFileSync(this.#path, bytes);
  }

  pageOf(number: number, bytes = this.#intact): Buffer {
    return bytes.subarray(number * this.pageSizeBytes, (number + 1) * this.pageSizeBytes);
  }

  #visit(number: number): void {
    const page = this.pageOf(number);
    const nodes = nodesOf(page)!;
    if (headerOf(page).kind === PAGE_KIND.leaf) {
      this.leaves.push({
        number,
        keys: nodes.map(({ key }) => Buffer.from(key).toString('latin1')),
      });
      return;
    }
    this.branches.push(number);
    for (const { child } of nodes) this.#visit(child);
  }
}
