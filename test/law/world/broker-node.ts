/** One broker process: the production services, gateway and both endpoints, without sockets. */
import type { NodeId } from '../../../src/base/units.ts';
import { createGateway, type Gateway } from '../../../src/broker/cluster/gateway.ts';
import type {
  BrokerCall,
  BrokerGateway,
  BrokerReply,
} from '../../../src/broker/common/broker-api.ts';
import { NO_BROKER_GROUPS } from '../../../src/broker/common/broker-groups.ts';
import { openGate } from '../../../src/broker/front/access/access-gate.ts';
import { openRemotingService } from '../../../src/broker/front/classic/endpoint.ts';
import { type EndpointLogger, SILENT_LOGGER } from '../../../src/broker/front/endpoint-logger.ts';
import { Front } from '../../../src/broker/front/front.ts';
import { environmentOf, implementation } from '../../../src/broker/front/grpc/endpoint.ts';
import { OpenConnections } from '../../../src/broker/front/grpc/open-connections.ts';
import { QuotaGate } from '../../../src/broker/front/quota-gate.ts';
import { StateCopy } from '../../../src/broker/front/state-copy.ts';
import { type Broker, type BrokerOptions, createBroker } from '../../../src/broker/group/broker.ts';
import { GroupNodes } from '../../../src/broker/group/leader/group-nodes.ts';
import { TRANSACTION_SETTINGS } from '../../../src/broker/group/messages/transaction-limits.ts';
import { BrokerCallFailure } from '../../../src/client/broker-call-client.ts';
import type { Clock } from '../../../src/io/clock.ts';
import { allowsFollower, BROKER_CALLS } from '../../../src/protocol/requests/broker-requests.ts';
import { isUnconfirmed } from '../../../src/protocol/requests/follower-reads.ts';
import { NodeClock } from '../../stack/node-clock.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';
import type { BrokerGroup } from './broker-group.ts';
import { joinCluster, type Membership } from './join-cluster.ts';
import { Link } from './link.ts';
import { CLUSTER_NAME, storeHostOf } from './names.ts';
import { addressesOf, ReplicaView } from './replica-view.ts';

const SKEW_MS_MAX = 200;
const RETENTION_PERIOD_MS = 2_000;
const CHECK_INTERVAL_MS = 10_000;
/** Any consumer with a backlog is far behind. */
const FOLLOWER_READS = { behindBytesMin: 1, unconfirmedMsMax: 20_000 };

/** Makes the broker of a node. A planted bug changes its options or its answers. */
export type Plant = (options: BrokerOptions) => Broker;
export const NO_BUG: Plant = createBroker;

export class BrokerNode {
  readonly group: BrokerGroup;
  readonly nodeId: NodeId;
  readonly view: ReplicaView;
  readonly clock: Clock;
  readonly time: Broker['time'];
  readonly gateway: Gateway;
  readonly classic: ReturnType<typeof openRemotingService>;
  readonly grpc: ReturnType<typeof implementation>;
  /** How far its wall clock is set ahead. */
  jumpMs = 0;
  readonly #membership: Membership | null = null;
  readonly #ownClock: NodeClock;
  readonly #links = new Set<Link>();
  readonly #toPeers = new Map<BrokerNode, Link>();
  #isDead = false;

  constructor(group: BrokerGroup, nodeId: NodeId, bootId: string) {
    const { autoCreateTopics, plant, random, timeline } = group.options;
    this.group = group;
    this.nodeId = nodeId;
    const replica = new ReplicaView(group, nodeId, bootId);
    this.view = replica;
    const own = new NodeClock(timeline, random.below(SKEW_MS_MAX));
    this.#ownClock = own;
    const clock: Clock = {
      monotonicMs: () => own.monotonicMs(),
      wallMs: () => own.wallMs() + this.jumpMs,
      setTimer: (delayMs, onFire) => own.setTimer(delayMs, onFire),
    };
    this.clock = clock;
    const transport = { call: this.#forward.bind(this), close: () => {} };
    const nodes = new GroupNodes(replica, transport);
    const copy = new StateCopy();
    const front = new Front({ access: openGate(), copy, nodes, clock });
    const { cluster } = group;
    const broker = plant({
      askFront: front.answer,
      replica,
      clock,
      autoCreateTopics,
      storeHost: storeHostOf(nodeId),
      transport,
      retention: cluster.retention,
      retentionBounds: () => group.extent,
      retentionPeriodMs: RETENTION_PERIOD_MS,
      ...(group.options.copy !== null && { followerReads: FOLLOWER_READS }),
      ...(cluster.hasSeveral && {
        joinsCatalogue: true,
        brokerGroups: () => this.#membership?.brokerGroups ?? NO_BROKER_GROUPS,
        liveNodes: () => this.gateway.local.liveNodes(),
      }),
      retentionQueuesPerEntryMax: 3,
      transactions: { ...TRANSACTION_SETTINGS, checkIntervalMs: CHECK_INTERVAL_MS },
    });
    this.time = broker.time;
    const gateway = createGateway({
      replica,
      clock,
      transport,
      broker: this.#counting(broker),
      ownAddresses: addressesOf(nodeId),
      memberRaftAddress: (id) => id,
    });
    this.#membership = joinCluster(this, gateway, copy);
    this.gateway = this.#membership?.gateway ?? gateway;
    const endpoints = this.#openEndpoints(broker, front, this.#membership?.linked ?? gateway);
    this.classic = endpoints.classic;
    this.grpc = endpoints.grpc;
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  async unregister(): Promise<void> {
    await this.#membership?.registration.close();
  }

  #counting(broker: Broker): Broker {
    const { saw } = this.group.options;
    const serve: Broker['serve'] = (request, context) => {
      saw(`request ${request.kind}`);
      const serving = broker.serve(request, context);
      if (this.view.leadership() !== null || !allowsFollower(request)) return serving;
      return serving.then((answer) => {
        saw(`${isUnconfirmed(answer) ? 'unconfirmed' : 'confirmed'} ${request.kind} at a follower`);
        return answer;
      });
    };
    return withOverrides(broker, { serve });
  }

  #openEndpoints({ bodies, counters, meters }: Broker, front: Front, gateway: BrokerGateway) {
    const { clock, nodeId } = this;
    const { autoCreateTopics, name, onBug } = this.group.options;
    const error: EndpointLogger['error'] = (fields) => onBug(Reflect.get(fields, 'err'));
    const storeHost = storeHostOf(nodeId);
    const shared = {
      gateway,
      clock,
      bodies,
      ...front.sessions,
      quotas: new QuotaGate(meters, clock),
      clusterName: CLUSTER_NAME,
      logger: { ...SILENT_LOGGER, error },
      listenAddress: storeHost,
      door: null,
    };
    const classic = openRemotingService({
      ...shared,
      counters,
      storeHost,
      bootId: this.view.bootId,
      secondPort: null,
      version: '0.0.0',
      brokerName: name,
    });
    const own = { nodeId, autoCreateTopics, groupId: name, advertisedAddress: null };
    const grpc = implementation(
      environmentOf({ ...shared, ...own }, addressesOf(nodeId).grpc, new OpenConnections()),
    );
    return { classic, grpc };
  }

  /** A connection that ends with this process. */
  accept(): Link {
    const { random, timeline } = this.group.options;
    const link = new Link(timeline, random);
    this.#links.add(link);
    link.onCut(() => this.#links.delete(link));
    return link;
  }

  die(): void {
    this.#isDead = true;
    this.#ownClock.die();
    for (const link of [...this.#links, ...this.#toPeers.values()]) link.cut();
  }

  /** A call of another node or of the command line, in its bytes. @returns null: no answer */
  call(link: Link, call: BrokerCall, signal: AbortSignal): Promise<BrokerReply | null> {
    const bytes = BROKER_CALLS.encodeCall(call);
    const gone = new AbortController();
    return new Promise((resolve) => {
      const end = (reply: BrokerReply | null): void => {
        forget();
        timer.cancel();
        signal.removeEventListener('abort', giveUp);
        resolve(reply);
      };
      const giveUp = (): void => {
        if (link.isCut) gone.abort();
        else link.toServer(() => gone.abort());
        end(null);
      };
      const forget = link.onCut(giveUp);
      const timer = this.group.options.timeline.setTimer(call.remainingMs, giveUp);
      signal.addEventListener('abort', giveUp);
      link.toServer(async () => {
        const reply = await this.gateway.answer(BROKER_CALLS.decodeCall(bytes), gone.signal);
        const answer = BROKER_CALLS.encodeReply(reply);
        link.toClient(() => end(BROKER_CALLS.decodeReply(answer)));
      });
    });
  }

  async #forward(address: string, call: BrokerCall, signal: AbortSignal): Promise<BrokerReply> {
    const peer = this.group.nodes.get(address as NodeId);
    const isApart = [this, peer ?? this].some(({ view }) => this.group.isCutOff(view));
    if (peer !== undefined && !isApart && !this.#isDead && !signal.aborted) {
      const link = this.#toPeers.get(peer) ?? peer.accept();
      this.#toPeers.set(peer, link);
      const reply = await peer.call(link, call, signal);
      if (reply !== null) return reply;
    }
    throw new BrokerCallFailure('unreachable', 'the connection broke');
  }
}
