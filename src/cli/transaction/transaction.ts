/** `mq-raft transaction list|show|commit|rollback`: messages whose producers have not decided about them. */

import type { Command } from 'commander';
import type { Decision, OpenTransaction } from '../../protocol/broker-api.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import {
  decidedJson,
  decidedText,
  transactionJson,
  transactionListJson,
  transactionListText,
  transactionText,
} from './transaction-output.ts';

const LISTED_DEFAULT = 100;
/** TRANSACTIONS.listedMax of the broker. */
const LISTED_MAX = 1_000;

interface TopicOption {
  readonly topic?: string;
}

interface ListOptions extends TopicOption {
  readonly parked?: boolean;
  readonly max: number;
}

interface DecideOptions extends TopicOption {
  readonly dryRun?: boolean;
}

export function addTransactionCommand(program: Command, run: Run): Command {
  const transaction = program
    .command('transaction')
    .description('messages that wait for the decision of their producer');
  transaction
    .command('list')
    .description('list undecided transactions, parked ones first')
    .addOption(brokerGroupOption())
    .option('--topic <topic>', 'only this topic')
    .option('--parked', 'only parked ones, whose producers are no longer asked')
    .option(
      '--max <n>',
      'maximum number of results',
      parseCount('--max', 1, LISTED_MAX),
      LISTED_DEFAULT,
    )
    .addHelpText('after', LIST_HELP)
    .action((options: ListOptions, command: Command) =>
      run(command, (invocation) => list(invocation, options)),
    );
  transaction
    .command('show')
    .description('show a transaction and its message')
    .argument('<id>', ID)
    .option('--topic <topic>', 'look in this topic only')
    .addHelpText('after', '\nExamples:\n  mq-raft transaction show order-7')
    .action((id: string, { topic }: TopicOption, command: Command) =>
      run(command, async (invocation) => {
        const found = await find(invocation, id, topic);
        const { output, paint } = invocation;
        invocation.print(
          output === 'json' ? transactionJson(found) : transactionText(found, paint),
        );
        return CLI_EXIT.ok;
      }),
    );
  for (const [decision, description] of DECISIONS) {
    transaction
      .command(decision)
      .description(description)
      .argument('<id>', ID)
      .option('--topic <topic>', 'look in this topic only')
      .option('--dry-run', 'print what would be decided, and change nothing')
      .addHelpText('after', decideHelp(decision))
      .action((id: string, options: DecideOptions, command: Command) =>
        run(command, (invocation) => decide(invocation, id, decision, options), 'write'),
      );
  }
  return transaction;
}

const ID = 'id of the transaction or of its message, or a key of the message';

const DECISIONS: readonly (readonly [Decision, string])[] = [
  ['commit', 'commit the message on behalf of its producer'],
  ['rollback', 'discard the message on behalf of its producer'],
];

const LIST_HELP = `
The broker repeatedly asks the producer how its transaction ended. Without a
decision, the message is parked: it stays until you or its producer decide.

Examples:
  mq-raft transaction list --parked
  mq-raft transaction list --topic payments -o json`;

function decideHelp(decision: Decision): string {
  return `
The first decision is final: a later, different one by the producer is refused.
Check the outcome in the database of the application first.

Examples:
  mq-raft transaction ${decision} order-7 --dry-run
  mq-raft transaction ${decision} 01A2B3C4D5E6F708090A0B0C0D0E0F1011`;
}

async function list(
  invocation: Invocation,
  { topic = '', parked = false, max }: ListOptions,
): Promise<CliExit> {
  const { viewing, output, paint } = invocation;
  const request = { topic, id: '', onlyParked: parked, countMax: max };
  const found = await invocation.client().transactionList(request, viewing);
  if (output === 'json') invocation.print(transactionListJson(found));
  else if (found.transactions.length > 0)
    invocation.print(transactionListText(found, invocation.environment.stdout.columns, paint));
  else noteAbsence(invocation, parked ? 'no transaction is parked' : 'no transaction is undecided');
  return CLI_EXIT.ok;
}

async function decide(
  invocation: Invocation,
  id: string,
  decision: Decision,
  { topic, dryRun = false }: DecideOptions,
): Promise<CliExit> {
  const { signal, output, paint } = invocation;
  const found = await find(invocation, id, topic);
  const { transactionId } = found;
  const request = { topic: found.message.topic, transactionId, decision };
  if (!dryRun) await invocation.client().transactionEnd(request, { signal });
  const decided = { ...found, decision, isDryRun: dryRun };
  invocation.print(output === 'json' ? decidedJson(decided) : decidedText(decided, paint));
  return CLI_EXIT.ok;
}

async function find(invocation: Invocation, id: string, topic = ''): Promise<OpenTransaction> {
  const { everywhere, environment } = invocation;
  if (id.trim() === '') throw usageError('the id is empty', 'give an id from `transaction list`');
  const request = { topic, id: id.trim(), onlyParked: false, countMax: LISTED_DEFAULT };
  const { transactions } = await invocation.client().transactionList(request, everywhere);
  const [found, ...others] = transactions;
  if (found === undefined) {
    const where = topic === '' ? '' : ` in topic ${topic}`;
    throw new CliError({
      exit: CLI_EXIT.notFound,
      what: `No transaction ${id} waits for a decision${where}`,
      why: 'It was decided, or it never existed',
      todo: `${environment.program} transaction list`,
    });
  }
  if (others.length === 0) return found;
  throw usageError(
    `${transactions.length} transactions have ${id}`,
    `name one by its transaction id:\n${transactions.map((each) => each.transactionId).join('\n')}`,
  );
}
