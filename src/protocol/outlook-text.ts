/** The outlook of retention in sentences, for refusals, `check` and `account`. */
import { countText } from '../base/count-text.ts';
import { sizeText } from '../base/size-text.ts';
import type { Backlog, Expiring, Holder } from './requests/outlook.ts';
import { topicOfLiteHome } from './reserved-topics.ts';

const UNITS_MS = Object.entries({ hour: 3_600_000, minute: 60_000, second: 1_000 });

/** `billing has 3,120 messages that expire in 6 hours (topic orders)` */
export function expiringText(each: Expiring, nowMs: number): string {
  const verb = each.messageCount === 1 ? 'expires' : 'expire';
  const when = withinText(each.firstAtMs - nowMs);
  return `${each.group} has ${amountText(each)} that ${verb} ${when} (topic ${each.topic})`;
}

export function holderText(each: Holder): string {
  const { group, heldBytes, topic } = each;
  const held = `${sizeText(heldBytes)} of log`;
  if (group === '')
    return `topic ${topic} holds ${held} with ${amountText(each)}, and has no consumer group`;
  const state = each.of === 'messages' ? 'unconsumed' : 'unread';
  return `group ${group} holds ${held} with ${amountText(each)} ${state} in topic ${topic}`;
}

export function wayOutText({ group, of, topic }: Backlog): string {
  const parent = topicOfLiteHome(topic);
  const [groupWord, topicWord] = [argumentOf(group), argumentOf(parent ?? topic)];
  const purge = `\`mq-raft topic purge ${topicWord}\``;
  if (group === '') return `start a consumer, or discard them: ${purge}`;
  if (parent !== null) return `run its consumers, or discard them: ${purge}`;
  if (of === 'deadLetters')
    return `replay them: \`mq-raft dlq replay ${groupWord} --all\`, or discard them: ${purge}`;
  return `run its consumers, or skip them: \`mq-raft group reset-offset ${groupWord} --topic ${topicWord} --to latest\``;
}

/** `|` is the only character of a name that means something to a shell. */
function argumentOf(name: string): string {
  return name.includes('|') ? `'${name}'` : name;
}

function amountText({ messageCount, of }: Backlog): string {
  const noun = of === 'messages' ? 'message' : 'dead letter';
  return `${countText(messageCount)} ${noun}${messageCount === 1 ? '' : 's'}`;
}

/** To the nearest hour from two hours on, and so for minutes. */
function withinText(leftMs: number): string {
  const found = UNITS_MS.find(([, unitMs]) => leftMs >= 2 * unitMs);
  return found === undefined ? 'now' : `in ${Math.round(leftMs / found[1])} ${found[0]}s`;
}
