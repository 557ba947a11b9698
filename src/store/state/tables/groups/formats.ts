/** Formats of the commands that the table of consumer groups takes as they are. */
import { field, flag, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';

export const groupPutFormat = commandFormat('groupPut', 3, {
  group: field(1, text),
  /** Deliveries before a message goes to the dead-letter topic. */
  maxAttempts: field(2, u32),
  fifo: field(3, flag),
  atMs: field(4, u64),
});

export type GroupPutCommand = CommandOf<typeof groupPutFormat>;

export const groupPolicyPutFormat = commandFormat(
  'groupPolicyPut',
  31,
  {
    group: field(1, text),
    /** Before the second delivery; doubled before each next one, up to the last. 0: RocketMQ's own delays. */
    firstDelayMs: field(2, u64),
    lastDelayMs: field(3, u64),
    /** Empty: the group's own. */
    deadLetterTopic: field(4, text),
  },
  { since: 2 },
);

export type GroupPolicyPutCommand = CommandOf<typeof groupPolicyPutFormat>;
