/** Planted bugs of the two-site rule and of the forced failover. */
import { type Canary, withRules } from './canary.ts';

export const SITE_CASES: readonly Canary[] = [
  {
    id: 'one-site-commits',
    bug: 'A plain majority commits under the two-site rule',
    hazard: 'H20',
    bugs: withRules({ siteRuleOf: ({ policy: _, ...plain }) => plain }),
    witnesses: [{ muted: [], foundBy: ['S1'], profile: 'two-sites-3', seedCountMax: 5 }],
  },
  {
    id: 'lifted-too-early',
    bug: 'A lifting of the two-site rule that is not committed lets earlier entries commit',
    hazard: 'H20',
    bugs: withRules({ siteRuleOf: (_atEntry, newest) => newest }),
    witnesses: [{ muted: [], foundBy: ['S1'], profile: 'two-sites-3', seedCountMax: 100 }],
  },
  {
    id: 'any-heir',
    bug: 'A failover continues the log of the survivor that answered first',
    hazard: 'H13',
    bugs: withRules({ successorOf: (survivors) => survivors[0] ?? null }),
    witnesses: [{ muted: [], foundBy: ['S2'], profile: 'fail-over-3', seedCountMax: 100 }],
  },
  {
    id: 'fence-in-memory',
    bug: 'A fence is answered before it is durable',
    hazard: 'H7',
    bugs: withRules({ fenceWaitsForDisk: () => false }),
    witnesses: [{ muted: [], foundBy: ['S3'], profile: 'fail-over-3', seedCountMax: 5 }],
  },
  {
    id: 'fenced-campaigns',
    bug: 'A fenced voter campaigns under its old membership',
    hazard: 'H20',
    bugs: withRules({ fencedNodeCampaigns: () => true }),
    witnesses: [{ muted: [], foundBy: ['S3'], profile: 'fail-over-4', seedCountMax: 20 }],
  },
  {
    id: 'old-site-adopts',
    bug: 'A node of the old site takes the term of a later incarnation from a message',
    hazard: 'H21',
    bugs: withRules({ adoptsLaterIncarnation: () => true }),
    witnesses: [{ muted: [], foundBy: ['S3'], profile: 'fail-over-3', seedCountMax: 10 }],
  },
];
