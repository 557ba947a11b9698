/** The outlook of retention in sentences, for refusals, `check` and `account`. */

import { countText } from '../base/count-text.ts';
import { sizeText } from '../base/size-text.ts';
import { verbatim, type Worded, worded } from './failures/reasons.ts';
import type { Backlog, Expiring, Holder } from './requests/outlook.ts';
import { topicOfLiteHome } from './reserved-topics.ts';

const UNITS_MS = [
  ['inHours', 3_600_000],
  ['inMinutes', 60_000],
  ['inSeconds', 1_000],
] as const;
const AMOUNTS = {
  messages: ['oneMessage', 'messages'],
  deadLetters: ['oneDeadLetter', 'deadLetters'],
} as const;

/** `billing has 3,120 messages that expire in 6 hours (topic orders)` */
export function expiringPhrase(each: Expiring, nowMs: number): Worded {
  const { group, topic } = each;
  const values = {
    group,
    topic,
    amount: amountPhrase(each),
    when: withinPhrase(each.firstAtMs - nowMs),
  };
  return worded(each.messageCount === 1 ? 'oneExpires' : 'manyExpire', values);
}

export function holderPhrase(each: Holder): Worded {
  const { group, heldBytes, topic } = each;
  const values = { topic, size: sizeText(heldBytes), amount: amountPhrase(each) };
  if (group === '') return worded('topicHolds', values);
  return worded(each.of === 'messages' ? 'groupHoldsUnconsumed' : 'groupHoldsUnread', {
    ...values,
    group,
  });
}

export function droppedPhrase(each: Holder): Worded {
  const topic = topicOfLiteHome(each.topic) ?? each.topic;
  return worded('topicDropped', { group: each.group, topic, amount: amountPhrase(each) });
}

export function wayOutPhrase({
  group,
  isBroadcast,
  isDropped,
  of,
  topic,
}: Backlog & Pick<Holder, 'isBroadcast' | 'isDropped'>): Worded {
  const parent = topicOfLiteHome(topic);
  const [groupWord, topicWord] = [argumentOf(group), argumentOf(parent ?? topic)];
  const purge = verbatim(`\`mq-raft topic purge ${topicWord}\``);
  if (group === '') return worded('startConsumerOrPurge', { purge });
  if (isDropped) return worded('endSubscription', { group: groupWord, topic: topicWord });
  if (isBroadcast) return worded('startOrForget', { group: groupWord, topic: topicWord });
  if (parent !== null) return worded('consumeOrExpire', { purge, topic: topicWord });
  if (of === 'deadLetters') return worded('replayOrPurge', { group: groupWord, purge });
  return worded('consumeOrSkip', { group: groupWord, topic: topicWord });
}

/** `|` is the only character of a name that means something to a shell. */
function argumentOf(name: string): string {
  return name.includes('|') ? `'${name}'` : name;
}

function amountPhrase({ messageCount, of }: Backlog): Worded {
  const [one, many] = AMOUNTS[of === 'messages' ? 'messages' : 'deadLetters'];
  return worded(messageCount === 1 ? one : many, { count: countText(messageCount) });
}

/** Rounds to the nearest hour from two hours on, and likewise for minutes. */
function withinPhrase(leftMs: number): Worded {
  const found = UNITS_MS.find(([, unitMs]) => leftMs >= 2 * unitMs);
  return found === undefined
    ? worded('now')
    : worded(found[0], { count: Math.round(leftMs / found[1]) });
}
