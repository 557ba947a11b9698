/** One connection of a classic client. */
import type { CertificateIdentity } from '../../../../io/certificate-identity.ts';
import type { Frame } from '../../../../protocol/remoting/frame.ts';
import type { Asker } from '../../access/access-gate.ts';
import type { Recipient } from '../../sessions/told-receipts.ts';
import type { Heartbeat } from './heartbeat-body.ts';

export interface Peer {
  /** `ip:port`. */
  readonly address: string;
  readonly certificate?: CertificateIdentity | null;
  /** What it said of itself last; null: nothing yet. */
  heartbeat: Heartbeat | null;
  /** Who signed the last heartbeat. Left out: there was none, or the node has no access control. */
  asker?: Asker;
  /** Language and version in the last heartbeat. */
  program: Pick<Frame, 'language' | 'version'>;
  /** The connection, as far as receipts go. */
  readonly recipient: Recipient;
  /** Aborted when the connection is gone. */
  readonly signal: AbortSignal;
  /** The same, and when this node stops: long polls end then. */
  readonly polling: AbortSignal;
  /** When the offset of a queue was passed on from a pull. */
  readonly commits: Map<string, { readonly offset: number; readonly atMs: number }>;
  notify(code: number, fields: Readonly<Record<string, string | number>>, body?: Uint8Array): void;
  /** @returns the client's response; null if the signal is aborted first */
  request(
    code: number,
    fields: Readonly<Record<string, string | number>>,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<Frame | null>;
}
