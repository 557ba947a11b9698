/** One day of all topics, and days that only the archive still has. */
import { accountCsv, lossesCsv } from '../../client/account-csv.ts';
import { dateOf, topicPeriodOf } from '../../client/account-figures.ts';
import type { TopicDay } from '../../client/day-accounts.ts';
import { closedDay, linesOfDay } from '../../store/archive/read/days.ts';
import { explainArchiveError, type KeyOptions, openArchive } from '../archive/access.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, OutputForm } from '../invocation/invocation.ts';
import { cell, leftColumns, rightColumns, tableLines } from '../output/text.ts';
import { accountJson } from './account-data.ts';
import { lossesJson, lossesText } from './losses-output.ts';

export async function* archivedDay(
  invocation: Invocation,
  url: string,
  day: number,
  options: KeyOptions,
): AsyncGenerator<TopicDay> {
  try {
    const archive = await openArchive(invocation, url, options);
    const closed = await closedDay(archive, day);
    if (closed === null)
      throw new CliError({
        exit: CLI_EXIT.notFound,
        what: `${url} has no account of ${dateOf(day)}`,
        why: null,
        todo: null,
      });
    // The day's signature has been checked, so the lines are what an archiver wrote.
    for await (const line of linesOfDay(archive, closed)) yield JSON.parse(line) as TopicDay;
  } catch (error) {
    throw explainArchiveError(error, url);
  }
}

export async function showWholeDay(
  { note, paint, print }: Invocation,
  topics: AsyncIterable<TopicDay>,
  day: number,
  { losses: isLosses, output }: { readonly losses?: true; readonly output: OutputForm },
): Promise<CliExit> {
  const rows = [];
  let [isBalanced, isOpen, hasHeader, timeZone] = [true, false, false, 'UTC'];
  const printCsv = (text: string): void => {
    print(hasHeader ? text.slice(text.indexOf('\n') + 1) : text);
    hasHeader = true;
  };
  for await (const each of topics) {
    const { account, losses, topic } = each;
    isBalanced &&= each.isBalanced;
    isOpen ||= account?.notes.includes('dayOpen') === true;
    timeZone = account?.timeZone ?? timeZone;
    if (losses.droppedUntilMs !== null && isLosses)
      note(`older losses of ${topic} may no longer be listed`);
    if (output === 'json') {
      if (account !== null && !isLosses) print(accountJson(account, []));
      if (losses.losses.length > 0) print(lossesJson({ topic, day, group: null }, losses, []));
    } else if (output === 'csv') {
      if (isLosses) printCsv(lossesCsv(topic, losses.losses));
      else if (account !== null) printCsv(accountCsv(account, []));
    } else if (!isLosses) rows.push(rowOf(each));
    else if (losses.losses.length > 0)
      print(`${paint(topic, 'bold')}\n${lossesText(losses.losses, true, paint)}\n`);
  }
  if (output === 'table' && !isLosses) {
    const columns = [
      ...leftColumns('topic'),
      ...rightColumns('opening', 'stored', 'closing', 'groups', 'unconsumed and gone'),
      ...leftColumns('balanced'),
    ];
    print(
      `account of all topics on ${dateOf(day)} (${timeZone})\n\n${tableLines(columns, rows, paint).join('\n')}\n`,
    );
  }
  if (isOpen) note('The day has not ended, so its closing balances can still change.');
  if (!isBalanced)
    note(
      'An account does not balance, which is a bug in mq-raft. Run `mq-raft verify`, and report it.',
    );
  return isBalanced ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

function rowOf({ account, isBalanced, losses, topic }: TopicDay) {
  const lost = cell(losses.losses.reduce((sum, { messageCount }) => sum + messageCount, 0));
  if (account === null)
    return [cell(topic), cell('-'), cell('-'), cell('-'), cell('-'), lost, cell('deleted')];
  const { closingBalance, figures, openingBalance } = topicPeriodOf(account);
  const counts = [
    openingBalance,
    figures.stored - figures.before,
    closingBalance,
    account.groups.length,
  ];
  return [
    cell(topic),
    ...counts.map((count) => cell(count)),
    lost,
    isBalanced ? cell('yes') : cell('NO', 'bad'),
  ];
}
