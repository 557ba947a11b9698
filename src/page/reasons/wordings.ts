/**
 * The Chinese of every declared failure and phrase (src/protocol/failures/, phrases/). `{name}` is a value unchanged, and `<name>` a value that
 * is translated in turn, by its own reason. Users' text is always `{name}`.
 */

import type { Code } from '../../protocol/failures/reasons.ts';
import { archiveZh } from '../phrases/archive.ts';
import { changesZh } from '../phrases/changes.ts';
import { clusterZh } from '../phrases/cluster.ts';
import { healthZh } from '../phrases/health.ts';
import { inputZh } from '../phrases/input.ts';
import { plansZh } from '../phrases/plans.ts';
import { retentionZh } from '../phrases/retention.ts';
import { silenceZh } from '../phrases/silence.ts';
import { sitesZh } from '../phrases/sites.ts';
import { sqlZh } from '../phrases/sql.ts';
import { votersZh } from '../phrases/voters.ts';
import { wordsZh } from '../phrases/words.ts';
import { accessZh } from './access.ts';
import { bundlesZh } from './bundles.ts';
import { callsZh } from './calls.ts';
import { operationsZh } from './operations.ts';
import { sendsZh } from './sends.ts';
import { topicsZh } from './topics.ts';

export const WORDINGS: Readonly<Record<Code, string>> = {
  ...accessZh,
  ...callsZh,
  ...operationsZh,
  ...sendsZh,
  ...bundlesZh,
  ...topicsZh,
  ...changesZh,
  ...clusterZh,
  ...healthZh,
  ...sqlZh,
  ...inputZh,
  ...plansZh,
  ...retentionZh,
  ...silenceZh,
  ...archiveZh,
  ...sitesZh,
  ...votersZh,
  ...wordsZh,
};
