/** The dependencies of the classic port's handlers. */
import type { Clock } from '../../../io/clock.ts';
import type { Frame } from '../../../protocol/remoting/frame.ts';
import { onTopic } from '../../../protocol/security/access.ts';
import type { BrokerGateway, CallContext } from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import type { ReadableBodies } from '../../common/readable-bodies.ts';
import type { AccessGate } from '../access/access-gate.ts';
import type { SendAdmission } from '../admission/send-admission.ts';
import type { EndpointLogger } from '../endpoint-logger.ts';
import type { QuotaGate } from '../quota-gate.ts';
import type { SentReceipts } from '../sessions/sent-receipts.ts';
import type { Answer } from './answer.ts';
import type { LocalMembers } from './clients/local-members.ts';
import type { Peer } from './clients/peer.ts';
import type { TrafficMeter } from './traffic-meter.ts';

export type { Peer };

export interface Environment {
  /** Within a request, the gateway is restricted to the sender's permissions. */
  readonly gateway: BrokerGateway;
  /** The gateway for requests that the node makes on its own behalf. */
  readonly nodeGateway: Pick<BrokerGateway, 'call'>;
  readonly access: AccessGate;
  readonly admission: SendAdmission;
  readonly quotas?: QuotaGate | undefined;
  readonly bodies: ReadableBodies;
  readonly clock: Clock;
  readonly logger: EndpointLogger;
  readonly members: LocalMembers;
  /** `ip:port` of this port as message ids carry it. */
  readonly storeHost: string;
  /** The broker name that all nodes of the broker group share. */
  readonly brokerName: string;
  readonly clusterName: string;
  /** Version of mq-raft. */
  readonly version: string;
  readonly counters: BrokerCounters;
  readonly traffic: TrafficMeter;
  readonly told: SentReceipts;
  /** An id that changes with each start of the process. */
  readonly bootId: string;
  /** The suffix of client ids, made from `bootId`. */
  readonly nodeMark: string;
  /** With `bootId`, it names the producer from which a repeat appears to come. */
  readonly nextRepeatNumber: () => number;
}

export type Handler = (request: Frame, peer: Peer, environment: Environment) => Promise<Answer>;

/** Clients choose their own ids and producer groups, so those grant no access to a message. */
export function mayPublish(
  access: AccessGate,
  { principal }: Peer,
  topic: string,
  kind: string,
): boolean {
  if (principal === undefined || !access.isOn) return access.mode !== 'enforce';
  return access.allows(principal, [onTopic(topic, 'pub')], { kind });
}

export function within({ clock }: Environment, { signal }: Peer, ms: number): CallContext {
  return { deadlineAtMonotonicMs: clock.monotonicMs() + ms, signal };
}

/** For a request whose sender may hang up as soon as it has written it, as at its shutdown. */
export function outlivingPeer({ clock }: Environment, ms: number): CallContext {
  return { deadlineAtMonotonicMs: clock.monotonicMs() + ms, signal: NEVER };
}
