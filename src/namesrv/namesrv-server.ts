/**
 * The name server: a route table behind gRPC. It starts empty and keeps nothing, so after a restart it is
 * not ready (readiness.ts) for the second or two until the brokers have registered again.
 *
 * Not here: the rules of routes (route-table.ts), logging (the caller turns events into lines).
 */

import { type Server, status } from '@grpc/grpc-js';
import type { NodeId, Term } from '../base/units.ts';
import { identityInMetadata } from '../io/certificate-identity.ts';
import type { Clock, Timer } from '../io/clock.ts';
import { type ConnectionAcceptor, createGrpcServer } from '../io/grpc-server.ts';
import { createSortingAcceptor } from '../io/sorting-acceptor.ts';
import {
  type ClaimRefusal,
  type GroupRoute,
  NAME_SERVER_METHODS,
  type NodeName,
  type RegisterOutcome,
  type Registration,
  type Routes,
  type Unregistration,
} from '../protocol/nodes/name-server.ts';
import { RpcError } from '../rpc/rpc-error.ts';
import { bind, type RpcCall, rpcService } from '../rpc/server.ts';
import { ClassicPort, isClassic } from './classic-port.ts';
import type { RouteOptions } from './classic-routes.ts';
import { Histories, type HistoryVerdict } from './histories.ts';
import { Incarnations } from './incarnations.ts';
import {
  CLOSE_GRACE_MS,
  CONNECTION_CALLS_MAX,
  KEEPALIVE_TIME_MS,
  KEEPALIVE_TIMEOUT_MS,
  NAME_SERVER_SHARES,
  REFUSAL_LOG_PERIOD_MS,
  REQUEST_SIZE_BYTES_MAX,
  SCAN_INTERVAL_MS,
  TOPIC_COUNT_MAX,
} from './limits.ts';
import { LostGroups } from './lost-groups.ts';
import { keysKnown, type MemberProofs, missingProof } from './member-check.ts';
import { type PortBounds, PortShares } from './port-shares.ts';
import { withProbes } from './probe-acceptor.ts';
import { NOT_READY, type Readiness, readinessOf } from './readiness.ts';
import { RegistrationShares } from './registration-shares.ts';
import { withRosters } from './rosters.ts';
import { type GroupRegistrations, RouteTable } from './route-table.ts';

export interface NameServerOptions extends RouteOptions {
  /** `host:port`; port 0 takes a free one. */
  readonly listenAddress: string;
  /** Default: plain text only. */
  readonly acceptor?: ConnectionAcceptor | null;
  /** Gets each connection before the probes and TLS do. */
  readonly around?: (acceptor: ConnectionAcceptor) => ConnectionAcceptor | null;
  /** Default: any caller may register. */
  readonly proofs?: MemberProofs;
  /** Default: the name server has no TLS. */
  readonly certificates?: {
    ownFingerprint(): string | undefined;
    revoke(fingerprints: readonly string[]): void;
  };
  /** The operator's choice: cluster ids by broker name. Default: none. */
  readonly serveOnly?: ReadonlyMap<string, string>;
  /** Default: the limits of this port. */
  readonly bounds?: PortBounds;
  readonly clock: Clock;
  readonly onEvent?: (event: NameServerEvent) => void;
}

export type NameServerEvent =
  /** `count` includes the refusals since the previous event. */
  | {
      readonly kind: 'registrationRefused';
      readonly from: string;
      readonly why: string;
      readonly count: number;
    }
  /** Reported once per history while it keeps registering. */
  | { readonly kind: 'historyRefused'; readonly node: NodeName; readonly served: string | null }
  | { readonly kind: 'historyChanged'; readonly node: NodeName; readonly displaced: string }
  | { readonly kind: 'nodeJoined'; readonly node: NodeName }
  | {
      readonly kind: 'nodeLeft';
      readonly node: NodeName;
      readonly why: 'unregistered' | 'silent' | 'superseded';
    }
  | {
      readonly kind: 'masterChanged';
      readonly cluster: string;
      readonly group: string;
      readonly master: NodeId | null;
      readonly term: Term;
    }
  /** All but `lowerTerm` need an operator: two histories claim one name. */
  | {
      readonly kind: 'claimRefused';
      readonly node: NodeName;
      readonly term: Term;
      readonly why: ClaimRefusal;
      readonly highestTerm: Term;
      readonly highestNodeId: NodeId;
    };

export interface RunningNameServer {
  readonly address: string;
  close(): Promise<void>;
}

/** @throws FatalError when the address cannot be listened on. */
export async function startNameServer(options: NameServerOptions): Promise<RunningNameServer> {
  const service = new NameServerService(options);
  const classic = new ClassicPort(service, options.clock, options);
  const acceptor = createSortingAcceptor({
    acceptor: options.acceptor ?? null,
    isOther: isClassic,
    admitOther: (connection) => classic.admit(connection),
  });
  const probed = withProbes(acceptor, () => {
    const readiness = service.readiness();
    return readiness === 'ready' ? null : NOT_READY[readiness];
  });
  const shares = new PortShares(options.clock, options.bounds);
  const server = createGrpcServer({
    acceptor: shares.around(options.around?.(probed) ?? probed),
    interceptor: shares.interceptor,
    'grpc.max_concurrent_streams': CONNECTION_CALLS_MAX,
    'grpc.max_receive_message_length': REQUEST_SIZE_BYTES_MAX,
    'grpc.keepalive_time_ms': KEEPALIVE_TIME_MS,
    'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
  });
  const { definition, implementation } = rpcService(
    NAME_SERVER_METHODS,
    {
      register: (registration, call) => {
        const outcome = service.register(registration, call);
        // A forged list could shut every broker out, so even an open name server takes one only from a node.
        if (outcome.kind === 'recorded' && identityInMetadata(call.metadata)?.role === 'node')
          options.certificates?.revoke(registration.revoked ?? []);
        return outcome;
      },
      unregister: (unregistration, call) => service.unregister(unregistration, call),
      routes: (topics) => service.routes(topics),
      groups: () => service.groups(),
      keys: (fingerprints) => ({
        ...keysKnown(options.proofs?.keys ?? null, fingerprints),
        certificate: options.certificates?.ownFingerprint(),
      }),
    },
    (error) => {
      throw error;
    },
  );
  server.addService(definition, implementation);
  const { listenAddress } = options;
  const port = await bind(
    server,
    listenAddress,
    (why) => `Cannot listen on ${listenAddress}: ${why}`,
  );
  service.startScanning();
  const host = options.listenAddress.slice(0, options.listenAddress.lastIndexOf(':'));
  let closing: Promise<void> | null = null;
  return {
    address: `${host}:${port}`,
    close: () => {
      closing ??= shutDown(server, service, options.clock);
      return closing;
    },
  };
}

/** Each request is handled synchronously. */
class NameServerService {
  readonly #shares: RegistrationShares;
  readonly #table = new RouteTable((node) => this.#onRemoved(node));
  readonly #incarnations = new Incarnations(this.#table);
  readonly #lost = new LostGroups(this.#table);
  readonly #histories: Histories;
  readonly #masters = new Map<string, NodeId | null>();
  readonly #clock: Clock;
  readonly #onEvent: (event: NameServerEvent) => void;
  readonly #proofs: MemberProofs | null;
  #scan: Timer | null = null;
  /** When the table last stopped being empty. */
  #heardSinceMs = 0;
  #refusedCount = 0;
  #refusalLoggedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ bounds, clock, onEvent, proofs, serveOnly = new Map() }: NameServerOptions) {
    this.#shares = new RegistrationShares((bounds ?? NAME_SERVER_SHARES).registrations);
    this.#histories = new Histories(this.#table, serveOnly, clock.monotonicMs());
    this.#proofs = proofs ?? null;
    this.#clock = clock;
    this.#onEvent = onEvent ?? (() => {});
  }

  register(registration: Registration, call: RpcCall): RegisterOutcome {
    this.#requireMember(registration, call);
    refuseTooMany(registration.topics);
    const refusal = this.#shares.reserve(registration, call.peer);
    if (refusal !== null) throw new RpcError(status.RESOURCE_EXHAUSTED, refusal);
    try {
      return this.#record(registration);
    } finally {
      this.#shares.settle(registration, this.#table.registrationOf(registration));
    }
  }

  #record(registration: Registration): RegisterOutcome {
    const isNew = this.#table.registrationOf(registration) === null;
    if (this.#table.nodeCount === 0) this.#heardSinceMs = this.#clock.monotonicMs();
    if (this.#lost.has(registration)) return { kind: 'lost' };
    const verdict = this.#histories.admit(registration, this.#clock.monotonicMs());
    if (verdict.kind === 'refused') return this.#refuseHistory(registration, verdict);
    const { displaced } = verdict;
    if (displaced !== null)
      this.#onEvent({ kind: 'historyChanged', node: nameOf(registration), displaced });
    const standing = this.#incarnations.admit(registration);
    if (standing.kind === 'superseded') return standing;
    for (const node of [...standing.dropped, ...this.#lost.learn(registration)])
      this.#onEvent({ kind: 'nodeLeft', node: nameOf(node), why: 'superseded' });
    const outcome = this.#table.register(registration, this.#clock.monotonicMs());
    if (isNew && outcome.kind === 'recorded')
      this.#onEvent({ kind: 'nodeJoined', node: nameOf(registration) });
    const isNews = registration.claimsLeadership && registration.standing !== 'outclaimed';
    if (outcome.kind === 'claimRefused' && isNews) {
      const { term } = registration;
      this.#onEvent({ ...outcome, node: nameOf(registration), term });
    }
    this.#tellMaster(registration);
    if (outcome.kind !== 'recorded') return outcome;
    const rival = this.#table.rivalOf(registration);
    const twins = rival
      ? [`${rival.cluster} at node ${rival.nodeId} (${rival.addresses.raft})`]
      : [];
    return { ...outcome, rivals: [...this.#histories.refusedAs(registration.group), ...twins] };
  }

  #refuseHistory(
    registration: Registration,
    { served, isNews }: Extract<HistoryVerdict, { kind: 'refused' }>,
  ): RegisterOutcome {
    if (isNews) this.#onEvent({ kind: 'historyRefused', node: nameOf(registration), served });
    const isReplaced = this.#histories.isReplaced(registration);
    return { kind: 'historyRefused', served, ...(isReplaced && { isReplaced }) };
  }

  unregister(unregistration: Unregistration, call: RpcCall): boolean {
    this.#requireMember(unregistration, call);
    this.#histories.forget(unregistration);
    const removed = this.#table.unregister(unregistration);
    if (removed) {
      const node = nameOf(unregistration);
      this.#onEvent({ kind: 'nodeLeft', node, why: 'unregistered' });
    }
    this.#tellMaster(unregistration);
    return removed;
  }

  routes(topics: readonly string[]): Routes {
    refuseTooMany(topics);
    return this.#table.routes(topics, this.#clock.monotonicMs());
  }

  groups(): readonly GroupRoute[] {
    return withRosters(this.#table.said(this.#clock.monotonicMs()));
  }

  lastSaid(nowMs: number): readonly GroupRegistrations[] {
    return this.#table.lastSaid(nowMs);
  }

  readiness(): Readiness {
    const nowMs = this.#clock.monotonicMs();
    return readinessOf(this.#table.lastSaid(nowMs), nowMs - this.#heardSinceMs);
  }

  startScanning(): void {
    this.#scan = this.#clock.setTimer(SCAN_INTERVAL_MS, () => {
      for (const node of this.#table.expire(this.#clock.monotonicMs())) {
        this.#onEvent({ kind: 'nodeLeft', node, why: 'silent' });
        this.#tellMaster(node);
      }
      this.#histories.expire(this.#clock.monotonicMs());
      this.startScanning();
    });
  }

  stopScanning(): void {
    this.#scan?.cancel();
  }

  #requireMember(request: Registration | Unregistration, call: RpcCall): void {
    const why = this.#proofs === null ? null : missingProof(this.#proofs, request, call.metadata);
    if (why === null) return;
    const count = ++this.#refusedCount;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#refusalLoggedAtMs >= REFUSAL_LOG_PERIOD_MS) {
      this.#onEvent({ kind: 'registrationRefused', from: call.peer, why, count });
      this.#refusalLoggedAtMs = nowMs;
      this.#refusedCount = 0;
    }
    throw new RpcError(status.PERMISSION_DENIED, why);
  }

  #onRemoved(node: NodeName): void {
    this.#shares.settle(node, null);
    if (!this.#table.has(node)) this.#masters.delete(keyOf(node));
  }

  #tellMaster(name: NodeName): void {
    const route = this.#table.routeOf(name, this.#clock.monotonicMs());
    if (route === null) return;
    const { cluster, group, master, claimTerm } = route;
    if ((this.#masters.get(keyOf(name)) ?? null) !== master)
      this.#onEvent({ kind: 'masterChanged', cluster, group, master, term: claimTerm });
    this.#masters.set(keyOf(name), master);
  }
}

function keyOf({ cluster, group }: NodeName): string {
  return JSON.stringify([cluster, group]);
}

function refuseTooMany(topics: readonly string[]): void {
  if (topics.length <= TOPIC_COUNT_MAX) return;
  throw new RpcError(
    status.RESOURCE_EXHAUSTED,
    `${topics.length} topics: the limit is ${TOPIC_COUNT_MAX}`,
  );
}

function nameOf({ cluster, group, nodeId }: NodeName): NodeName {
  return { cluster, group, nodeId };
}

/** Calls in progress may finish; connections that stay open after that are cut. */
function shutDown(server: Server, service: NameServerService, clock: Clock): Promise<void> {
  service.stopScanning();
  return new Promise((resolve) => {
    const timer = clock.setTimer(CLOSE_GRACE_MS, () => server.forceShutdown());
    server.tryShutdown(() => {
      timer.cancel();
      resolve();
    });
  });
}
