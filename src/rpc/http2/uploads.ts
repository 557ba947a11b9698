/**
 * Decides which large requests of a connection get a window for their whole message. Clients interleave their streams, so
 * without this every request would be held, and none complete.
 *
 * A proxy may stop reading its client while one stream lacks a window, as HAProxy 2.6 does. The admitted requests then wait
 * for the others, for ever. Such a peer is *blocked*: it answers pings, and sends nothing of what it may. Its waiting requests
 * are admitted as far as its user's share has room, and the rest are refused.
 */
import type { Lease } from '../../base/shares.ts';
import type { Allowance } from './allowance.ts';
import type { FrameWriter } from './frame-writer.ts';
import { PING_PAYLOAD } from './frames.ts';
import { BLOCKED_MS_MAX, BLOCKED_PINGS, TICK_MS, UPLOADS_BYTES_MAX } from './limits.ts';

export interface Upload {
  /** The request may now arrive in full. */
  admit(sizeBytes: number): void;
  /** Ends the call. */
  refuse(): void;
}

export class Uploads {
  /** null for a stranger, whose claims cost it nothing and must take no room from others. */
  share: Lease | null = null;
  readonly #allowance: Allowance;
  readonly #output: FrameWriter;
  readonly #waiting = new Map<Upload, number>();
  #admittedBytes = 0;
  /** The part of them that counts against the share. */
  #sharedBytes = 0;
  #isPinging = false;
  /** Pings that were answered since an upload last arrived in part, or was admitted. */
  #quietCount = 0;
  #blockedMs = 0;

  constructor(allowance: Allowance, output: FrameWriter) {
    this.#allowance = allowance;
    this.#output = output;
  }

  get #isBlocked(): boolean {
    return this.#quietCount >= BLOCKED_PINGS;
  }

  ask(upload: Upload, sizeBytes: number): void {
    this.#waiting.set(upload, sizeBytes);
    this.#admitNext();
  }

  /** @param admittedBytes 0 if it was still waiting */
  end(upload: Upload, admittedBytes: number): void {
    this.#waiting.delete(upload);
    this.#admittedBytes -= admittedBytes;
    this.#resizeShare(Math.min(this.#sharedBytes, this.#admittedBytes));
    this.#admitNext();
  }

  /** Bytes of an admitted request have arrived. */
  onProgress(): void {
    this.#quietCount = 0;
    this.#blockedMs = 0;
    this.#ping();
  }

  onPong(): void {
    if (!this.#isPinging) return;
    this.#isPinging = false;
    if (this.#waiting.size > 0) this.#quietCount++;
    this.#admitNext();
  }

  tick(): void {
    if (this.#waiting.size === 0) return;
    this.#admitNext();
    if (this.#isBlocked) this.#blockedMs += TICK_MS;
    if (this.#blockedMs < BLOCKED_MS_MAX) return;
    for (const upload of [...this.#waiting.keys()].reverse()) upload.refuse();
  }

  /** One upload is always admitted, so that the connection makes progress. */
  #admitNext(): void {
    const waitingCount = this.#waiting.size;
    for (const [upload, sizeBytes] of this.#waiting) {
      if (this.#admittedBytes > 0 && !this.#makesRoom(this.#admittedBytes + sizeBytes)) break;
      this.#waiting.delete(upload);
      this.#admittedBytes += sizeBytes;
      upload.admit(sizeBytes);
    }
    if (this.#waiting.size < waitingCount) this.onProgress();
    else this.#ping();
  }

  #makesRoom(totalBytes: number): boolean {
    if (totalBytes <= UPLOADS_BYTES_MAX && !this.#allowance.isPortCrowded) return true;
    return this.#isBlocked && this.#resizeShare(totalBytes);
  }

  /** @returns false if that is refused */
  #resizeShare(sizeBytes: number): boolean {
    if (this.share?.resize(sizeBytes) !== null) return false;
    this.#sharedBytes = sizeBytes;
    return true;
  }

  #ping(): void {
    if (this.#waiting.size === 0 || this.#isPinging || this.#isBlocked) return;
    this.#isPinging = true;
    this.#output.ping(0, PING_PAYLOAD);
  }
}
