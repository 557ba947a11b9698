/**
 * Tells the leaders which messages existed before a poll with a filter was made, since the poll may take long to reach them
 * (`STOPPED`). Each answer names the ends of the logs, which the next poll brings along.
 *
 * A push consumer polls in a loop, so only the answer to its previous poll counts. Any other poll is the application's own
 * call, and may be its only one. It gets all that this node knows when the poll arrives.
 */
import { LruCache } from '../../base/lru-cache.ts';
import { isFiltered, type LogEnd } from '../../protocol/requests/consume.ts';
import type { BrokerRequest, BrokerResponse, ReceiveRequest } from '../common/broker-api.ts';
import { STOPPED } from '../common/limits/consume.ts';
import { withNewerEnds } from '../common/log-ends.ts';

/** A placeholder, because an empty list is decoded as an absent field, which would not ask for the log ends. */
const NOTHING_KNOWN: readonly LogEnd[] = [{ brokerGroup: '', term: 0, endOffset: 0 }];

/** A one-shot poll that does not wait gets no log ends: it could end empty, and no second poll would follow. */
export function needsEnds(request: BrokerRequest): request is ReceiveRequest {
  if (request.kind !== 'receive') return false;
  return isFiltered(request.filter) && (request.autoRenew || request.waitMs > 0);
}

/** Invariant: a known end is only ever replaced by a newer one. */
export class KnownEnds {
  readonly #ownEnd: () => LogEnd;
  /** By client, consumer group and topic. */
  readonly #ofLoops = new LruCache<string, readonly LogEnd[]>(STOPPED.loopsMax);
  #ofNode: readonly LogEnd[] = [];

  constructor(ownEnd: () => LogEnd) {
    this.#ownEnd = ownEnd;
  }

  async poll(
    request: ReceiveRequest,
    ask: (request: ReceiveRequest) => Promise<BrokerResponse>,
  ): Promise<BrokerResponse> {
    const { autoRenew, clientId, group, isClassic, topic } = request;
    // Only valid names are answered, and those have no blanks.
    const loop = autoRenew || isClassic === true ? `${group} ${topic} ${clientId}` : null;
    const knownEnds =
      loop === null
        ? [this.#ownEnd(), ...this.#ofNode]
        : (this.#ofLoops.get(loop) ?? NOTHING_KNOWN);
    const answer = await ask({ ...request, knownEnds });
    if (answer.kind !== 'received' || answer.logEnds === undefined) return answer;
    this.#ofNode = withNewerEnds(this.#ofNode, answer.logEnds);
    if (loop !== null)
      this.#ofLoops.set(loop, withNewerEnds(this.#ofLoops.get(loop) ?? [], answer.logEnds));
    return answer;
  }
}
