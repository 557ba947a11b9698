/**
 * The reasons of failures. A declaration is `name: [class, message]`, with `{value}` for each value. The message says the
 * value, the limit and the remedy. Names of reasons and values are part of the wire format: never rename or reuse one.
 * Callers throw them with errors.ts, and src/page/reasons/ has their Chinese. A value written `<value>` must be a phrase
 * (../phrases/) or another failure, and keeps its own reason.
 */
import type { FailureReason } from '../failure-reason.ts';
import { PHRASES } from '../phrases/phrases.ts';
import { ACCESS } from './access.ts';
import { BUNDLES } from './bundles.ts';
import { CALLS } from './calls.ts';
import { OPERATIONS } from './operations.ts';
import { SENDS } from './sends.ts';
import { TOPICS } from './topics.ts';

export const REASONS = {
  ...ACCESS,
  ...BUNDLES,
  ...CALLS,
  ...OPERATIONS,
  ...SENDS,
  ...TOPICS,
} as const;

export type Declared = keyof typeof REASONS;
/** A failure or a phrase. */
export type Code = Declared | keyof typeof PHRASES;

/** `{name}` or `<name>`. */
export const VALUE = /\{(\w+)\}|<(\w+)>/g;

/** The separators of lists. The reason of a list has its joint as the code, and its parts as the values `0`, `1`, ... */
export const JOINTS = {
  clauses: '; ',
  items: ', ',
  sentences: '. ',
  paragraph: ' ',
  alternatives: ' or ',
  conjunction: ' and ',
  ranking: ', then ',
} as const;

/** The state of a node that refuses every request. It has no values, and its message is the node's own report. */
export type NodeState =
  /** The node is opening its log. */
  | 'starting'
  /** The node is repairing its log before it starts. */
  | 'underRepair'
  /** The node cannot meet the security that its group requires. Another node may serve. */
  | 'servesNobody'
  /** The caller's group has failed over without it, so the caller must stop. */
  | 'failedOver';

export type ReasonCode = Declared | NodeState;

/** A message with its reason. Every BrokerError and AdminError is one. */
export interface Worded {
  readonly message: string;
  readonly reason?: FailureReason | undefined;
}

type NamesIn<
  Message,
  Open extends string,
  Close extends string,
> = Message extends `${string}${Open}${infer Name}${Close}${infer Rest}`
  ? Name | NamesIn<Rest, Open, Close>
  : never;
type MessageOf<C extends Code> = C extends Declared
  ? (typeof REASONS)[C][1]
  : (typeof PHRASES)[Exclude<C, Declared>];
type PlainNames<C extends Code> = NamesIn<MessageOf<C>, '{', '}'>;
type PhraseNames<C extends Code> = NamesIn<MessageOf<C>, '<', '>'>;
type Values = Readonly<Record<string, string | number | Worded>>;

/** The values may be left out only if the message has none. */
export type ValuesAnd<C extends Code, Rest extends unknown[] = []> = [
  PlainNames<C> | PhraseNames<C>,
] extends [never]
  ? [values?: Readonly<Record<string, never>>, ...Rest]
  : [
      values: Readonly<Record<PlainNames<C>, Values[string]> & Record<PhraseNames<C>, Worded>>,
      ...Rest,
    ];

export function worded<C extends Code>(
  code: C,
  ...values: ValuesAnd<C>
): Worded & { readonly reason: FailureReason };
export function worded(code: Code, values?: Values): Worded {
  return wordedWith(code, values);
}

/** `worded` without the check of the values' names. */
export function wordedWith(code: Code, given: Values = {}): Worded {
  const values = flattened(given);
  // One pass: braces in a value are text.
  const message = templateOf(code).replace(
    VALUE,
    (_, plain?: string, nested = '') => values[plain ?? nested] ?? '',
  );
  return { message, reason: { code, values } };
}

export function templateOf(code: Code): string {
  return isFailure(code) ? REASONS[code][1] : PHRASES[code];
}

function isFailure(code: Code): code is Declared {
  return code in REASONS;
}

/** Text that is the same in every language, such as a name, a size or a command. */
export function verbatim(text: string): Worded {
  return worded('verbatim', { text });
}

export function joined(joint: keyof typeof JOINTS, parts: readonly Worded[]): Worded {
  const [first] = parts;
  if (first !== undefined && parts.length === 1) return first;
  const message = parts.map((part) => part.message).join(JOINTS[joint]);
  return {
    message,
    reason: { code: joint, values: flattened(Object.fromEntries(parts.entries())) },
  };
}

export function namesOr(
  names: readonly string[],
  ifEmpty: keyof typeof PHRASES,
  separator = ', ',
): Worded {
  return names.length === 0 ? wordedWith(ifEmpty) : verbatim(names.join(separator));
}

/** The optional field `name` of an answer, which has the reason of the text beside it. */
export function withReason<Name extends string>(
  said: Worded | null | undefined,
  name: Name,
): { readonly [N in Name]?: FailureReason } {
  const fields: { [N in Name]?: FailureReason } = {};
  if (said?.reason !== undefined) fields[name] = said.reason;
  return fields;
}

function flattened(given: Values): Record<string, string> {
  const values: Record<string, string> = {};
  for (const [name, value] of Object.entries(given)) {
    values[name] = typeof value === 'object' ? value.message : String(value);
    if (typeof value !== 'object' || value.reason === undefined) continue;
    for (const [inner, text] of Object.entries(value.reason.values))
      values[`${name}.${inner}`] = text;
    values[`${name}.reason`] = value.reason.code;
  }
  return values;
}

/** The failure or phrase that the value `name` quotes. null: the value is plain text. */
export function quotedReason({ values }: FailureReason, name: string): FailureReason | null {
  const prefix = `${name}.`;
  const inner = Object.entries(values).flatMap(([key, text]) =>
    key.startsWith(prefix) ? [[key.slice(prefix.length), text] as const] : [],
  );
  const { reason: code, ...others } = Object.fromEntries(inner);
  return code === undefined ? null : { code, values: others };
}

/** Builds the options of an error: `new BrokerError('busy', report, because('starting'))`. */
export function because(code: NodeState): { readonly reason: FailureReason } {
  return { reason: { code, values: {} } };
}

export function hasReason({ reason }: Worded, code: ReasonCode): boolean {
  return reason?.code === code;
}
