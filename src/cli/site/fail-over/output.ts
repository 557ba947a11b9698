/** What `site fail-over` shows: the plan, and the result of each broker group. */
import { BrokerError } from '../../../protocol/broker-api.ts';
import type { Kept, Loss } from '../../../protocol/requests/fail-over.ts';
import { plural, printable, timeText, wrap } from '../../output/text.ts';
import type { GroupPlan } from './plan.ts';
import type { Finished } from './steps.ts';

export interface GroupResult {
  readonly plan: GroupPlan;
  /** null if nothing was done. */
  readonly outcome: Finished | BrokerError | null;
}

const INDENT = '  ';

export function resultsText(results: readonly GroupResult[], columns: number): string {
  const indented = (line: string) =>
    wrap(printable(line), columns - 2 * INDENT.length).map((part, at) =>
      at === 0 ? INDENT + part : INDENT + INDENT + part,
    );
  return results
    .flatMap((result) => [`${printable(result.plan.name)}:`, ...linesOf(result).flatMap(indented)])
    .map((line) => `${line}\n`)
    .join('');
}

function linesOf({ plan, outcome }: GroupResult): readonly string[] {
  if (!('survivors' in plan))
    return [`${plan.step === 'none' ? 'Nothing to do' : 'Refused'}: ${plan.why}.`];
  if (outcome instanceof BrokerError) return [`Not finished: ${outcome.message}`];
  const loss = `${plan.loss.sentence}.`;
  if (outcome !== null) {
    const { incarnation, leader, voters, kept, findings } = outcome;
    return [
      `Incarnation ${incarnation} serves: ${leader} leads, and the voters are ${voters.join(', ')}.`,
      `Kept: ${keptText(kept)}.`,
      loss,
      ...(findings === '' ? [] : [`${findings}.`]),
    ];
  }
  if (plan.step === 'finish')
    return ['It has already failed over. The remaining steps will be completed.', loss];
  const voters = plan.survivors.map(({ nodeId }) => nodeId).join(', ');
  const { removed } = plan;
  return [
    `${voters} will vote${removed.length === 0 ? '' : `; removed for good: ${removed.join(', ')}`}.`,
    `Kept: ${keptText(plan.kept)}.`,
    loss,
  ];
}

function keptText({ lastIndex, messageCount, lastStoredAtMs }: Kept): string {
  const last = messageCount === 0 ? '' : `, the last at ${timeText(lastStoredAtMs)} UTC`;
  return `the log up to entry ${lastIndex}; it has stored ${plural(messageCount, 'message')}${last}`;
}

/** @param flags the flags that reach the cluster, with a leading space */
export function nextStepsText(program: string, flags: string): string {
  return `
Next:
  1. Keep the old site stopped, and keep its directories.
  2. Point clients and DNS names at this region.
  3. When a disk of the old site is back, list what is lost:
     ${program} site reconcile DIR${flags}
  4. The broker groups have no standby and no site rules now. Add new ones:
     ${program} member add --help
     ${program} site set --help
`;
}

export function resultJson({ plan, outcome }: GroupResult): object {
  const brokerGroup = plan.name;
  if (!('survivors' in plan)) return { brokerGroup, state: plan.step, why: plan.why };
  const loss = lossJson(plan.loss);
  if (outcome instanceof BrokerError)
    return { brokerGroup, state: 'pending', why: outcome.message, loss };
  if (outcome !== null) {
    const { incarnation, leader, voters, kept, findings } = outcome;
    const facts = { incarnation, leader, voters, kept: keptJson(kept), loss, findings };
    return { brokerGroup, state: 'done', ...facts };
  }
  if (plan.step === 'finish') return { brokerGroup, state: 'begun', loss };
  const { survivors, removed, kept } = plan;
  const voters = survivors.map(({ nodeId }) => nodeId);
  return { brokerGroup, state: 'planned', voters, removed, kept: keptJson(kept), loss };
}

function lossJson({ messagesMax, sentence }: Loss): object {
  return { messagesMax: messagesMax ?? null, sentence };
}

function keptJson({ lastIndex, messageCount, lastStoredAtMs }: Kept): object {
  const lastStoredAt = messageCount === 0 ? null : new Date(lastStoredAtMs).toISOString();
  return { lastIndex, messageCount, lastStoredAt };
}
