/** Why a node does not talk to another one. The codes are part of the protocol (docs/format/). */
import type { NodeId } from '../../base/units.ts';

export type RefusalCode =
  | 'protocolVersion'
  | 'otherCluster'
  | 'otherGroup'
  /** The peer uses our node id: a typo, a clone, or we called ourselves. */
  | 'sameNode'
  | 'strangerNode'
  | 'removedNode'
  /** The group has failed over without the caller. */
  | 'formerIncarnation'
  /** The called node is not the one that the caller expected. */
  | 'wrongNode'
  | 'otherConstants'
  | 'otherStore'
  | 'olderStore';

export interface Refusal {
  readonly code: RefusalCode;
  readonly sentence: string;
}

export function refusal(code: RefusalCode, sentence: string): Refusal {
  return { code, sentence };
}

/** @param clause what the node reports, and what was expected */
export function olderStore(peer: NodeId, clause: string): Refusal {
  return refusal(
    'olderStore',
    `Node ${peer} ${clause}: its directory is an outdated copy, which may lack votes and ` +
      'acknowledged entries. Remove the node from the broker group, and add a new one ' +
      'with an empty directory and a new id',
  );
}
