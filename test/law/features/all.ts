/** Everything that a run can have, and everything that the sample must reach. */

import type { Fate } from '../model/law.ts';
import { restores } from '../restores/restore.ts';
import { disaster } from '../sites/disaster.ts';
import { LOST_GROUP } from '../sites/lost-group.ts';
import { ABSENCE } from './absence.ts';
import { ACCESS, GUESTS, MISSED_REVOCATION } from './access.ts';
import { POLL_UPS, REPLIES } from './answers.ts';
import { BUNDLE_KEYS, BUNDLES } from './bundles.ts';
import { CATALOGUE_FEATURES } from './catalogue.ts';
import { CONSUMER_KINDS, CONSUMING } from './consumers.ts';
import { DECISIONS } from './decisions.ts';
import { FAULTS } from './faults.ts';
import type { Feature } from './feature.ts';
import { FOLLOWER_READS } from './follower-reads.ts';
import { KEEPING } from './keeping.ts';
import { KEYED } from './keyed.ts';
import { LETTER_HOLDS } from './letter-holds.ts';
import { MOVES, SWEEP } from './moves.ts';
import { OFFSET_IDS, PUT_BACKS } from './old-messages.ts';
import { PAUSES } from './pauses.ts';
import { PURGE_UNDO } from './purge-undo.ts';
import { REPLICA_FEATURES, REPLICAS } from './replicas.ts';
import { SENDS } from './sends.ts';
import { UNEQUAL_SETTINGS } from './settings.ts';
import { CLUSTER_FEATURES, SEVERAL_GROUPS } from './several-groups.ts';
import { STALE_MEMBER } from './stale-member.ts';
import { RECALL_BY_KEY } from './timers.ts';
import { UNSEEN } from './unseen.ts';

const OF_ANY_RUN: readonly Feature[] = [
  ...SENDS,
  ...CONSUMING,
  ...DECISIONS,
  ...FAULTS,
  FOLLOWER_READS,
  UNEQUAL_SETTINGS,
  ACCESS,
  GUESTS,
  PAUSES,
  POLL_UPS,
  REPLIES,
  PUT_BACKS,
  PURGE_UNDO,
  OFFSET_IDS,
  STALE_MEMBER,
  ...UNSEEN,
];
const OF_SEVERAL: readonly Feature[] = [
  ...CLUSTER_FEATURES,
  ...CATALOGUE_FEATURES,
  MISSED_REVOCATION,
  ...MOVES,
  ABSENCE,
  SWEEP,
];

export const FEATURES = [
  ...OF_ANY_RUN,
  ...OF_SEVERAL,
  ...REPLICA_FEATURES,
  KEEPING,
  KEYED,
  LETTER_HOLDS,
  RECALL_BY_KEY,
  BUNDLES,
  BUNDLE_KEYS,
  disaster(),
  LOST_GROUP,
  restores(),
];

export const NAMES = [...OF_ANY_RUN, ...CONSUMER_KINDS].map(({ name }) => name);
export const CLUSTER_NAMES = [SEVERAL_GROUPS, ...OF_SEVERAL.map(({ name }) => name)];
export const REPLICA_NAMES = [REPLICAS, ...REPLICA_FEATURES.map(({ name }) => name)];

/** The others are rare, or need several broker groups. */
const COMMON_FATES: readonly Fate[] = [
  ...(['consumed', 'dead', 'filter', 'rollback', 'recall'] as const),
  ...(['reset', 'purge', 'topicDeletion', 'expiry', 'sizeLimit'] as const),
];

export const MARKS = [
  ...NAMES,
  ...OF_ANY_RUN.flatMap(({ marks = [] }) => marks),
  ...COMMON_FATES.map((fate) => `fate ${fate}`),
];
export const CLUSTER_MARKS = OF_SEVERAL.flatMap(({ marks = [], name }) => [name, ...marks]);
