/** Topics whose bodies are JSON that a validator of https://standardschema.dev checks, such as one of Zod or Valibot. */
import { MessagingError, textOf } from './messaging-error.ts';

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

type Verdict<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Verdict<Output> | Promise<Verdict<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export interface TypedTopic<Input = unknown, Output = Input> {
  readonly name: string;
  readonly schema: StandardSchema<Input, Output>;
}

export type Topic = string | TypedTopic;
export type BodyOf<T extends Topic> =
  T extends TypedTopic<infer Input, unknown> ? Input : Uint8Array | string;
export type ValueOf<T extends Topic> =
  T extends TypedTopic<unknown, infer Output> ? Output : undefined;

const ISSUES_TOLD_MAX = 5;
const UTF8 = new TextDecoder('utf-8', { fatal: true });

export function nameOf(topic: Topic): string {
  return typeof topic === 'string' ? topic : topic.name;
}

/** Producers check the encoded body too, because JSON changes some values, such as dates. @throws MessagingError */
export async function valueIn(
  { name, schema }: TypedTopic,
  body: Uint8Array | string,
): Promise<unknown> {
  const invalid = (why: string, cause: unknown) =>
    new MessagingError(null, `The body does not fit topic ${name}: ${why}`, {
      reason: 'invalidBody',
      cause,
    });
  let json: unknown;
  try {
    json = JSON.parse(typeof body === 'string' ? body : UTF8.decode(body));
  } catch (error) {
    // The parser's message would quote the body.
    throw invalid('it is not JSON', error);
  }
  let verdict: Verdict<unknown>;
  try {
    verdict = await schema['~standard'].validate(json);
  } catch (error) {
    throw invalid(textOf(error), error);
  }
  if (verdict.issues === undefined) return verdict.value;
  throw invalid(verdict.issues.slice(0, ISSUES_TOLD_MAX).map(issueText).join('; '), verdict.issues);
}

function issueText({ message, path = [] }: Issue): string {
  const keys = path.map((step) => String(typeof step === 'object' ? step.key : step));
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`;
}
