/**
 * Has followers store the commit index while a voter lacks the last entry.
 *
 * Only a later entry proves on disk that an entry was committed. Without that proof a killed follower would cut the entry
 * like any uncommitted tail, once the leader's disk is rolled back and the voter that lacks it elects a leader
 * (stranding.ts). The logs alone cannot tell that from a power cut of a leader that had sent the entry and not yet written it.
 *
 * A notice is an append without entries, and leaves before the entry is applied and acknowledged. It costs its receiver a
 * write of the superblock, so there is at most one in each tick, and none while all voters keep up.
 */
import type { NodeId } from '../base/units.ts';
import type { Message } from '../raft/messages.ts';
import type { PeerProgress, RaftCore } from '../raft/raft-core.ts';

type Core = Pick<RaftCore, 'commitIndex' | 'isLeader' | 'lastIndex' | 'status'>;

export class CommitNotices {
  readonly #core: Core;
  readonly #send: (to: NodeId, message: Message) => void;
  #noticedIndex = 0;
  #hasSentInTick = false;

  constructor(core: Core, send: (to: NodeId, message: Message) => void) {
    this.#core = core;
    this.#send = send;
  }

  /** In a healthy group too, one voter answers last. So only one that is known to be away counts. */
  onCommit(): void {
    if (!this.#hasSentInTick)
      this.#noticeIf(({ isActive, state }) => !isActive || state !== 'replicating');
  }

  onTick(): void {
    this.#hasSentInTick = false;
    this.#noticeIf(() => true);
  }

  #noticeIf(isAway: (voter: PeerProgress) => boolean): void {
    const { commitIndex: index, isLeader, lastIndex } = this.#core;
    if (!isLeader || index < lastIndex || index === this.#noticedIndex) return;
    const { peers, term } = this.#core.status();
    if (!peers.some((peer) => !peer.isLearner && peer.matchIndex < index && isAway(peer))) return;
    this.#noticedIndex = index;
    this.#hasSentInTick = true;
    const notice = {
      term,
      prev: { term, index },
      entries: [],
      memberships: [],
      commitIndex: index,
    };
    for (const { matchIndex, nodeId } of peers)
      if (matchIndex === index) this.#send(nodeId, { kind: 'appendRequest', ...notice });
  }
}

export function isCommitNotice(message: Message): boolean {
  return (
    message.kind === 'appendRequest' &&
    message.entries.length === 0 &&
    message.commitIndex === message.prev.index
  );
}
