/**
 * Keeps a node whose directory is a copy from electing a leader that lacks committed entries. The copy may have forgotten
 * acknowledgements and votes, so a majority that includes it proves nothing.
 *
 * Until a leader has caught it up, it takes part in an election only if it has met all other voters, and the candidate's
 * log ends no earlier than any of theirs. What the original acknowledged and the group committed is in one of those logs.
 * So a group whose directories were all moved elects a leader as soon as all its voters run.
 *
 * The guard only drops messages, which Raft always tolerates.
 */
import type { NodeId, Term } from '../base/units.ts';
import { isBehind } from '../raft/core-state.ts';
import type { EntryId } from '../raft/entry.ts';
import type { Message } from '../raft/messages.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import { decidersOf } from './peers/peer-refusals.ts';
import type { PeerLink } from './peers/peer-transport.ts';

export interface DirectoryTrust {
  readonly isCopy: boolean;
  /** The node has everything that its group has committed. `isCopy` is false from now on. */
  onCaughtUp(): void;
}

export interface CopyGuardOptions {
  readonly self: NodeId;
  readonly core: Pick<RaftCore, 'membership' | 'status' | 'termAt'>;
  readonly linkOf: (peer: NodeId) => PeerLink;
  readonly trust: DirectoryTrust | undefined;
}

export class CopyGuard {
  readonly #options: CopyGuardOptions;

  constructor(options: CopyGuardOptions) {
    this.#options = options;
  }

  /** The voters that a copy must meet before it votes; empty for any other directory. */
  get awaited(): readonly NodeId[] {
    const { linkOf, trust } = this.#options;
    if (trust?.isCopy !== true) return [];
    return this.#otherVoters.filter((voter) => linkOf(voter).claim === undefined);
  }

  admits(message: Message): boolean {
    const { core, trust } = this.#options;
    if (trust?.isCopy !== true) return true;
    if (message.kind === 'preVoteRequest' || message.kind === 'voteRequest')
      return this.#mayElect(message.term, message.last);
    const startsCampaign =
      message.kind === 'campaignNow' || (message.kind === 'preVoteReply' && message.granted);
    if (!startsCampaign) return true;
    const { term, lastTerm, lastIndex } = core.status();
    return this.#mayElect(term + 1, { term: lastTerm, index: lastIndex });
  }

  /** An entry of the leader's term covers all earlier terms. In its own, the original acknowledged at most what it had. */
  afterStep(): void {
    const { core, linkOf, self, trust } = this.#options;
    if (trust?.isCopy !== true) return;
    const { leader, term, durableIndex } = core.status();
    if (leader === null || core.termAt(durableIndex) !== term) return;
    const own = { term, index: durableIndex };
    const needed = leader === self ? own : linkOf(leader).claim?.last;
    if (needed !== undefined && !isBehind(own, needed)) trust.onCaughtUp();
  }

  /** The original may have voted in any term that a voter has seen. */
  #mayElect(term: Term | number, last: EntryId): boolean {
    return this.#otherVoters.every((voter) => {
      const { claim } = this.#options.linkOf(voter);
      return claim !== undefined && term > claim.term && !isBehind(last, claim.last);
    });
  }

  get #otherVoters(): readonly NodeId[] {
    const { core, self } = this.#options;
    return decidersOf(core.membership.membership).filter((voter) => voter !== self);
  }
}
