/** A program that is one feature level ahead: it has one command and one table more. */
import { field, text, u64 } from '../../src/protocol/wire/record-fields.ts';
import { type ApplyRules, standardApplyRules } from '../../src/store/state/apply-rules.ts';
import { CommandSet } from '../../src/store/state/features/command-set.ts';
import {
  COMMANDS,
  type Command,
  type CommandResult,
} from '../../src/store/state/features/commands.ts';
import { type AnyCommand, defineCommand } from '../../src/store/state/features/define-command.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { TABLE_FORMS } from '../../src/store/state/features/table-forms.ts';
import { numberedTable } from '../../src/store/state/kv/key-codec.ts';
import { type CommandOf, commandFormat } from '../../src/store/state/tables/command-format.ts';
import {
  defineTable,
  flagColumn,
  TableSet,
  textColumn,
  u32Column,
  u64Column,
} from '../../src/store/state/tables/define-table.ts';

export const LATER_LEVEL = FEATURE_LEVEL_MAX + 1;

/** Why the retention of a topic was set. */
export const RETENTION_REASONS = defineTable({
  prefix: numberedTable(999),
  name: 'reasons of retention',
  since: LATER_LEVEL,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: { reason: textColumn, minRetentionMs: u64Column, isForced: flagColumn },
});

const format = commandFormat(
  'minRetentionOfAll',
  99,
  { minRetentionMs: field(1, u64), reason: field(2, text) },
  { since: LATER_LEVEL },
);

const minRetentionOfAll = defineCommand(format, {
  summary: 'sets the minimum retention of every topic',
  apply: (tables, { minRetentionMs, reason }): CommandResult => {
    const topics = tables.topics.all();
    for (const { config, number: topicNumber } of topics) {
      const row = { topicNumber, reason, minRetentionMs, isForced: true };
      tables.of(RETENTION_REASONS).put(row);
      tables.topics.putRetention({
        kind: 'topicRetentionPut',
        topic: config.topic,
        minRetentionMs,
      });
    }
    return { kind: 'topicRetentionPut', existed: topics.length > 0 };
  },
  digest: (words) => words.u32(99),
});

// The set of production has no type for a command of tomorrow.
const all = [...COMMANDS.all, minRetentionOfAll];
const commands: unknown = new CommandSet<AnyCommand, CommandResult>(all, LATER_LEVEL);

export const LATER_PROGRAM: ApplyRules = {
  ...standardApplyRules,
  commands: commands as CommandSet<Command, CommandResult>,
  tables: new TableSet([...TABLE_FORMS, RETENTION_REASONS]),
};

/** A record that only that program knows. */
export function laterRecord(): Uint8Array {
  const command: CommandOf<typeof format> = {
    kind: 'minRetentionOfAll',
    minRetentionMs: 77,
    reason: 'of a test',
  };
  return (commands as CommandSet<typeof command, CommandResult>).encode(command);
}
