/** `mq-raft group unsubscribe`. */

import type { Command } from 'commander';
import { printable } from '../../base/printable.ts';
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
import { plural } from '../output/text.ts';
import { askAll } from './unused-groups.ts';

interface Options {
  readonly topic: string;
  readonly stoppedMembers?: boolean;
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
    .option('--stopped-members', 'only the broadcasting members that do not run now')
    .option('--dry-run', 'show what would be discarded, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', HELP)
    .action((group: string, options: Options, command: Command) =>
      run(
        command,
        (invocation) =>
          (options.stoppedMembers === true ? forgetStopped : unsubscribe)(
            invocation,
            group,
            options,
          ),
        'write',
      ),
    );
}

async function unsubscribe(
  invocation: Invocation,
  group: string,
  { dryRun: isDryRun = false, topic, yes: isAgreed = false }: Options,
): Promise<CliExit> {
  const request = { kind: 'groupUnsubscribe', group, topic } as const;
  const {
    ids,
    members = [],
    parts: confirmed,
  } = await askAll(invocation, {
    ...request,
    isDryRun: true,
    confirmed: [],
  });
  const textOf = (parts: readonly UnsubscribedPart[], verb: string): string => {
    if (parts.length === 0)
      return `consumer group ${group} has no subscription to topic ${topic}\n`;
    const lost =
      members.length > 0
        ? 'all that its broadcasting members have not pulled'
        : discardsText(totalOf(parts));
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

async function forgetStopped(
  invocation: Invocation,
  group: string,
  { dryRun: isDryRun = false, topic, yes: isAgreed = false }: Options,
): Promise<CliExit> {
  const request = { kind: 'groupUnsubscribe', group, topic, confirmed: [] } as const;
  const { ids, members = [] } = await askAll(invocation, {
    ...request,
    isDryRun: true,
    only: { clientIds: [] },
  });
  const running = new Set(
    members.flatMap(({ clientId, isRunning }) => (isRunning ? clientId : [])),
  );
  const clientIds = [...new Set(members.map(({ clientId }) => clientId))].filter(
    (each) => !running.has(each),
  );
  const textOf = (verb: string): string =>
    clientIds.length === 0
      ? `consumer group ${group} has no stopped broadcasting member in topic ${topic}\n`
      : `consumer group ${group} ${verb} ${plural(clientIds.length, 'stopped member')},\ndiscarding what each has not pulled of topic ${topic}:\n${clientIds.map((each) => `  ${printable(each)}\n`).join('')}`;
  if (!isDryRun && clientIds.length > 0) {
    const details = () => textOf('will forget');
    await typedConfirmation(invocation, {
      what: 'group unsubscribe',
      word: topic,
      isAgreed,
      details,
    });
    await askAll(invocation, { ...request, isDryRun, only: { clientIds }, ids });
  }
  const json = { kind: 'membersUnsubscribed', group, topic, isDryRun, clientIds };
  invocation.print(
    invocation.output === 'json' ? jsonLine(json) : textOf(isDryRun ? 'would forget' : 'forgot'),
  );
  return CLI_EXIT.ok;
}

function totalOf(parts: readonly UnsubscribedPart[]): DiscardCounts {
  return sumOfDiscards(parts.flatMap(({ discards }) => discards));
}
