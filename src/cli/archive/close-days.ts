/** Puts the account of each business day that has ended into the archive. */
import { dateOf } from '../../client/account-figures.ts';
import type { AccountSource } from '../../client/cluster-account.ts';
import { topicDaysOf } from '../../client/day-accounts.ts';
import { ACCOUNT_LIMITS } from '../../protocol/requests/account.ts';
import { lastClosedDay } from '../../store/archive/read/days.ts';
import type { ArchiveWriter } from '../../store/archive/write/archive-writer.ts';
import { putDay } from '../../store/archive/write/day-writer.ts';
import type { Invocation } from '../invocation/invocation.ts';

/** This long after midnight, all entries with an earlier time are applied. */
const SETTLED_MS = 10_000;

export async function closeDays({ client, note, signal }: Invocation, writer: ArchiveWriter) {
  const source: AccountSource = {
    brokerGroups: await client().directory.names(),
    ask: (brokerGroup, request) => client().askGroup(brokerGroup, request, { signal }),
  };
  let [open, latest] = [Number.POSITIVE_INFINITY, 0];
  for (const brokerGroup of source.brokerGroups) {
    const { elapsedMs, today } = await source.ask(brokerGroup, {
      kind: 'accountDay',
      lossDay: null,
      afterTopic: '',
    });
    [open, latest] = [
      Math.min(open, elapsedMs < SETTLED_MS ? today - 1 : today),
      Math.max(latest, today),
    ];
  }
  let last = await lastClosedDay(writer.archive);
  const [next, oldest] = [
    last === null ? open - 1 : last.day + 1,
    latest - ACCOUNT_LIMITS.keptDayCount + 1,
  ];
  if (next < oldest)
    note(`the brokers no longer have the accounts from ${dateOf(next)} to ${dateOf(oldest - 1)}`);
  let isBalanced = true;
  for (let day = Math.max(next, oldest); day < open; day++) {
    last = await putDay(writer, day, last, topicDaysOf(source, day));
    if (!last.isBalanced)
      note(`the account of ${dateOf(day)} does not balance: run mq-raft verify, and report it`);
    isBalanced &&= last.isBalanced;
  }
  return { isBalanced, sentence: `closed up to ${dateOf(last?.day ?? null)}` };
}
