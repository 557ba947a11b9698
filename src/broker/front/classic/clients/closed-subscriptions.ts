/**
 * The subscriptions of members whose connection has closed. A push consumer pulls again at once, but names its filter only
 * in its next heartbeat, up to 30 s later. Another member's filter cannot stand in for it: the client drops what its own
 * rejects, and saves an offset past it.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import { filterText } from '../../../common/parse-sql-filter.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import type { Subscription } from './heartbeat-body.ts';
import type { Peer } from './peer.ts';

type Closed = Pick<Subscription, 'filter' | 'version'>;

/** Invariant: the cache is bounded in keys, in subscriptions per key and in their length. */
export class ClosedSubscriptions {
  /** By host, consumer group and topic. Members of one host that differ in their filter cannot be told apart. */
  readonly #closed = new LruCache<string, readonly Closed[] | 'mixed'>(LIMITS.closedCountMax);

  note(peer: Peer): void {
    for (const [group, { isClustering, subscriptions }] of peer.heartbeat?.consumerGroups ?? []) {
      for (const [topic, { filter, version }] of isClustering ? subscriptions : []) {
        const [key, text] = [keyOf(peer, group, topic), filterText(filter)];
        if (key.length > LIMITS.closedLengthMax) continue;
        const before = this.#closed.get(key) ?? [];
        const isMixed =
          before === 'mixed' ||
          text.length > LIMITS.closedLengthMax ||
          before.some((each) => filterText(each.filter) !== text);
        const all = isMixed ? 'mixed' : [{ filter, version }, ...before];
        this.#closed.set(key, all === 'mixed' ? all : all.slice(0, LIMITS.closedPerHostMax));
      }
    }
  }

  /** @param version from the pull. The Go client sends 0 with a tag filter */
  find(peer: Peer, group: string, topic: string, version: number): Closed | undefined {
    const closed = this.#closed.get(keyOf(peer, group, topic));
    if (closed === 'mixed') return undefined;
    return closed?.find((each) => version === 0 || each.version === version);
  }
}

function keyOf({ address }: Peer, group: string, topic: string): string {
  return `${address.slice(0, address.lastIndexOf(':'))} ${group} ${topic}`;
}
