/** Adds what only the brokers know to what clients tell the ledger. It returns nothing, so no client can act on it. */
import type { NodeId } from '../../../src/base/units.ts';
import { isFixed } from '../../../src/protocol/topic-layout.ts';
import { catalogueHeadOf } from '../../../src/store/state/features/catalogue/tables.ts';
import type { Interval, Poll, Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';
import type { Cluster } from './cluster.ts';
import { GROUP_NAMES, groupOfNode } from './names.ts';

export class Onlooker {
  readonly #cluster: Pick<Cluster, 'named' | 'node' | 'placementOf'>;
  readonly #ledger: Ledger;
  /** The ids of the fixed topics that the ledger has been told of. */
  readonly #fixedIds = new Set<string>();
  /** The sends that were tried while their topic was fixed or becoming so. A conversion may be cancelled before the last try. */
  readonly #metHome = new Set<Send>();

  constructor(cluster: Pick<Cluster, 'named' | 'node' | 'placementOf'>, ledger: Ledger) {
    this.#cluster = cluster;
    this.#ledger = ledger;
  }

  /** A pull tells the broker group of its reader only if the leader has heard of it. */
  pulled(poll: Poll, nodeId: NodeId, hasMessages: boolean): void {
    const { laggings, leaderlessPulls, polls } = this.#ledger;
    const isUnheard = leaderlessPulls.some(
      ({ atMs, group, node, topic }) =>
        node === nodeId &&
        group === poll.reader.group &&
        topic === poll.topic &&
        atMs >= poll.fromMs,
    );
    const isStale = laggings.some(({ node, untilMs }) => node === nodeId && untilMs >= poll.fromMs);
    const isLeaderless = this.#cluster.named(groupOfNode(nodeId))?.leader === null;
    if (!isStale && !isUnheard && (hasMessages || !isLeaderless)) polls.push(poll);
  }

  /** A node that lacks the topic passes the try on, unless its leader tells it that their broker group has the topic. */
  tried(send: Send, nodeId: NodeId): void {
    const node = this.#cluster.node(nodeId);
    if (node === undefined) return;
    const { log } = node.group.options;
    const isLacking =
      node.view.state.topic(send.topic) === null &&
      (log.state.topic(send.topic) === null || node.view.leader() === null);
    if (log.state.layout(send.topic)?.placement.home || this.#hasHome(send))
      this.#metHome.add(send);
    if (isLacking) send.passedOnCount++;
    // A new broker group does not know the users before it has met the others. No route names it, but an access point may.
    const isNew = this.#ledger.hasSeveral && catalogueHeadOf(log.state.tables) === null;
    send.mayBeRefused ||= isNew && isLacking;
    const layout = log.state.layout(send.topic);
    const closed = isFixed(layout) ? [] : (layout?.placement.closed ?? []);
    const open = GROUP_NAMES.filter((name) => this.#cluster.named(name) && !closed.includes(name));
    if (closed.includes(groupOfNode(nodeId)) && open.length > 1) send.hasMetChoice = true;
    if ([node.view, log].some(({ state }) => isFixed(state.layout(send.topic))))
      send.hasMetFixedTopic = true;
  }

  /** After the answer to a send with a priority or a lite topic, which a fixed topic refuses. */
  sentForSpread(send: Send): void {
    send.mayBeRefused ||= this.#metHome.has(send) || this.#hasHome(send);
  }

  #hasHome({ topic }: Send): boolean {
    return (this.#cluster.placementOf(topic)?.home ?? '') !== '';
  }

  isConverting(topic: string): boolean {
    const { home = '', topicId = '' } = this.#cluster.placementOf(topic) ?? {};
    return home !== '' && topicId === '';
  }

  createdFixed(topic: string): void {
    const { spans = [], topicId = '' } = this.#cluster.placementOf(topic) ?? {};
    this.#fixedIds.add(topicId);
    this.#ledger.tell(null, `${topic} is fixed at ${spans.map(({ brokerGroup }) => brokerGroup)}`);
  }

  /** If the topic has become fixed since the last call, the queues of the other broker groups are left behind. */
  mayHaveConverted(topic: string, span: Interval): void {
    const { spans = [], topicId = '' } = this.#cluster.placementOf(topic) ?? {};
    if (topicId === '' || this.#fixedIds.has(topicId)) return;
    this.#fixedIds.add(topicId);
    const brokerGroups = GROUP_NAMES.filter((name) => name !== spans[0]?.brokerGroup);
    const { decisions } = this.#ledger;
    // The command may have begun before this topic of the name existed.
    const deletedMs = decisions.flatMap((each) =>
      each.kind === 'topicDeletion' && each.topic === topic && each.untilMs <= span.untilMs
        ? each.untilMs
        : [],
    );
    const fromMs = Math.max(span.fromMs, ...deletedMs);
    decisions.push({ kind: 'leftBehind', topic, brokerGroups, ...span, fromMs });
  }
}
