/**
 * The form of a command: one declaration says its fields, since which feature level it exists, what it does
 * to the tables, and what of its result all replicas compare. A feature declares its commands in its own
 * folder and names them in commands.ts; docs/internals/features.md has the steps.
 */

import type { Local, LogIndex, PhysicalOffset, Shown } from '../../../base/units.ts';
import type { Fields, Kinded } from '../../../protocol/wire/record-fields.ts';
import type { CommandFormat } from '../tables/command-format.ts';
import type { Tables } from '../tables/tables.ts';

/** Where a command lies. */
export interface CommandPlace {
  readonly index: LogIndex;
  readonly offset: PhysicalOffset;
  /** Where the next record of the entry lies. */
  readonly end: PhysicalOffset;
  /** Digest of everything before the entry. */
  readonly digestBefore: { toString(): string };
  /** The highest feature level that this program supports. */
  readonly levelMax: number;
  /** The offsets of a queue as clients see them. */
  shownQueue(topic: string, queueId: number): { shown(local: Local): Shown };
}

/** Takes the numbers that two replicas must agree on (apply-digest.ts). */
export interface DigestWords {
  u32(word: number): void;
  u64(value: number): void;
}

export interface AnyCommand {
  readonly kind: string;
}

/** What a command does. Methods, not functions: the set of all commands dispatches by kind. */
export interface CommandRules<C, R> {
  /** For the table in docs/format/records.md. */
  readonly summary: string;
  /**
   * Deterministic: reads nothing but the command, its place and the tables. What cannot be done any more,
   * because the log went on between the decision and the command, does nothing and says so.
   */
  apply(tables: Tables, command: C, place: CommandPlace): R;
  /** Begins with a number that no other result begins with. */
  digest(words: DigestWords, result: R): void;
}

export interface CommandDeclaration<C, R> extends CommandRules<C, R> {
  readonly format: CommandFormat<string, Fields>;
}

export function defineCommand<Kind extends string, F extends Fields, R extends AnyCommand>(
  format: CommandFormat<Kind, F>,
  rules: CommandRules<Kinded<Kind, F>, R>,
): CommandDeclaration<Kinded<Kind, F>, R> {
  return { ...rules, format };
}
