/**
 * Sends the core's messages with the bytes of their entries: at once from the log's cache, or at the catch-up pace from
 * disk when a follower is far behind. Append requests to one peer keep their order; votes and heartbeats carry no
 * entries and never wait.
 *
 * The core has no descriptors of old entries. It asks for them first, and then sends the entries that were read.
 *
 * A message is dropped if its term is over or its entries were truncated or compacted. Raft tolerates lost messages.
 */
import { assert } from '../base/assert.ts';
import { totalSizeBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import { LogIndex, type NodeId, type Term } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import type { ReadEntriesEffect } from '../raft/effects.ts';
import type { EntryDesc } from '../raft/entry.ts';
import type { AppendRequest, Message } from '../raft/messages.ts';
import { type CommitLog, EntriesGone, type StoredEntry } from '../store/log/commit-log.ts';
import type { CatchUpPace } from './catch-up-pace.ts';
import { READING_COUNT_MAX } from './limits.ts';
import { Pauses } from './pauses.ts';
import type { PeerTransport } from './peers/peer-transport.ts';

export interface EntrySenderOptions {
  readonly log: CommitLog;
  readonly transport: PeerTransport;
  readonly clock: Clock;
  readonly pace: Pick<CatchUpPace, 'pauseMsFor'>;
  readonly currentTerm: () => Term;
  /** The queue of a peer overflowed: the core must probe again. */
  readonly onUnreachable: (peer: NodeId) => void;
  /** Answers `readOld`. The bytes are kept during this call, for the message that the core sends. */
  readonly onOldRead: (peer: NodeId, entries: readonly EntryDesc[]) => void;
  readonly onFatal: (error: unknown) => void;
}

export class EntrySender {
  readonly #options: EntrySenderOptions;
  /** Append requests that wait for bytes. The first request for each peer is being read. */
  readonly #waiting = new Map<NodeId, AppendRequest[]>();
  readonly #reads = new Set<Promise<void>>();
  readonly #pauses: Pauses;
  /** The entries that were read; set while `onOldRead` runs. */
  #old: readonly StoredEntry[] = [];
  #closed = false;

  constructor(options: EntrySenderOptions) {
    this.#options = options;
    this.#pauses = new Pauses(options.clock);
  }

  send(to: NodeId, message: Message): void {
    if (message.kind !== 'appendRequest') {
      this.#options.transport.send(to, message, []);
      return;
    }
    const waiting = this.#waiting.get(to);
    if (waiting !== undefined) {
      this.#enqueue(to, waiting, message);
      return;
    }
    if (this.#sendCached(to, message)) return;
    this.#waiting.set(to, [message]);
    this.#own(this.#drain(to));
  }

  readOld(effect: ReadEntriesEffect): void {
    this.#own(this.#readOld(effect));
  }

  /** Nothing is sent afterwards; resolves when no read is under way. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#pauses.close();
    this.#waiting.clear();
    await Promise.all(this.#reads);
  }

  /** @returns false when the bytes must be read first */
  #sendCached(to: NodeId, message: AppendRequest): boolean {
    const first = message.entries[0];
    const last = message.entries.at(-1);
    if (first === undefined || last === undefined) {
      this.#options.transport.send(to, message, []);
      return true;
    }
    const isOld = this.#old[0]?.desc === first;
    const cached = isOld
      ? this.#old.slice(0, message.entries.length)
      : this.#options.log.cachedEntries(first.index, last.index);
    if (cached === null) return false;
    this.#sendMatching(to, message, cached);
    return true;
  }

  #sendMatching(to: NodeId, message: AppendRequest, stored: readonly StoredEntry[]): void {
    if (message.term !== this.#options.currentTerm()) return;
    assert(stored.length === message.entries.length, 'as many bytes as descriptors');
    const same = stored.every((entry, i) => {
      const wanted = message.entries[i]!; // equal lengths
      return entry.desc.index === wanted.index && entry.desc.term === wanted.term;
    });
    if (!same) return;
    this.#options.transport.send(
      to,
      message,
      stored.map((entry) => entry.bytes),
    );
  }

  #enqueue(to: NodeId, waiting: AppendRequest[], message: AppendRequest): void {
    if (waiting.length < READING_COUNT_MAX) {
      waiting.push(message);
      return;
    }
    // Keep the request that is being read: its reader removes it from the queue.
    waiting.length = 1;
    this.#options.onUnreachable(to);
  }

  async #readOld({ peer, from, to, sizeBytesMax }: ReadEntriesEffect): Promise<void> {
    const term = this.#options.currentTerm();
    const stored = (await this.#readPart({ term }, from, to, sizeBytesMax)) ?? [];
    await this.#pace(peer, totalSizeBytes(stored.map(({ bytes }) => bytes)));
    if (this.#closed) return;
    this.#old = stored;
    this.#options.onOldRead(
      peer,
      stored.map(({ desc }) => desc),
    );
    this.#old = [];
  }

  async #pace(peer: NodeId, sizeBytes: number): Promise<void> {
    const pauseMs = this.#options.pace.pauseMsFor(peer, sizeBytes);
    if (pauseMs > 0) await this.#pauses.wait(pauseMs);
  }

  #own(work: Promise<void>): void {
    const reading = work.catch(this.#options.onFatal);
    this.#reads.add(reading);
    void reading.finally(() => this.#reads.delete(reading)); // owned by #reads
  }

  async #drain(to: NodeId): Promise<void> {
    const waiting = this.#waiting.get(to);
    assert(waiting !== undefined, 'a queue is drained while it exists');
    while (waiting.length > 0 && !this.#closed) {
      const message = waiting[0]!; // not empty
      if (message.term === this.#options.currentTerm() && !this.#sendCached(to, message)) {
        const stored = await this.#read(to, message);
        if (this.#closed) return;
        if (stored !== null) this.#sendMatching(to, message, stored);
      }
      waiting.shift();
    }
    this.#waiting.delete(to);
  }

  /** @returns null when the log has been cut meanwhile, or compacted */
  async #read(to: NodeId, message: AppendRequest): Promise<readonly StoredEntry[] | null> {
    const last = message.entries.at(-1)!.index; // only messages with entries are read for
    const stored: StoredEntry[] = [];
    let from: LogIndex = message.entries[0]!.index;
    let sizeBytes = 0;
    for (const desc of message.entries) sizeBytes += desc.sizeBytes;
    await this.#pace(to, sizeBytes);
    while (from <= last) {
      if (!this.#stillWanted(message)) return null;
      const part = await this.#readPart(message, from, last, sizeBytes);
      if (part === null) return null;
      assert(part.length > 0, 'a read brings at least one entry');
      stored.push(...part);
      from = LogIndex(part.at(-1)!.desc.index + 1);
    }
    return stored;
  }

  async #readPart(
    message: Pick<AppendRequest, 'term'>,
    from: LogIndex,
    last: LogIndex,
    sizeBytes: number,
  ): Promise<readonly StoredEntry[] | null> {
    try {
      return await this.#options.log.readEntries(from, last, sizeBytes);
    } catch (error) {
      // The core has dropped these entries as well, and will send a snapshot.
      if (error instanceof EntriesGone) return null;
      // Entries that a newer leader overwrites during the read fail their checks, and are no longer needed.
      if (!(error instanceof CorruptionError) || this.#stillWanted(message)) throw error;
      return null;
    }
  }

  #stillWanted(message: Pick<AppendRequest, 'term'>): boolean {
    return !this.#closed && message.term === this.#options.currentTerm();
  }
}
