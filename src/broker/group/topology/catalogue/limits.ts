/** Bounds of the work on the catalogue. */
import { BROKER_GROUP_COUNT_MAX } from '../../../../protocol/broker-group-count.ts';

export const CATALOGUE = {
  brokerGroupNumberMax: BROKER_GROUP_COUNT_MAX,
  /** Items in one answer, and so in one entry of a copy. */
  itemsPerPageMax: 128,
  /** A page ends early once its items have this many rules and spans. */
  rowsPerPageMax: 4_096,
  /** Topics that one entry closes in a new broker group. */
  topicsPerEntryMax: 512,
  keyLengthMax: 320,
  differencesListedMax: 1_000,
  /** How long a leader waits at the catalogue for a change. Below the time that a client gives one node. */
  pollMs: 2_000,
  /** Timeout of one call to another broker group, including an election there. */
  callMs: 10_000,
  /** Timeout of a call whose failure only means that it is repeated, or that the group counts as silent. */
  questionMs: 2_000,
  /** Time for a broker group to bring its copy up to date. A move asks again. */
  catchUpMs: 3_000,
  /** A change that is passed to the catalogue ends this long before its caller gives up, who then hears the cause. */
  replyMs: 250,
  /** A tool that deletes a topic in the cluster asks all broker groups within this time. */
  deletionRoundMs: 60_000,
  /** Pairs of a topic and a broker group. */
  deletionsRememberedMax: 10_000,
  retryPauseMs: 500,
  /** A new leader without a catalogue polls the name servers this many times, so groups that start together meet at once. */
  eagerPollsMax: 20,
  eagerPollPauseMs: 250,
  pollPauseMs: 2_000,
} as const;
