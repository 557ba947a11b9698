/**
 * Turns the core's persist effects into log writes. A received entry is written with the bytes that arrived; an own
 * entry gets a new header around its payload. The payload of a config entry is its membership.
 *
 * Invariant: writes are handed over in the order of the effects, and `onDurable` comes in that order.
 */
import { assert } from '../base/assert.ts';
import { crc32 } from '../base/crc32.ts';
import type { LogIndex } from '../base/units.ts';
import { encodeEntry, headerCrcOf, writeEntryHeader } from '../protocol/log/entry-codec.ts';
import { encodeMembership } from '../protocol/log/membership-codec.ts';
import type { ReceivedEntry } from '../protocol/nodes/peer-codec.ts';
import type { PersistEffect } from '../raft/effects.ts';
import type { EntryDesc, SnapshotDesc } from '../raft/entry.ts';
import type { CommitLog, LogBase, StoredEntry } from '../store/log/commit-log.ts';

/** The bytes, from this cycle, of the entries that the core asks to persist. */
export interface CycleBytes {
  /** The received entries, contiguous by index. */
  readonly received: readonly ReceivedEntry[];
  /** The entry that this cycle proposed, without its header (packer.ts). */
  readonly proposed: Uint8Array;
}

export const NO_CYCLE_BYTES: CycleBytes = { received: [], proposed: new Uint8Array(0) };
const NO_PAYLOAD = new Uint8Array(0);

export class PersistRunner {
  readonly #log: CommitLog;
  readonly #baseOf: (snapshot: SnapshotDesc) => LogBase;
  readonly #onDurable: (effect: PersistEffect) => void;
  #pendingCount = 0;

  /** @param baseOf the log's base once the snapshot has replaced the log */
  constructor(
    log: CommitLog,
    baseOf: (snapshot: SnapshotDesc) => LogBase,
    onDurable: (effect: PersistEffect) => void,
  ) {
    this.#log = log;
    this.#baseOf = baseOf;
    this.#onDurable = onDurable;
  }

  /** Writes whose `onDurable` has not come yet. */
  get pendingCount(): number {
    return this.#pendingCount;
  }

  /** @param leaderCommit the commit index that own entries carry as evidence for recovery */
  write(effect: PersistEffect, bytes: CycleBytes, leaderCommit: LogIndex): void {
    this.#pendingCount++;
    this.#log.persist({
      hardState: effect.hardState,
      base: effect.snapshot === null ? null : this.#baseOf(effect.snapshot),
      truncateFrom: effect.truncateFrom,
      entries: this.#storedEntries(effect, bytes, leaderCommit),
      isUncached: bytes.received.length > 0,
      onDurable: () => {
        this.#pendingCount--;
        this.#onDurable(effect);
      },
    });
  }

  #storedEntries(
    effect: PersistEffect,
    bytes: CycleBytes,
    leaderCommit: LogIndex,
  ): readonly StoredEntry[] {
    let prevHeaderCrc: number | null = null;
    return effect.entries.map((desc) => {
      const received = receivedAt(bytes.received, desc);
      if (received !== null) return { desc, bytes: received.bytes };
      assert(effect.truncateFrom === null, 'a leader does not cut its log');
      const chained = prevHeaderCrc ?? this.#log.lastHeaderCrc;
      const fields = { leaderCommit, prevHeaderCrc: chained, ...desc };
      const entry =
        desc.type === 'data' ? bytes.proposed : encodeEntry(fields, payloadOf(desc, effect));
      if (desc.type === 'data') writeEntryHeader(entry, fields);
      prevHeaderCrc = headerCrcOf(entry);
      return { desc, bytes: entry };
    });
  }
}

function receivedAt(received: readonly ReceivedEntry[], desc: EntryDesc): ReceivedEntry | null {
  const first = received[0];
  if (first === undefined) return null;
  const found = received[desc.index - first.desc.index];
  return found !== undefined && found.desc.term === desc.term ? found : null;
}

function payloadOf(desc: EntryDesc, effect: PersistEffect): Uint8Array {
  return desc.type === 'config' ? configPayload(desc, effect) : NO_PAYLOAD;
}

/** A membership has one encoding, so the payload has the size and CRC that the core was given. */
function configPayload(desc: EntryDesc, { memberships }: PersistEffect): Uint8Array {
  const logged = memberships.find(({ index }) => index === desc.index);
  assert(logged !== undefined, 'a config entry comes with its membership', () => desc);
  const payload = encodeMembership(logged.membership);
  assert(
    payload.length === desc.payloadSizeBytes && crc32(payload) === desc.payloadCrc,
    'a membership is encoded as it was described',
    () => desc,
  );
  return payload;
}
