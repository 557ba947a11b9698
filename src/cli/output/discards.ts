/** The broker's counts of what a change discards, as text and as JSON. */
import {
  DISCARD_STATES,
  type DiscardCounts,
  type DiscardPlan,
  discardedCount,
  totalDiscards,
} from '../../protocol/requests/discards.ts';
import { plural } from './text.ts';

const WORDS: Readonly<Record<(typeof DISCARD_STATES)[number], string>> = {
  waiting: 'waiting',
  inFlight: 'in flight',
  blocked: 'blocked by their message group',
  retried: 'to be retried',
  held: 'delayed or undecided',
};

export function discardsText(counts: DiscardCounts): string {
  const states = DISCARD_STATES.filter((state) => counts[`${state}Count`] > 0);
  const parts = states.map((state) => `${counts[`${state}Count`]} ${WORDS[state]}`);
  const total = plural(discardedCount(counts), 'message');
  return parts.length === 0 ? total : `${total}: ${parts.join(', ')}`;
}

export function discardsJson(counts: DiscardCounts): Readonly<Record<string, string>> {
  const names = DISCARD_STATES.map((state) => `${state}Count` as const);
  return Object.fromEntries(names.map((name) => [name, String(counts[name])]));
}

/** One line for each topic and consumer group. */
export function planText(plan: DiscardPlan | undefined): string {
  const lines = totalDiscards(plan?.discards ?? []).map((each) => {
    const who = each.group === '' ? 'no consumer group has got' : `${each.group} has not finished`;
    return `  of ${each.topic}, ${who} ${discardsText(each)}\n`;
  });
  return lines.join('');
}

export function planJson(plan: DiscardPlan | undefined): readonly object[] | undefined {
  return (
    plan &&
    totalDiscards(plan.discards).map((each) => ({
      topic: each.topic,
      group: each.group || undefined,
      messageCount: String(discardedCount(each)),
      ...discardsJson(each),
    }))
  );
}
