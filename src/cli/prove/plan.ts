/** What a run of `prove` is going to do, and how it tells the user. */
import { countText } from '../../base/count-text.ts';
import { SECOND_MS } from '../../base/durations.ts';
import { sizeText } from '../../base/size-text.ts';
import { MESSAGE_TYPES, type MessageType } from '../../client/load/loader.ts';
import { ageText, plural, wrap } from '../output/text.ts';
import { type Fault, faultText } from './faults/fault.ts';

export const RISKS = ['degraded', 'traffic', 'no-quorum'] as const;
export type Risk = (typeof RISKS)[number];

export const HARMLESS =
  'a transfer alone proves too little: give --commands or --watch to break a node';

export interface ProvePlan {
  /** Which cluster, in words. */
  readonly where: string;
  /** The server is not mq-raft: it has no keyed messages, status, account or `verify`. */
  readonly isForeign: boolean;
  /** Every broker group has feature level 7, and a bundle of such messages fits in one body. */
  readonly hasBundles: boolean;
  readonly seeds: readonly string[];
  readonly runId: string;
  readonly topicPrefix: string;
  readonly sizeBytes: number;
  readonly p99Ms: number;
  /** null: half of the highest rate that holds the p99. */
  readonly perSecond: number | null;
  readonly processCountMax: number;
  /** One round; empty with --watch. */
  readonly faults: readonly Fault[];
  /** Nobody chose the faults, and nothing here can break a node. */
  readonly isHarmless: boolean;
  /** How many faults a person causes; 0 without --watch. */
  readonly watchedCount: number;
  /** Rounds are repeated for this long. With --watch, the wait for faults ends then. */
  readonly durationMs: number;
  readonly holdMs: number;
  /** How long the cluster gets to recover, and a missing message to arrive. */
  readonly patienceMs: number;
  /** The command lines of the operator's file, by name. */
  readonly commands: readonly (readonly [string, string])[];
  readonly allowed: readonly Risk[];
  readonly reportPath: string;
}

export function typesOf({ hasBundles, isForeign }: ProvePlan): readonly MessageType[] {
  return MESSAGE_TYPES.filter((type) =>
    type === 'bundled' ? hasBundles : type !== 'keyed' || !isForeign,
  );
}

/** Each load process has its own topics, and a consumer group with the name of each. */
export function topicsOf(plan: ProvePlan, processIndex: number) {
  const suffix = processIndex === 0 ? '' : `-${processIndex + 1}`;
  return typesOf(plan).map((type) => ({ type, name: `${plan.topicPrefix}-${type}${suffix}` }));
}

export function planRows(plan: ProvePlan): readonly (readonly [string, string])[] {
  const { durationMs, isForeign, perSecond, topicPrefix, watchedCount } = plan;
  const types = typesOf(plan);
  const topics = isForeign ? `your topics ${topicPrefix}-*` : 'temporary topics';
  const repeated = durationMs > 0 ? `; again and again for ${ageText(durationMs)}` : '';
  const held = plan.faults.some(({ action }) => action !== 'transfer')
    ? `; ${plan.holdMs / SECOND_MS}s each`
    : '';
  return [
    [
      'load',
      `${types.slice(0, -1).join(', ')} and ${types.at(-1)} messages of ${sizeText(plan.sizeBytes)}, over gRPC, in ${topics}`,
    ],
    [
      'rate',
      perSecond === null
        ? `half of the highest that holds a p99 of ${plan.p99Ms} ms, after an overload of up to ten times that`
        : `${countText(perSecond)} sends a second`,
    ],
    [
      'faults',
      watchedCount > 0
        ? `${plural(watchedCount, 'fault')} that you cause within ${ageText(durationMs)}`
        : plan.faults.map((fault) => faultText(fault, !isForeign)).join(', ') + held + repeated,
    ],
    ...(plan.isHarmless ? [['note', HARMLESS] as const] : []),
    ...plan.commands,
    [
      'checks',
      isForeign
        ? 'its own record of every message; it cannot see the health or other traffic of this server'
        : 'its own record of every message, then account, and verify of all logs',
    ],
  ];
}

const LABEL_WIDTH = 10;

export function planText(plan: ProvePlan, columns: number): string {
  const lines = planRows(plan).flatMap(([label, text]) =>
    wrap(text, columns - LABEL_WIDTH - 2).map(
      (line, at) => `  ${(at === 0 ? label : '').padEnd(LABEL_WIDTH)}${line}`,
    ),
  );
  return `prove: ${plan.where}\n${lines.join('\n')}\n`;
}
