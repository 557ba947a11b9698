/** The dependencies of the RPC handlers; one per endpoint, built in endpoint.ts. */
import type { NodeId } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { BrokerGateway } from '../../common/broker-api.ts';
import type { ReadableBodies } from '../../common/readable-bodies.ts';
import type { AccessGate, Principal } from '../access/access-gate.ts';
import type { SendAdmission } from '../admission/send-admission.ts';
import type { EndpointLogger } from '../endpoint-logger.ts';
import type { QuotaGate } from '../quota-gate.ts';
import type { BackgroundCalls } from './clients/background-calls.ts';
import type { ClientDrain } from './clients/client-drain.ts';
import type { ClientRegistry } from './clients/client-registry.ts';
import type { HeldDeliveries } from './clients/held-deliveries.ts';
import type { Closing, InFlightCalls } from './closing.ts';
import type { EndpointCounters } from './counters.ts';
import type { LargeRequests } from './large-requests.ts';
import type { OpenConnections } from './open-connections.ts';

export interface Environment {
  /** Within a call, the gateway is restricted to the caller's permissions. */
  readonly gateway: BrokerGateway;
  readonly access: AccessGate;
  readonly admission: SendAdmission;
  /** The caller, within a call that has passed the gate. */
  readonly principal?: Principal;
  readonly quotas?: QuotaGate | undefined;
  readonly connections: OpenConnections;
  readonly bodies: ReadableBodies;
  readonly clock: Clock;
  readonly logger: EndpointLogger;
  readonly counters: EndpointCounters;
  readonly background: BackgroundCalls;
  readonly clients: ClientRegistry;
  readonly held: HeldDeliveries;
  readonly inFlight: InFlightCalls;
  readonly largeRequests: LargeRequests;
  readonly closing: Closing;
  readonly clientDrain: ClientDrain;
  readonly clusterName: string;
  /** The broker group of this node. */
  readonly groupId: string;
  readonly nodeId: NodeId;
  readonly advertisedAddress: string;
}
