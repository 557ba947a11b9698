/**
 * Finds the deliveries of one client, across all queues. Only a leader asks, so the index is made from the rows at the first
 * question, and other nodes do not pay for it.
 */
import { QueueOffset } from '../../../../base/units.ts';
import { prefixEnd, readU64Key, TABLE } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { InFlight } from '../values.ts';
import { lastOf, membersOf, type Run } from './deliveries.ts';
import {
  decodeInFlight,
  inFlightKeyOf,
  QUEUE_OFFSET_SIZE_BYTES,
  suffixIn,
} from './in-flight-row.ts';
import type { OpenQueues } from './open-queues.ts';
import { keyOf, type ProgressKey } from './progress-key.ts';

export interface QueueDelivery extends ProgressKey {
  readonly inFlight: InFlight;
}

export class ClientRows {
  readonly #overlay: Overlay;
  readonly #open: OpenQueues;
  /** The keys of rows, by client id; null until the first question. */
  #keys: Map<string, Set<string>> | null = null;

  constructor(overlay: Overlay, open: OpenQueues) {
    this.#overlay = overlay;
    this.#open = open;
  }

  /**
   * In no order. Those of a deleted topic are included until they are purged. A reader may pause while entries are applied: it
   * then misses none that stays, but may get one that has ended, or one twice.
   */
  *deliveriesTo(clientId: string): Generator<QueueDelivery> {
    for (const key of (this.#keys ?? this.#load()).get(clientId) ?? []) {
      const row = this.#overlay.get(key);
      const run = row && runOf(key, row);
      if (run?.shared.clientId !== clientId) continue;
      const { group, queueId, topicNumber } = keyOf(suffixIn(key));
      for (const inFlight of membersOf(run)) yield { group, topicNumber, queueId, inFlight };
    }
  }

  add(key: string, clientId: string): void {
    if (this.#keys === null) return;
    const keys = this.#keys.get(clientId);
    if (keys === undefined) this.#keys.set(clientId, new Set([key]));
    else keys.add(key);
  }

  /** Call it before the run changes. */
  delete(suffix: string, run: Run): void {
    const { clientId } = run.shared;
    const keys = this.#keys?.get(clientId);
    keys?.delete(inFlightKeyOf(suffix, lastOf(run)));
    if (keys?.size === 0) this.#keys?.delete(clientId);
  }

  /** The rows of a deleted topic are purged without passing here, so the index is made again. */
  onPurge(suffix: string): void {
    if (this.#open.has(suffix)) this.#keys = null;
  }

  #load(): Map<string, Set<string>> {
    this.#keys = new Map();
    for (const { key, value } of this.#overlay.range(TABLE.inFlight, prefixEnd(TABLE.inFlight)))
      if (this.#open.has(suffixIn(key))) this.add(key, runOf(key, value).shared.clientId);
    return this.#keys;
  }
}

function runOf(key: string, row: Uint8Array): Run {
  return decodeInFlight(row, QueueOffset(readU64Key(key, key.length - QUEUE_OFFSET_SIZE_BYTES)));
}
