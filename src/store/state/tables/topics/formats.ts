/** Formats of the commands that the topic table takes as they are. */

import { optional } from '../../../../protocol/requests/call-fields.ts';
import { field, flag, text, u32, u32List, u64 } from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';

export const topicPutFormat = commandFormat('topicPut', 1, {
  topic: field(1, text),
  queueCount: field(2, u32),
  /** RocketMQ's bits: 4 read, 2 write. */
  permission: field(3, u32),
  /** Always just NORMAL, and unused: `topicTypesPut` says what a topic accepts. */
  messageTypes: field(4, u32List),
  atMs: field(5, u64),
});

export type TopicPutCommand = CommandOf<typeof topicPutFormat>;

export const topicRetentionPutFormat = commandFormat('topicRetentionPut', 9, {
  topic: field(1, text),
  /** 0: no minimum. */
  minRetentionMs: field(2, u64),
});

export type TopicRetentionPutCommand = CommandOf<typeof topicRetentionPutFormat>;

export const topicTypesPutFormat = commandFormat(
  'topicTypesPut',
  30,
  {
    topic: field(1, text),
    /** The accepted types, by the protocol's numbers; empty accepts every type. */
    messageTypes: field(2, u32List),
    /** Classic producers may send every type all the same. */
    isClassicExempt: field(3, optional(flag), { since: 3 }),
  },
  { since: 2 },
);

export type TopicTypesPutCommand = CommandOf<typeof topicTypesPutFormat>;
