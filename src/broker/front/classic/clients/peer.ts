/** One connection of a classic client. */
import type { CertificateIdentity } from '../../../../io/certificate-identity.ts';
import type { Frame } from '../../../../protocol/remoting/frame.ts';
import type { Principal } from '../../access/access-gate.ts';
import type { ConnectionSeat } from './connection-seat.ts';
import type { Heartbeat } from './heartbeat-body.ts';
import type { LastSends } from './last-sends.ts';
import type { Recipient } from './producer-connection.ts';

export interface Peer {
  /** `ip:port`. */
  readonly address: string;
  readonly seat: ConnectionSeat;
  readonly certificate?: CertificateIdentity | null;
  /** The last heartbeat; null before the first. */
  heartbeat: Heartbeat | null;
  /** The signer of the last heartbeat. Absent if there was none. */
  principal?: Principal;
  /** Ends the watch on that user's rights. */
  unwatch?: () => void;
  /** Language and version in the last heartbeat. */
  program: Pick<Frame, 'language' | 'version'>;
  /** The connection, for tracking which receipts the client has received. */
  readonly recipient: Recipient;
  readonly latestSends: LastSends;
  /** How long the send that is being read has waited for its admission. */
  waitedMs: number;
  /** Aborted when the connection is gone. */
  readonly signal: AbortSignal;
  /** Like `signal`, but also aborted when this node stops, which ends long polls. */
  readonly polling: AbortSignal;
  /** Per queue, the last consumer offset forwarded from a pull, and when. */
  readonly commits: Map<string, { readonly offset: number; readonly atMs: number }>;
  /** @returns false if the client has left too much unread */
  notify(
    code: number,
    fields: Readonly<Record<string, string | number>>,
    body?: Uint8Array,
  ): boolean;
  /** @returns the client's response; null if the signal is aborted first */
  request(
    code: number,
    fields: Readonly<Record<string, string | number>>,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<Frame | null>;
}
