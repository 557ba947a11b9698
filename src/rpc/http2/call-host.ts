/** What surrounds a call. */
import type { Shares } from '../../base/shares.ts';
import type { Allowance } from './allowance.ts';
import type { FrameWriter } from './frame-writer.ts';
import type { Inflations } from './inflations.ts';
import type { Sender } from './sender.ts';
import type { Service } from './service.ts';
import type { Uploads } from './uploads.ts';

/** What a call uses of its connection. */
export interface CallHost {
  readonly peer: string;
  readonly user: string;
  /** When the latest input was read. */
  readonly nowMs: number;
  /** Input for methods with an intake. A compressed request is expanded before it gets there, and does not count. */
  pacedBytes: number;
  readonly service: Service;
  readonly allowance: Allowance;
  readonly output: FrameWriter;
  readonly sender: Sender;
  readonly uploads: Uploads;
  readonly inflations: Inflations;
  resetStream(streamId: number, code: number): void;
  forget(streamId: number): void;
  /** The last message of a stream of answers is in the output, and its trailers follow. */
  onAnswered(): void;
  /** Runs work that does not come from the socket. An exception closes the connection. */
  guard(work: () => void): void;
}

/** The open calls of all connections. */
export interface CallShares {
  readonly calls: Shares;
  readonly streams: Shares;
}
