/** `mq-raft cluster rebalance` and `mq-raft cluster retire`. */
import type { Command } from 'commander';
import { addMoveOptions, type MoveFlags, NO_WISH, runMove } from '../change/move.ts';
import type { Verb } from '../invocation/verb.ts';

export const rebalanceVerb: Verb = {
  name: 'rebalance',
  short: null,
  description: 'move queues so that the broker groups store about equally many messages',
  help: `The load is what each queue has stored in the last 10 minutes. Idle fixed queues
are evened out by number. A balanced cluster gets no move.

Examples:
  mq-raft cluster rebalance --dry-run
  mq-raft cluster rebalance`,
  build: (command, run) =>
    void addMoveOptions(command).action((options: MoveFlags, self: Command) => {
      const wish = { ...NO_WISH, action: 'rebalance' } as const;
      return run(self, (invocation) => runMove(invocation, wish, options), 'change');
    }),
};

interface RetireOptions extends MoveFlags {
  readonly allowDuplicates?: true;
}

export const retireVerb: Verb = {
  name: 'retire',
  short: null,
  description: 'empty a broker group, so that its nodes can be shut down',
  help: `Moves its topics, then waits until the broker group is empty, and reports
what it waits for. The broker group that has the catalogue cannot be retired.

Examples:
  mq-raft cluster retire broker-b --dry-run
  mq-raft cluster retire broker-b --wait 1h
  mq-raft cluster retire broker-b --cancel`,
  build: (command, run) =>
    void addMoveOptions(command)
      .argument('<name>', 'the broker group')
      .option(
        '--allow-duplicates',
        'skip the 10-minute wait for retries; a late one is stored twice',
      )
      .option(
        '--without-reconcile',
        'abandon the messages that the broker group lost in a site failover',
      )
      .action((brokerGroup: string, options: RetireOptions, self: Command) => {
        const allowsDuplicates = options.allowDuplicates === true;
        const wish = { ...NO_WISH, action: 'retire', brokerGroup, allowsDuplicates } as const;
        return run(self, (invocation) => runMove(invocation, wish, options), 'change');
      }),
};
