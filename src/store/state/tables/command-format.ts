/** The stored form of a command. `defineCommand` declares what it does to the tables. */
import {
  FIRST_LEVEL,
  type Fields,
  type Kinded,
  MessageShape,
} from '../../../protocol/wire/record-fields.ts';

export interface CommandFormat<Kind extends string, F extends Fields> {
  readonly kind: Kind;
  /** The command's field number in the body of a record. Never reused. */
  readonly number: number;
  readonly since: number;
  readonly fields: F;
  readonly shape: MessageShape;
}

/** The values of a format: `{ kind: 'topicDelete', topic: 'orders' }`. */
export type CommandOf<Format> =
  Format extends CommandFormat<infer Kind, infer F> ? Kinded<Kind, F> : never;

export function commandFormat<const Kind extends string, F extends Fields>(
  kind: Kind,
  number: number,
  fields: F,
  { since = FIRST_LEVEL }: { readonly since?: number } = {},
): CommandFormat<Kind, F> {
  return { kind, number, since, fields, shape: new MessageShape(fields, { kind }) };
}
