/** A bug in this program, never bad input or a failing disk. It is not caught, so the process ends. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/** Assertions are on in production. `message` is a literal and `details` a thunk, so a pass costs one comparison. */
export function assert(
  condition: boolean,
  message: string,
  details?: () => object,
): asserts condition {
  if (!condition) fail(message, details?.());
}

/** Replaces `assert` in per-message checks, where its thunk would make V8 allocate the captured variables. */
export function fail(message: string, details?: object): never {
  throw new InvariantError(
    details === undefined ? message : `${message}: ${JSON.stringify(details)}`,
  );
}

export function unreachable(value: never): never {
  throw new InvariantError(`Unreachable case: ${JSON.stringify(value)}`);
}

/**
 * The words of a text, as a union. The `default` of a switch over many kinds lists those that it leaves out on purpose:
 * `kind satisfies Listed<'a b'>`. A new kind then does not compile until it is handled or listed.
 */
export type Listed<Text extends string> = Split<Split<Text, '\n'>, ' '>;

type Split<
  Text extends string,
  Separator extends string,
  Found extends string = never,
> = Text extends `${infer Head}${Separator}${infer Rest}`
  ? Split<Rest, Separator, Found | Head>
  : Found | Text;
