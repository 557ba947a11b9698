/** What a node and its front processes tell each other besides broker requests. All of it is plain data. */

import type { BrokerResponse, TopicRoute } from '../../../broker/common/broker-api.ts';
import type { Scope } from '../../../broker/common/freshness.ts';
import type { FrontRequest } from '../../../broker/common/front-requests.ts';
import type { Subjects } from '../../../broker/common/quota-meters.ts';
import type { StateUpdate } from '../../../broker/common/views.ts';
import type { AccessEvent } from '../../../broker/front/access/access-gate.ts';
import type {
  ClientNotice,
  ClientPresence,
} from '../../../broker/front/grpc/clients/client-registry.ts';
import type { EndpointCounts } from '../../../broker/front/grpc/counters.ts';
import type { MessagingEndpointOptions } from '../../../broker/front/grpc/endpoint.ts';
import type { Departure } from '../../../protocol/admin/admin-report.ts';
import type { Security } from '../../../protocol/requests/security.ts';
import type { ClusterKeys } from '../../../protocol/security/signature.ts';
import type { TlsMaterial } from '../../process/node-tls.ts';
import type { LeaseLeft } from './followed-freshness.ts';

/** The only argument of a broker program that runs as a front. */
export const AS_FRONT = '--as-front-of-parent';
/** The descriptor of the link in a front. Node's own channel, which carries the connections, comes before it. */
export const LINK_FD = 4;

export type EndpointNames = Pick<
  MessagingEndpointOptions,
  'advertisedAddress' | 'clusterName' | 'groupId' | 'listenAddress' | 'nodeId'
>;

/** A front reads no settings, keys or certificates itself: the files may have changed since its node read them. */
export interface FrontPlan {
  readonly version: string;
  /** The front's number, from 1. A front that restarts keeps its number. */
  readonly number: number;
  /** Names this run of the front in the deliveries that it hands out. */
  readonly relay: string;
  readonly logLevel: string;
  readonly names: EndpointNames;
  readonly keys: ClusterKeys | null;
  readonly adminFrom: readonly string[];
  readonly proxyFrom: readonly string[];
  readonly security: FrontSecurity;
}

export interface FrontSecurity {
  readonly inForce: Security;
  readonly refusal: string | null;
  /** null: TLS is off. */
  readonly tls: TlsMaterial | null;
}

export interface FrontReport {
  readonly counts: EndpointCounts;
  readonly clientCount: number;
  readonly streamCount: number;
  /** Connections that have ended. */
  readonly closedCount: number;
  readonly departure: Departure;
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

export interface FrontSide {
  stateUpdate(update: StateUpdate): void;
  security(security: FrontSecurity): void;
  sessions(request: FrontRequest): Promise<BrokerResponse>;
  client(notice: ClientNotice): Promise<ClientPresence>;
  /** The first answer says that the front serves. */
  report(_: null): Promise<FrontReport>;
  /** Answers the calls in progress, and closes all connections. */
  stop(_: null): Promise<void>;
}

export interface NodeSide {
  makeTopic(
    asked: { readonly topic: string; readonly queueCount: number; readonly remainingMs: number },
    signal: AbortSignal,
  ): Promise<void>;
  elsewhere(topic: string): Promise<readonly TopicRoute[]>;
  /** How long the front may authorize on its copy. */
  lease(toConfirm: Scope | null): Promise<LeaseLeft>;
  /** Answered when the record is durable. */
  audit(event: AccessEvent): Promise<void>;
  /** A front numbers the connections that hold slots of a quota. */
  takeSlots(asked: { readonly connection: number; readonly subjects: Subjects }): void;
  freeSlots(connection: number): void;
  /** Asks the other fronts. */
  client(notice: ClientNotice): Promise<ClientPresence>;
}
