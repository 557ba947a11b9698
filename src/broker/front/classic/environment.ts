/** What handlers of the classic port work with. */
import type { CertificateIdentity } from '../../../io/certificate-identity.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Frame } from '../../../protocol/remoting/frame.ts';
import { onTopic } from '../../../protocol/security/access.ts';
import type { BrokerGateway, CallContext } from '../../common/broker-api.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import type { AccessGate, Asker } from '../access/access-gate.ts';
import type { ReadableBodies } from '../bodies/readable-bodies.ts';
import type { EndpointLogger } from '../grpc/logger.ts';
import type { QuotaGate } from '../quotas/quota-gate.ts';
import type { Recipient, ToldReceipts } from '../sessions/told-receipts.ts';
import type { Answer } from './answer.ts';
import type { Heartbeat } from './heartbeat-body.ts';
import type { LocalMembers } from './local-members.ts';
import type { TrafficMeter } from './traffic-meter.ts';

export interface Environment {
  /** Of a request: that of its sender, who may not ask for everything. */
  readonly gateway: BrokerGateway;
  readonly access: AccessGate;
  readonly quotas?: QuotaGate | undefined;
  readonly bodies: ReadableBodies;
  readonly clock: Clock;
  readonly logger: EndpointLogger;
  readonly members: LocalMembers;
  /** `ip:port` of this port as message ids carry it. */
  readonly storeHost: string;
  /** Under which clients know the nodes of the group together. */
  readonly brokerName: string;
  readonly clusterName: string;
  /** Version of mq-raft. */
  readonly version: string;
  readonly counters: BrokerCounters;
  readonly bodySizeBytesMax?: number;
  readonly traffic: TrafficMeter;
  readonly told: ToldReceipts;
  /** Changes with each start of the process. */
  readonly bootId: string;
}

/** One client at the other end. */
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

export type Handler = (request: Frame, peer: Peer, environment: Environment) => Promise<Answer>;

/** Client ids and producer groups are the client's own word, so they give no right to a message. */
export function mayPublish(
  access: AccessGate,
  { asker }: Peer,
  topic: string,
  kind: string,
): boolean {
  if (asker === undefined) return access.mode !== 'enforce';
  return access.allows(asker, [onTopic(topic, 'pub')], { kind });
}

export function within({ clock }: Environment, { signal }: Peer, ms: number): CallContext {
  return { deadlineAtMonotonicMs: clock.monotonicMs() + ms, signal };
}
