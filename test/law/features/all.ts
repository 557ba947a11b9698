/** Everything that a run can have, and everything that the sample must reach. */
import { FATES } from '../model/law.ts';
import { CONSUMER_KINDS, CONSUMING } from './consumers.ts';
import { DECISIONS } from './decisions.ts';
import { FAULTS } from './faults.ts';
import type { Feature } from './feature.ts';
import { FOLLOWER_READS } from './follower-reads.ts';
import { SENDS } from './sends.ts';

export const FEATURES: readonly Feature[] = [
  ...SENDS,
  ...CONSUMING,
  ...DECISIONS,
  ...FAULTS,
  FOLLOWER_READS,
];

export const NAMES = [...FEATURES, ...CONSUMER_KINDS].map(({ name }) => name);

export const MARKS = [
  ...NAMES,
  ...FEATURES.flatMap(({ marks = [] }) => marks),
  // The deletion of a group takes a message only in the rare case that a retry waits.
  ...FATES.filter((fate) => fate !== 'open' && fate !== 'groupDeletion').map(
    (fate) => `fate ${fate}`,
  ),
];
