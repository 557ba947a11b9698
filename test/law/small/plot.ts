/**
 * A plot is one cause that has made the product lose or misdeliver messages. It gives only the order of roles, such as
 * "something falls behind, the world changes, it acts again". The seed casts each role, and adds any other actions.
 */
import type { Choice, Outline } from './outline.ts';

/** A chance, in quarters. */
type Share = 0 | 1 | 2 | 3 | 4;

export interface Plot {
  readonly name: string;
  /** A cheap plot is drawn more often, so that the causes get similar shares of the time. */
  readonly weight: number;
  /** The chance that the world has several broker groups. */
  readonly severalShare: Share;
  /** The chance that such a world begins with a fixed topic. */
  readonly fixedShare: Share;
  /** The chance that no member runs at first. Left out: 0. */
  readonly lateShare?: Share;
  /**
   * `pulling`: most members keep their own positions. `receiving`: most acknowledge each message. `mixed`: there is one
   * of each. `sharing`: the broker keeps one position for them. `failing`: they can soon make a dead letter.
   */
  readonly members: 'any' | 'pulling' | 'receiving' | 'failing' | 'sharing' | 'mixed';
  /** Its messages are mostly of these kinds. */
  readonly messages?: Choice;
  /** Its clients mostly do these. */
  readonly habits?: Choice;
  readonly disasters?: Choice;
  outline(steps: Outline, disaster: string): void;
}
