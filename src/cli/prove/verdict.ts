/** The result of a run, and the rule that turns it into a verdict. */
import { countText } from '../../base/count-text.ts';
import { FINDING_KINDS, type Finding, type FindingKind } from '../../client/load/ledger.ts';
import type { TopicTally } from '../../client/load/loader.ts';
import { plural } from '../output/text.ts';
import type { FaultRecord } from './faults/fault.ts';
import type { Window } from './load/fleet.ts';
import type { OverloadPoint } from './load/overload.ts';
import type { RateFound } from './load/rate-search.ts';
import type { NodeFacts } from './own-cluster.ts';
import { HARMLESS, type ProvePlan, typesOf } from './plan.ts';

/** Less than this is too little evidence. */
const ACKNOWLEDGED_COUNT_MIN = 1_000;
const DELIVERED_PER_TYPE_MIN = 20;

/** `account` or `verify`. */
export interface Audit {
  readonly name: 'account' | 'verify';
  readonly outcome: 'agrees' | 'differs' | 'unknown';
  readonly text: string;
}

export interface ProveResult {
  readonly plan: ProvePlan;
  readonly startedAtMs: number;
  readonly tookMs: number;
  readonly rate: RateFound | null;
  /** Empty without a search for the rate. */
  readonly overload: readonly OverloadPoint[];
  readonly perSecond: number | null;
  readonly processCount: number;
  readonly topics: readonly TopicTally[];
  readonly repeatCount: number;
  readonly findingCounts: Readonly<Record<FindingKind, number>>;
  readonly examples: readonly Finding[];
  readonly faults: readonly FaultRecord[];
  readonly audits: readonly Audit[];
  /** Whether the consumers read to the end. Otherwise nothing is known about losses. */
  readonly isDrained: boolean;
  /** What cut the run short. */
  readonly doubts: readonly string[];
  readonly timeline: readonly Window[];
  readonly nodes: readonly NodeFacts[];
  readonly settings: readonly string[];
}

export interface Verdict {
  readonly word: 'passed' | 'failed' | 'inconclusive';
  readonly reasons: readonly string[];
}

export const FINDING_LABELS: Readonly<Record<FindingKind, string>> = {
  lost: 'lost',
  partial: 'missing from a bundle',
  storedTwice: 'stored twice',
  reordered: 'reordered',
  early: 'delivered early',
  rolledBack: 'delivered after a rollback',
  redelivered: 'delivered after being consumed',
  damaged: 'damaged',
  unsent: 'delivered but never sent',
};

export function totalOf(
  topics: readonly TopicTally[],
  name: Exclude<keyof TopicTally, 'type' | 'name' | 'unpolledMs'>,
): number {
  return topics.reduce((sum, topic) => sum + topic[name], 0);
}

/** One contradiction fails a run, however short. To pass, it needs every piece of evidence. */
export function verdictOf(result: ProveResult): Verdict {
  const { audits, faults, findingCounts, topics } = result;
  const acknowledgedCount = totalOf(topics, 'acknowledged');
  const failures = [
    ...FINDING_KINDS.filter((kind) => findingCounts[kind] > 0).map((kind) => {
      const count = findingCounts[kind];
      return `${countText(count)} ${count === 1 ? 'message was' : 'messages were'} ${FINDING_LABELS[kind]}`;
    }),
    ...audits.flatMap(({ name, outcome, text }) =>
      outcome === 'differs' ? `${name}: ${text}` : [],
    ),
  ];
  if (failures.length > 0) return { word: 'failed', reasons: [...failures, ...result.doubts] };
  const doubts = result.doubts.length > 0 ? result.doubts : missingEvidence(result);
  if (doubts.length > 0) return { word: 'inconclusive', reasons: doubts };
  const kept = `all ${countText(acknowledgedCount)} acknowledged messages arrived`;
  return { word: 'passed', reasons: [`${kept}, through ${plural(faults.length, 'fault')}`] };
}

function missingEvidence({ audits, faults, isDrained, plan, ...rest }: ProveResult): string[] {
  const acknowledgedCount = totalOf(rest.topics, 'acknowledged');
  const rare = typesOf(plan).filter((type) => {
    const topics = rest.topics.filter((topic) => topic.type === type);
    return totalOf(topics, 'confirmed') < DELIVERED_PER_TYPE_MIN;
  });
  const audited = plan.isForeign ? [] : (['account', 'verify'] as const);
  return [
    ...(faults.length === 0 ? ['no fault happened'] : []),
    ...faults.flatMap(({ doubt, what }) =>
      doubt === null ? [] : `"${what}" did not happen: ${doubt}`,
    ),
    ...(plan.isHarmless ? [HARMLESS] : []),
    ...(isDrained ? [] : ['the consumers did not read to the end']),
    ...(acknowledgedCount < ACKNOWLEDGED_COUNT_MIN
      ? [
          `too short: ${acknowledgedCount} messages were acknowledged, and a verdict needs ${countText(ACKNOWLEDGED_COUNT_MIN)}`,
        ]
      : []),
    ...(rare.length > 0
      ? [
          `too short: fewer than ${DELIVERED_PER_TYPE_MIN} ${rare.join(', ')} messages were consumed`,
        ]
      : []),
    ...audited.flatMap((name) => {
      const audit = audits.find((each) => each.name === name);
      return audit?.outcome === 'agrees' ? [] : `${name}: ${audit?.text ?? 'it did not run'}`;
    }),
  ];
}
