/** `mq-raft dlq list|show|replay|discard|export`: messages that a consumer group could not consume. */

import { type Command, Option } from 'commander';
import { brokerGroupOption } from '../change/change-options.ts';
import { groupListJson, groupListText } from '../group/group-policy-output.ts';
import { CliError } from '../invocation/cli-error.ts';
import { inEachGroup } from '../invocation/each-group.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { groupFlag, type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { requireConfirmed } from '../invocation/unconfirmed.ts';
import { plural } from '../output/text.ts';
import {
  amongLetters,
  type LetterChoice,
  latestLetters,
  lettersOf,
  parseLetters,
} from './dead-letters.ts';
import {
  exportedLetterJson,
  letterJson,
  lettersText,
  letterText,
  resendKeyOf,
} from './dlq-output.ts';
import { type ReplayOptions, replay } from './replay.ts';

const LIST_LIMIT = 20;
const LIST_LIMIT_MAX = 10_000;
const RATE_DEFAULT = 100;
const RATE_MAX = 10_000;

export function addDlqCommand(program: Command, run: Run): Command {
  const dlq = program
    .command('dlq')
    .description('dead letters: messages that a consumer group could not consume');
  dlq
    .command('list')
    .description('list consumer groups with dead letters, or the latest dead letters of one')
    .argument('[group]', 'consumer group')
    .option(
      '--limit <n>',
      'maximum number of results',
      parseCount('--limit', 1, LIST_LIMIT_MAX),
      LIST_LIMIT,
    )
    .addOption(brokerGroupOption())
    .addHelpText('after', LIST_HELP)
    .action((consumerGroup: string | undefined, { limit }: { limit: number }, command: Command) =>
      run(command, (invocation) =>
        consumerGroup === undefined
          ? listGroups(invocation)
          : inEachGroup(invocation, { usesClient: true }, (one) => list(one, consumerGroup, limit)),
      ),
    );
  dlq
    .command('show')
    .description('show everything about dead letters')
    .argument('<group>', 'consumer group')
    .argument('<letter...>', LETTERS)
    .addOption(brokerGroupOption())
    .addHelpText('after', SHOW_HELP)
    .action((consumerGroup: string, letters: string[], _options, command: Command) =>
      run(command, (invocation) => {
        const choice = parseLetters(letters);
        return amongLetters(invocation, choice, (one) => show(one, consumerGroup, choice));
      }),
    );
  addReplay(dlq, run);
  addDiscard(dlq, run);
  addExport(dlq, run);
  return dlq;
}

function addReplay(dlq: Command, run: Run): void {
  dlq
    .command('replay')
    .description('redeliver dead letters to their consumer group')
    .argument('<group>', 'consumer group')
    .argument('[letter...]', LETTERS)
    .option('--all', 'all that were not replayed yet')
    .option('--again', 'also those that were replayed before')
    .option('--copy-to <topic>', 'send copies to a topic instead, for all its consumer groups')
    .option(
      '--rate <n>',
      'maximum messages per second',
      parseCount('--rate', 1, RATE_MAX),
      RATE_DEFAULT,
    )
    .option('--dry-run', 'print what would be replayed, and change nothing')
    .addOption(brokerGroupOption())
    .addHelpText('after', REPLAY_HELP)
    .action((consumerGroup: string, letters: string[], options: ReplayOptions, command: Command) =>
      run(command, (invocation) => replay(invocation, consumerGroup, letters, options), 'write'),
    );
}

function addDiscard(dlq: Command, run: Run): void {
  dlq
    .command('discard')
    .description('give up dead letters, so that the messages they hold go on')
    .argument('<group>', 'consumer group')
    .argument('[letter...]', LETTERS)
    .option('--all', 'all that were not replayed or discarded yet')
    .option('--dry-run', 'print what would be discarded, and change nothing')
    .addOption(brokerGroupOption())
    .addHelpText('after', DISCARD_HELP)
    .action((consumerGroup: string, letters: string[], flags: object, command: Command) => {
      const options = { ...flags, rate: RATE_MAX, isDiscard: true } as const;
      return run(command, (each) => replay(each, consumerGroup, letters, options), 'write');
    });
}

function addExport(dlq: Command, run: Run): void {
  dlq
    .command('export')
    .description('print dead letters as JSON, bodies as they are')
    .argument('<group>', 'consumer group')
    .argument('[letter...]', LETTERS)
    .addOption(
      new Option('--format <form>', 'one object a line, or one document')
        .choices(['jsonl', 'json'])
        .default('jsonl'),
    )
    .addOption(brokerGroupOption())
    .addHelpText('after', EXPORT_HELP)
    .action(
      (consumerGroup: string, letters: string[], { format }: ExportOptions, command: Command) =>
        run(command, (invocation) =>
          exportAll(invocation, consumerGroup, parseLetters(letters), format),
        ),
    );
}

interface ExportOptions {
  readonly format: 'jsonl' | 'json';
}

const LETTERS = 'numbers as in the list, 3-7 for several, or message ids';

const LIST_HELP = `
Dead letters are numbered per consumer group, and each broker group has its own
numbers. A message is shown by position: orders/2@7 is topic orders, queue 2,
offset 7.

Examples:
  mq-raft dlq list
  mq-raft dlq list billing --limit 100`;

const SHOW_HELP = `
Examples:
  mq-raft dlq show billing 17
  mq-raft dlq show billing 01AB23CD45EF`;

const REPLAY_HELP = `
The consumer group gets the original message, with id and position, as a first
attempt; others do not see it. Replays are recorded: after Ctrl-C, rerun
the command to replay the rest.

Examples:
  mq-raft dlq replay billing --all --dry-run
  mq-raft dlq replay billing --all --rate 20
  mq-raft dlq replay billing 3 7-12
  mq-raft dlq replay billing 17 --copy-to orders-to-check`;

const DISCARD_HELP = `
A discarded letter stays in the list until it expires, and only a replay with
--again delivers it.

Examples:
  mq-raft dlq discard billing 17`;

const EXPORT_HELP = `
A body that is not text is in bodyBase64. A message that had an ONCE_KEY gets a
new one in onceKey, under which it can be edited and sent once.

Examples:
  mq-raft dlq export billing > letters.jsonl
  mq-raft dlq export billing 3-7 --format json`;

async function listGroups(invocation: Invocation): Promise<CliExit> {
  const { viewing, output, paint } = invocation;
  const all = await invocation.client().groupList(viewing);
  const consumerGroups = all.filter(({ deadLetters }) => deadLetters !== null);
  if (output === 'json') invocation.print(groupListJson(consumerGroups));
  else if (consumerGroups.length > 0)
    invocation.print(groupListText(consumerGroups, invocation.environment.stdout.columns, paint));
  else noteAbsence(invocation, 'no consumer group has dead letters');
  return CLI_EXIT.ok;
}

async function list(
  invocation: Invocation,
  consumerGroup: string,
  limit: number,
): Promise<CliExit> {
  const { output, paint, environment } = invocation;
  const letters = await latestLetters(invocation, consumerGroup, limit);
  if (letters.length === 0)
    requireConfirmed(invocation, 'Cannot tell whether there are dead letters');
  if (output === 'json') {
    for (const letter of letters) invocation.print(letterJson(consumerGroup, letter));
    return CLI_EXIT.ok;
  }
  if (letters.length === 0) {
    invocation.note(`consumer group ${consumerGroup} has no dead letters`);
    return CLI_EXIT.ok;
  }
  invocation.print(lettersText(letters, invocation.environment.stdout.columns, paint));
  const { program } = environment;
  const more = letters.length < limit ? '' : `the latest ${letters.length}; `;
  invocation.note(
    `${more}details: ${program} dlq show ${consumerGroup} ${letters.at(-1)?.letterOffset}${groupFlag(invocation)}`,
  );
  return CLI_EXIT.ok;
}

async function show(
  invocation: Invocation,
  consumerGroup: string,
  choice: LetterChoice,
): Promise<CliExit> {
  const { output, paint, environment } = invocation;
  const columns = environment.stdout.isTty ? environment.stdout.columns : null;
  let count = 0;
  for await (const page of lettersOf(invocation, consumerGroup, choice.ranges, choice.ids)) {
    for (const letter of page) {
      const between = count++ === 0 ? '' : '\n';
      invocation.print(
        output === 'json'
          ? letterJson(consumerGroup, letter)
          : `${between}${letterText(letter, paint, columns)}`,
      );
    }
  }
  if (count > 0) return CLI_EXIT.ok;
  requireConfirmed(invocation, 'Cannot tell whether there is such a dead letter');
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `Consumer group ${consumerGroup} has no such dead letter`,
    why: 'retention has deleted it, or it never existed',
    todo: `${environment.program} dlq list ${consumerGroup} lists them`,
  });
}

async function exportAll(
  invocation: Invocation,
  consumerGroup: string,
  choice: LetterChoice,
  format: ExportOptions['format'],
): Promise<CliExit> {
  const isDocument = format === 'json';
  const chosen = choice.isEmpty ? undefined : choice;
  let count = 0;
  let next = '0';
  let hasKeys = false;
  const exportFrom = async (one: Invocation): Promise<CliExit> => {
    for await (const page of lettersOf(one, consumerGroup, chosen?.ranges, chosen?.ids)) {
      for (const letter of page) {
        const between = count++ === 0 ? '\n' : ',\n';
        const json = exportedLetterJson(consumerGroup, letter);
        one.print(isDocument ? `${between}${json}` : `${json}\n`);
        hasKeys ||= resendKeyOf(letter) !== undefined;
        next = `${letter.letterOffset + 1}${groupFlag(one)}`;
      }
      await invocation.environment.stdout.drained();
    }
    return CLI_EXIT.ok;
  };
  if (isDocument) invocation.print('[');
  try {
    await amongLetters({ ...invocation, output: 'json' }, choice, exportFrom);
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
    invocation.note(`interrupted after ${plural(count, 'dead letter')}; the next one is ${next}`);
    return CLI_EXIT.interrupted;
  }
  if (isDocument) invocation.print('\n]\n');
  invocation.note(`${plural(count, 'dead letter')} of consumer group ${consumerGroup}`);
  if (hasKeys)
    invocation.note(
      'onceKey is a new key: a consumer group that has handled the original takes a resent letter for another message',
    );
  requireConfirmed(invocation, 'The export may be incomplete');
  return CLI_EXIT.ok;
}
