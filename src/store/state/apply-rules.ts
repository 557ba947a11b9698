/**
 * Lets a test make one replica apply something other than its log, to prove that the others detect it
 * (store-rules.ts is the same for the log). Production never passes anything but `standardApplyRules`.
 */
import type { CommandSet } from './features/command-set.ts';
import type { Command, CommandResult } from './features/commands.ts';
import type { TableSet } from './tables/define-table.ts';

export interface ApplyRules {
  readonly commandOf: (written: Command) => Command;
  /** Simulates a program with fewer feature levels, or with commands of a later level. */
  readonly commands?: CommandSet<Command, CommandResult>;
  readonly tables?: TableSet;
}

export const standardApplyRules: ApplyRules = { commandOf: (written) => written };
