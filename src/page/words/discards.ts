/** The states of the messages that a change discards, in both languages. */
import { DISCARD_STATES, type DiscardCounts } from '../../protocol/requests/discards.ts';
import { number } from './counts.ts';

type Names = Readonly<Record<(typeof DISCARD_STATES)[number], string>>;

const ENGLISH: Names = {
  waiting: 'waiting',
  inFlight: 'in flight',
  blocked: 'blocked by their message group',
  retried: 'to be retried',
  held: 'delayed or undecided',
};

const CHINESE: Names = {
  waiting: '条待消费',
  inFlight: '条处理中',
  blocked: '条被消息组阻塞',
  retried: '条待重试',
  held: '条延时或事务未决',
};

function parts(counts: DiscardCounts, names: Names): readonly string[] {
  const states = DISCARD_STATES.filter((state) => counts[`${state}Count`] > 0);
  return states.map((state) => `${number(counts[`${state}Count`])} ${names[state]}`);
}

export const statesEn = (counts: DiscardCounts): string => parts(counts, ENGLISH).join(', ');
export const statesZh = (counts: DiscardCounts): string => parts(counts, CHINESE).join('，');
