/**
 * What the server tells operators apart from failures: checks, the steps of plans, outcomes and history. A declaration is
 * `name: message`, with values as in ../failures/reasons.ts, whose `worded` fills them in. A phrase and a failure never share
 * a name. src/page/phrases/ has the Chinese.
 */
import { ARCHIVE } from './archive.ts';
import { CHANGES } from './changes.ts';
import { CLUSTER } from './cluster.ts';
import { HEALTH } from './health.ts';
import { INPUT } from './input.ts';
import { PLANS } from './plans.ts';
import { RETENTION } from './retention.ts';
import { SILENCE } from './silence.ts';
import { SITES } from './sites.ts';
import { SQL } from './sql.ts';
import { VOTERS } from './voters.ts';
import { WORDS } from './words.ts';

export const PHRASES = {
  ...ARCHIVE,
  ...CHANGES,
  ...CLUSTER,
  ...HEALTH,
  ...SQL,
  ...INPUT,
  ...PLANS,
  ...RETENTION,
  ...SILENCE,
  ...SITES,
  ...VOTERS,
  ...WORDS,
} as const;
