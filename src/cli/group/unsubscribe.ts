/** `mq-raft group unsubscribe`. */

import type { Command } from 'commander';
import {
  type DiscardCounts,
  discardedCount,
  sumOfDiscards,
} from '../../protocol/requests/discards.ts';
import type { UnsubscribedPart } from '../../protocol/requests/unsubscribe.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { discardsJson, discardsText } from '../output/discards.ts';
import { jsonLine } from '../output/json.ts';
import { askAll } from './unused-groups.ts';

interface Options {
  readonly topic: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const HELP = `
The consumer group never gets the messages of the topic that it has not
finished, and retention no longer waits for it. Its retry topic and its dead
letters stay. A member that subscribes again starts like a new consumer group.

Examples:
  mq-raft group unsubscribe billing --topic refunds --dry-run`;

export function addUnsubscribeCommand(groupCommand: Command, run: Run): void {
  groupCommand
    .command('unsubscribe')
    .description("end a consumer group's subscription to a topic")
    .argument('<group>', 'consumer group')
    .requiredOption('--topic <topic>', 'the topic that its members no longer read')
    .option('--dry-run', 'show what would be discarded, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', HELP)
    .action((group: string, options: Options, command: Command) =>
      run(command, (invocation) => unsubscribe(invocation, group, options), 'write'),
    );
}

async function unsubscribe(
  invocation: Invocation,
  group: string,
  { dryRun: isDryRun = false, topic, yes: isAgreed = false }: Options,
): Promise<CliExit> {
  const request = { kind: 'groupUnsubscribe', group, topic } as const;
  const { ids, parts: confirmed } = await askAll(invocation, {
    ...request,
    isDryRun: true,
    confirmed: [],
  });
  const textOf = (parts: readonly UnsubscribedPart[], verb: string): string => {
    if (parts.length === 0)
      return `consumer group ${group} has no subscription to topic ${topic}\n`;
    const lost = discardsText(totalOf(parts));
    return `consumer group ${group} ${verb} from topic ${topic},\ndiscarding ${lost}\n`;
  };
  let parts = confirmed;
  if (!isDryRun && confirmed.length > 0) {
    const details = () => textOf(confirmed, 'will be unsubscribed');
    await typedConfirmation(invocation, {
      what: 'group unsubscribe',
      word: topic,
      isAgreed,
      details,
    });
    ({ parts } = await askAll(invocation, { ...request, isDryRun, confirmed, ids }));
  }
  const json = {
    kind: 'groupUnsubscribed',
    group,
    topic,
    isDryRun,
    wasSubscribed: parts.length > 0,
    messageCount: String(discardedCount(totalOf(parts))),
    ...discardsJson(totalOf(parts)),
  };
  const text = textOf(parts, isDryRun ? 'would be unsubscribed' : 'unsubscribed');
  invocation.print(invocation.output === 'json' ? jsonLine(json) : text);
  return CLI_EXIT.ok;
}

function totalOf(parts: readonly UnsubscribedPart[]): DiscardCounts {
  return sumOfDiscards(parts.flatMap(({ discards }) => discards));
}
