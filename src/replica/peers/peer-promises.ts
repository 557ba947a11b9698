/**
 * Records the promises in peers' messages, for peer-history.ts: the terms of messages that are sent only once the
 * term is durable, and the entries that a follower acknowledges while this node leads.
 */
import { unreachable } from '../../base/assert.ts';
import { LogIndex, type NodeId, type Term } from '../../base/units.ts';
import type { EntryId } from '../../raft/entry.ts';
import type { Message } from '../../raft/messages.ts';
import type { RaftCore } from '../../raft/raft-core.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import { NO_PROMISE, type PeerPromise } from '../../store/log/remembered-peer.ts';
import { withPromise } from './peer-history.ts';

export interface PeerPromisesOptions {
  readonly core: Pick<RaftCore, 'isLeader' | 'term' | 'lastIndex' | 'commitIndex' | 'termAt'>;
  readonly log: Pick<CommitLog, 'peers' | 'notePeer'>;
  /** The store uuid of the connected peer. */
  readonly storeOf: (peer: NodeId) => string | null;
}

export class PeerPromises {
  readonly #options: PeerPromisesOptions;

  constructor(options: PeerPromisesOptions) {
    this.#options = options;
  }

  /** @param message has already been given to the core */
  observe(from: NodeId, message: Message): void {
    const { log, storeOf } = this.#options;
    const known = log.peers.get(from);
    if (known === undefined || message.term < known.promise.term) return;
    const news = this.#promiseIn(message);
    if (news === null || (news.term === known.promise.term && news.last.index === 0)) return;
    // Ignore a stranger, or a store that the membership has only just named.
    if (storeOf(from) !== known.storeUuid) return;
    // No spread: on this path V8 would leave its optimised code for every entry.
    const { storeUuid, bootCount, bootId, refusedBootId } = known;
    const promise = withPromise(known.promise, news);
    log.notePeer(from, { storeUuid, bootCount, bootId, refusedBootId, promise });
  }

  #promiseIn(message: Message): PeerPromise | null {
    switch (message.kind) {
      case 'voteRequest':
      case 'voteReply':
      case 'appendRequest':
      case 'heartbeat':
      case 'campaignNow':
        return termOnly(message.term);
      case 'appendAccepted':
        return this.#acknowledged(message);
      // No promise is taken from these messages: their term may not be durable at the sender.
      case 'preVoteRequest':
      case 'preVoteReply':
      case 'appendRejected':
      case 'heartbeatReply':
      case 'installSnapshot':
        return null;
      default:
        return unreachable(message);
    }
  }

  #acknowledged({ term, matchIndex }: Extract<Message, { kind: 'appendAccepted' }>): PeerPromise {
    const { core } = this.#options;
    const isOurs = core.isLeader && core.term === term;
    if (!isOurs || matchIndex > core.lastIndex) return termOnly(term);
    const committedIndex = LogIndex(Math.min(matchIndex, core.commitIndex));
    return { term, last: this.#entry(matchIndex), committed: this.#entry(committedIndex) };
  }

  /** An entry that exists only in a snapshot was committed, and need not be remembered. */
  #entry(index: LogIndex): EntryId {
    const term = this.#options.core.termAt(index);
    return typeof term === 'number' ? { term, index } : NO_PROMISE.last;
  }
}

function termOnly(term: Term): PeerPromise {
  return { term, last: NO_PROMISE.last, committed: NO_PROMISE.committed };
}
