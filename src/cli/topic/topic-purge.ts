/** `mq-raft topic purge`. */

import type { Command } from 'commander';
import { topicIds } from '../../client/removal-calls.ts';
import { undoCommandsOf } from '../archive/replay-losses.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { parsePastTime } from '../invocation/past-time.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { purgeJson, purgeText } from './topic-purge-output.ts';

interface PurgeOptions {
  readonly before?: string;
  readonly keepDelayed?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const HELP = `
Settings, consumer groups and open transactions stay, and queue offsets keep
counting. Messages that arrive after the plan was made stay too.

Examples:
  mq-raft topic purge orders --dry-run
  mq-raft topic purge orders
  mq-raft topic purge orders --before 2h --yes`;

export function addTopicPurge(topic: Command, run: Run): void {
  topic
    .command('purge')
    .description('remove the messages of a topic, consumed or not, and keep the topic')
    .argument('<name>', 'name of the topic')
    .option(
      '--before <time>',
      'only messages stored before a date, or older than an age such as 2h; delayed ones stay',
    )
    .option('--keep-delayed', 'keep messages that wait for their delivery time')
    .addOption(brokerGroupOption())
    .option('--dry-run', 'show what would be removed, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', HELP)
    .action((name: string, options: PurgeOptions, command: Command) =>
      run(command, (invocation) => purgeTopic(invocation, name, options), 'write'),
    );
}

async function purgeTopic(
  invocation: Invocation,
  topic: string,
  options: PurgeOptions,
): Promise<CliExit> {
  const { before, keepDelayed = false, dryRun: isDryRun = false, yes: isAgreed = false } = options;
  const { environment, output, paint, signal } = invocation;
  const nowMs = environment.clock.wallMs();
  const age =
    before === undefined ? {} : { storedBeforeMs: parsePastTime('--before', before, nowMs) };
  const client = invocation.client();
  const { ids } = await topicIds(client, topic, { signal, ...invocation.brokerGroup });
  const plans = await client.topicPurgePlans(
    { topic, ...age },
    { ...invocation.everywhere, ...invocation.brokerGroup },
  );
  const withDelayed = before === undefined && !keepDelayed;
  const purge = { topic, plans, withDelayed, isDryRun };
  if (!isDryRun) {
    const details = (): string => purgeText({ ...purge, isDryRun: true }, paint);
    await typedConfirmation(invocation, { what: 'topic purge', word: topic, isAgreed, details });
    for (const { beforeOffset, brokerGroup, confirmed } of plans) {
      const where = brokerGroup === undefined ? {} : { brokerGroup };
      await client.topicPurge(
        { topic, beforeOffset, withDelayed, ids, confirmed, ...where },
        { signal },
      );
    }
  }
  const undoCommands = isDryRun ? [] : await undoCommandsOf(invocation, topic, plans);
  const done = { ...purge, undoCommands };
  invocation.print(output === 'json' ? purgeJson(done) : purgeText(done, paint));
  return CLI_EXIT.ok;
}
