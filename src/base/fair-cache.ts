/**
 * A bounded map for what cannot be refused. Like `largestHolders` in shares.ts, it drops the oldest entries of the users that
 * have most, so a user within an equal share loses none.
 */

/** The part of its bound that one eviction frees, so that its walk is rare. */
const EVICTION_DIVISOR = 128;
/** The owner of entries for which no user is known. */
const NOBODY = '';

export class FairCache<Value> {
  readonly #sizeMax: number;
  readonly #entries = new Map<string, { readonly value: Value; readonly user: string }>();
  /** In the order of their last `set`. */
  readonly #keysByUser = new Map<string, Set<string>>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get(key: string): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  /** @param user omitted: the entry keeps its user */
  set(key: string, value: Value, user?: string): void {
    const before = this.#entries.get(key)?.user;
    const owner = user ?? before ?? NOBODY;
    if (before !== undefined && before !== owner) this.#unlist(before, key);
    const keys = this.#keysByUser.get(owner) ?? new Set<string>();
    keys.delete(key);
    this.#entries.set(key, { value, user: owner });
    this.#keysByUser.set(owner, keys.add(key));
    if (this.#entries.size > this.#sizeMax) this.#evict();
  }

  clear(): void {
    this.#entries.clear();
    this.#keysByUser.clear();
  }

  #unlist(user: string, key: string): void {
    const keys = this.#keysByUser.get(user);
    if (keys?.delete(key) === true && keys.size === 0) this.#keysByUser.delete(user);
  }

  #evict(): void {
    const keptCount = this.#sizeMax - Math.floor(this.#sizeMax / EVICTION_DIVISOR);
    let userMax = 0;
    for (const { size } of this.#keysByUser.values()) userMax = Math.max(userMax, size);
    while (this.#entries.size > keptCount) {
      userMax -= Math.ceil(userMax / EVICTION_DIVISOR);
      for (const [user, keys] of this.#keysByUser) {
        for (const key of keys) {
          if (keys.size <= userMax) break;
          this.#entries.delete(key);
          this.#unlist(user, key);
        }
      }
    }
  }
}
