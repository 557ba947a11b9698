/**
 * Bounds what the clients of a port hold: for each connection, for each user, and for all together.
 *
 * A user may hold four times what remains free. One user alone thus reaches its bound and leaves a fifth of the port, and
 * a second one leaves a fifth of that. So a few users cannot shut out the others, and no user is refused while all
 * together hold no more than the bound of one.
 */
import { assert } from './assert.ts';

export const HELD_PER_FREE = 4;
/** The part of its bound that `largestHolders` frees, so that its walk is rare. */
const SHED_DIVISOR = 32;
/** The heap that an empty decoded message takes. */
const OBJECT_SIZE_BYTES = 110;

export interface Bound {
  /** For refusals, as in "the limit of 10 open calls". */
  readonly what: string;
  /** Omitted where the protocol bounds a connection, or a connection has only one. */
  readonly connectionMax?: number;
  readonly userMax: number;
}

export interface Holder {
  /** From `userNamed` or `anonymousAt`. */
  readonly user: string;
  /** The verified name, if there is one. */
  readonly name?: string;
  /** `ip:port`. A bound for connections needs it. */
  readonly peer?: string;
}

/** A holding that changes its size. */
export interface Lease {
  /** 0 gives everything back. @returns the refusal, after which the size is unchanged */
  resize(amount: number): string | null;
}

export function userNamed(name: string): string {
  return `user "${name}"`;
}

/** Clients without a verified name count as one user for each address. @param peer `ip:port` */
export function anonymousAt(peer: string): string {
  return `address ${peer.slice(0, peer.lastIndexOf(':'))}`;
}

export function portMaxOf({ userMax }: Pick<Bound, 'userMax'>): number {
  return userMax + Math.ceil(userMax / HELD_PER_FREE);
}

/** The rule, for counts that are kept elsewhere. @param after what the user, and all together, would then hold */
export function refusalOf(
  bound: Bound,
  user: string,
  after: { readonly held: number; readonly total: number },
): string | null {
  const { userMax, what } = bound;
  if (after.held > userMax)
    return `The clients of ${user} are at their limit of ${userMax} ${what}.`;
  if (after.held <= HELD_PER_FREE * (portMaxOf(bound) - after.total)) return null;
  return `This server is near its limit of ${portMaxOf(bound)} ${what}, and the clients of ${user} have their share.`;
}

/** The heap that a decoded message takes. */
export function estimatedBytesOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let sizeBytes = OBJECT_SIZE_BYTES;
  for (const member of Object.values(value)) sizeBytes += estimatedBytesOf(member);
  return sizeBytes;
}

export class Shares {
  readonly #bound: Bound;
  readonly #byUser = new Map<string, number>();
  readonly #byConnection = new Map<string, number>();
  #free: number;

  constructor(bound: Bound) {
    this.#bound = bound;
    this.#free = portMaxOf(bound);
  }

  get held(): number {
    return portMaxOf(this.#bound) - this.#free;
  }

  /** @returns null, or the refusal: a sentence for the client */
  take(holder: Holder, amount = 1): string | null {
    const { connectionMax = Number.POSITIVE_INFINITY, what } = this.#bound;
    const { peer = '', user } = holder;
    const held = (this.#byUser.get(user) ?? 0) + amount;
    if ((this.#byConnection.get(peer) ?? 0) + amount > connectionMax)
      return `This connection is at its limit of ${connectionMax} ${what}.`;
    const refusal = refusalOf(this.#bound, user, { held, total: this.held + amount });
    if (refusal === null) this.#add(holder, amount);
    return refusal;
  }

  give(holder: Holder, amount = 1): void {
    this.#add(holder, -amount);
  }

  lease(holder: Holder): Lease {
    let held = 0;
    return {
      resize: (amount) => {
        const refusal = amount > held ? this.take(holder, amount - held) : null;
        if (amount < held) this.give(holder, held - amount);
        if (refusal === null) held = amount;
        return refusal;
      },
    };
  }

  #add({ peer = '', user }: Holder, amount: number): void {
    this.#free -= amount;
    addTo(this.#byUser, user, amount);
    if (this.#bound.connectionMax !== undefined) addTo(this.#byConnection, peer, amount);
  }
}

function addTo(sums: Map<string, number>, key: string, amount: number): void {
  const sum = (sums.get(key) ?? 0) + amount;
  assert(sum >= 0, 'no more is given back than was taken');
  if (sum === 0) sums.delete(key);
  else sums.set(key, sum);
}

export interface ByteHolder extends Holder {
  readonly heldBytes: number;
}

/**
 * Bytes that have arrived cannot be refused, so connections are closed instead: each time the largest, or oldest, of the user
 * that holds most.
 *
 * @returns none within the bound; beyond it those to close, so that the rest holds a little less than the bound
 */
export function largestHolders<T extends ByteHolder>(all: Iterable<T>, sizeBytesMax: number): T[] {
  const sums = new Map<string, number>();
  let totalBytes = 0;
  const ranked = [...all]
    .filter(({ heldBytes }) => heldBytes > 0)
    .reverse()
    .sort((a, b) => a.heldBytes - b.heldBytes)
    .map((holder) => {
      addTo(sums, holder.user, holder.heldBytes);
      totalBytes += holder.heldBytes;
      return { holder, userBytes: sums.get(holder.user) ?? 0 };
    })
    .sort((a, b) => b.userBytes - a.userBytes);
  const largest: T[] = [];
  if (totalBytes <= sizeBytesMax) return largest;
  for (const { holder } of ranked) {
    if (totalBytes <= sizeBytesMax - sizeBytesMax / SHED_DIVISOR) break;
    largest.push(holder);
    totalBytes -= holder.heldBytes;
  }
  return largest;
}
