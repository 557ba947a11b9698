/** `mq-raft topic move`. */

import type { Command } from 'commander';
import { splitList } from '../../base/split-list.ts';
import { addMoveOptions, type MoveFlags, NO_WISH, runMove } from '../change/move.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { Run } from '../invocation/invocation.ts';

const QUEUE_ID_MAX = 1_023;

interface MoveOptions extends MoveFlags {
  readonly to?: readonly string[];
  readonly queues?: readonly number[];
  readonly fixed?: true;
}

const HELP = `
No message is copied: new ones go to the target, and consumers finish the old
ones where they are. A topic becomes fixed at its first move if it has ordered
messages or an orderly consumer, or if only one broker group has stored it.

Examples:
  mq-raft topic move payments --to broker-b --dry-run
  mq-raft topic move payments --to broker-b --queues 0-7,12
  mq-raft topic move clicks --to broker-b,broker-c
  mq-raft topic move payments --cancel`;

export function addTopicMove(topic: Command, run: Run): void {
  const command = topic
    .command('move')
    .description('move a topic, or some of its queues, to other broker groups')
    .argument('<name>', 'name of the topic')
    .option(
      '--to <broker-group,...>',
      'broker groups; several get the fixed queues in turn',
      parseGroups,
    )
    .option('--queues <id,...>', 'only these queues of a fixed topic: 0-7,12', parseQueueIds)
    .option('--fixed', 'make the topic fixed, even if it could stay spread');
  addMoveOptions(command)
    .addHelpText('after', HELP)
    .action((name: string, options: MoveOptions, self: Command) => {
      const { to = [], queues: queueIds = [], fixed: makesFixed = false } = options;
      const wish = { ...NO_WISH, action: 'move', topic: name, to, queueIds, makesFixed } as const;
      return run(
        self,
        (invocation) => {
          if (to.length > 0 || options.cancel === true) return runMove(invocation, wish, options);
          throw usageError('topic move needs a target', 'name a broker group with --to');
        },
        'change',
      );
    });
}

function partsOf(text: string): readonly string[] {
  return splitList(
    text
      .normalize('NFKC')
      .replace(/\s*[-\u2013]\s*/g, '-')
      .replaceAll('\u3001', ','),
  );
}

function parseGroups(text: string): readonly string[] {
  return [...new Set(partsOf(text))];
}

/** Sorted. */
function parseQueueIds(text: string): readonly number[] {
  const odd = () =>
    usageError(
      `--queues '${text}' is not a list of queues from 0 to ${QUEUE_ID_MAX}`,
      'for example 0-7,12',
    );
  const ids = partsOf(text).flatMap((part) => {
    const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(part) ?? [];
    const [first, last] = [Number(from), Number(to)];
    if (!(first <= last && last <= QUEUE_ID_MAX)) throw odd();
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });
  if (ids.length === 0) throw odd();
  return [...new Set(ids)].sort((a, b) => a - b);
}
