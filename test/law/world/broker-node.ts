/** One broker process of the law: its node, its clock and its connections. */
import { once } from 'node:events';
import type { NodeId } from '../../../src/base/units.ts';
import type { BrokerCall, BrokerReply } from '../../../src/broker/common/broker-api.ts';
import { type Broker, type BrokerOptions, createBroker } from '../../../src/broker/group/broker.ts';
import { BrokerCallFailure } from '../../../src/client/broker-call-client.ts';
import type { Clock } from '../../../src/io/clock.ts';
import type { NodeReplica } from '../../../src/node/broker/node-ports.ts';
import { BROKER_CALLS } from '../../../src/protocol/requests/broker-requests.ts';
import { NodeClock } from '../../stack/node-clock.ts';
import type { BrokerGroup } from './broker-group.ts';
import { Link } from './link.ts';
import type { Machine } from './machine.ts';
import { nodeAt } from './names.ts';
import { type SimulatedNode, startNode } from './simulated-node.ts';
import { surroundingsOf } from './surroundings.ts';

const SKEW_MS_MAX = 200;

/** Makes the broker of a node. A planted bug changes its options or its answers. */
export type Plant = (options: BrokerOptions) => Broker;
export const NO_BUG: Plant = createBroker;

export class BrokerNode<View extends NodeReplica = NodeReplica> {
  readonly group: BrokerGroup;
  readonly nodeId: NodeId;
  readonly view: View;
  readonly clock: Clock;
  readonly machine: Machine;
  readonly parts: SimulatedNode['parts'];
  readonly classic: SimulatedNode['classic'];
  readonly grpc: SimulatedNode['grpc'];
  readonly port: SimulatedNode['port'];
  /** How far its wall clock is set ahead. */
  jumpMs = 0;
  /** Decides whether the answer to a forwarded call never arrives. */
  loses: (call: BrokerCall, reply: BrokerReply) => boolean = () => false;
  readonly #registration: SimulatedNode['registration'];
  readonly #ownClock: NodeClock;
  readonly #links = new Set<Link>();
  readonly #toPeers = new Map<BrokerNode, Link>();
  #isDead = false;

  constructor(group: BrokerGroup, nodeId: NodeId, view: View) {
    const { random, timeline } = group.options;
    this.group = group;
    this.nodeId = nodeId;
    this.machine = group.cluster.machine(nodeId);
    this.view = view;
    const own = new NodeClock(timeline, random.below(SKEW_MS_MAX));
    this.#ownClock = own;
    this.clock = {
      monotonicMs: () => own.monotonicMs(),
      wallMs: () => own.wallMs() + this.jumpMs,
      setTimer: (delayMs, onFire) => own.setTimer(delayMs, onFire),
    };
    const { classic, grpc, parts, port, registration } = startNode(surroundingsOf(this));
    this.port = port;
    [this.classic, this.grpc, this.parts, this.#registration] = [
      classic,
      grpc,
      parts,
      registration,
    ];
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  unregister(): Promise<void> {
    return this.#registration.close();
  }

  /** A connection that ends with this process. */
  accept(): Link {
    const { random, timeline } = this.group.options;
    const link = new Link(timeline, random);
    if (this.#isDead) link.cut();
    this.#links.add(link);
    link.onCut(() => this.#links.delete(link));
    return link;
  }

  die(): void {
    this.#isDead = true;
    // Its successor knows nothing of its answers, so only the moment counts.
    this.group.options.fallsSilent({ node: this.nodeId })();
    this.#ownClock.die();
    for (const link of [...this.#links, ...this.#toPeers.values()]) link.cut();
  }

  /** A call of another node or of the command line, in its bytes. @returns null: no answer */
  call(link: Link, call: BrokerCall, signal: AbortSignal): Promise<BrokerReply | null> {
    const bytes = BROKER_CALLS.encodeCall(call);
    const gone = new AbortController();
    const { waits } = this.group.cluster;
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
      const serve = async () => {
        const reply = await this.parts.peerGateway.answer(
          BROKER_CALLS.decodeCall(bytes),
          gone.signal,
        );
        const answer = BROKER_CALLS.encodeReply(reply);
        link.toClient(() => end(BROKER_CALLS.decodeReply(answer)));
      };
      link.toServer(
        serve,
        waits.hold('call', () => call.request.kind),
      );
    });
  }

  async forward(address: string, call: BrokerCall, signal: AbortSignal): Promise<BrokerReply> {
    const peer = this.group.nodes.get(nodeAt(address));
    const isReached = peer !== undefined && !this.group.areApart(this, peer);
    if (isReached && !this.#isDead && !signal.aborted) {
      const link = this.#toPeers.get(peer) ?? peer.accept();
      this.#toPeers.set(peer, link);
      const reply = await peer.call(link, call, signal);
      if (reply !== null && !this.loses(call, reply)) return reply;
      if (reply !== null && !signal.aborted) await once(signal, 'abort');
    }
    throw new BrokerCallFailure('unreachable', 'the connection broke');
  }
}
