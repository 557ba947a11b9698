/** The messages that are being proposed. A retry waits for the outcome of the first attempt instead of racing it. */
import type { ByteSpan } from '../../../protocol/message/message-index-fields.ts';
import { idHashOf, idTermOf } from '../../../store/state/tables/messages/index-terms.ts';
import type { Attempt } from './recent-sends.ts';

/** A new map after so many releases keeps its tables in V8's young generation (base/in-flight-map.ts). */
const RENEWAL_COUNT = 1_024;

interface Claim {
  readonly topic: string;
  readonly who: string;
  /** Settles when the outcome is known, whatever it is. */
  readonly settled: Promise<void>;
}

/** By topic, then by sender. */
type SharedId = Map<string, Map<string, Promise<void>>>;

export class Claims {
  /** By the hash of the id, so such a claim also holds up other senders and topics. */
  #drafts = new Map<number, Promise<void>>();
  /** By message id. Nearly every id has one claim. */
  #claims = new Map<string, Claim | SharedId>();
  #releasedCount = 0;

  /** The claim of the same sender on the same id, or that of a draft which may have the id. */
  get({ message: { topic, messageId }, who }: Attempt): Promise<void> | undefined {
    const draft =
      this.#drafts.size === 0 ? undefined : this.#drafts.get(idHashOf(idTermOf(messageId)));
    if (draft !== undefined) return draft;
    const claim = this.#claims.get(messageId);
    if (claim instanceof Map) return claim.get(topic)?.get(who);
    return claim?.topic === topic && claim.who === who ? claim.settled : undefined;
  }

  /** Whether any sender has claimed the id. */
  hasId({ message: { topic, messageId } }: Attempt): boolean {
    const claim = this.#claims.get(messageId);
    return claim instanceof Map ? claim.has(topic) : claim?.topic === topic;
  }

  add({ message: { topic, messageId }, who }: Attempt, settled: Promise<void>): void {
    const claim = { topic, who, settled };
    const known = this.#claims.get(messageId);
    if (known === undefined) this.#claims.set(messageId, claim);
    else if (known instanceof Map) share(known, claim);
    else this.#claims.set(messageId, share(share(new Map(), known), claim));
  }

  /** @param id where the id lies in the bytes; it is ASCII @returns false if somebody may have claimed it */
  tryAddDraft(idHash: number, bytes: Buffer, id: ByteSpan, settled: Promise<void>): boolean {
    if (this.#drafts.has(idHash)) return false;
    if (this.#claims.size > 0 && this.#claims.has(bytes.toString('latin1', id.from, id.to)))
      return false;
    this.#drafts.set(idHash, settled);
    return true;
  }

  releaseDrafts(idHashes: readonly number[]): void {
    if (idHashes.length === this.#drafts.size) this.#drafts = new Map();
    else for (const idHash of idHashes) this.#drafts.delete(idHash);
  }

  release({ message: { topic, messageId }, who }: Attempt): void {
    const claim = this.#claims.get(messageId);
    if (claim instanceof Map) {
      const senders = claim.get(topic);
      senders?.delete(who);
      if (senders?.size === 0) claim.delete(topic);
      if (claim.size > 0) return;
    } else if (claim?.topic !== topic || claim.who !== who) return;
    this.#claims.delete(messageId);
    if (++this.#releasedCount < RENEWAL_COUNT + this.#claims.size) return;
    this.#releasedCount = 0;
    this.#claims = new Map(this.#claims);
  }
}

function share(shared: SharedId, { topic, who, settled }: Claim): SharedId {
  return shared.set(topic, (shared.get(topic) ?? new Map()).set(who, settled));
}
