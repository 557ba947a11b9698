/** Before something is destroyed, the user types its name, or gives --yes if the context allows it. */
import { CliError, usageError } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';
import type { Invocation } from './invocation.ts';

export interface Destruction {
  /** What is about to be done, as the command names it. */
  readonly what: string;
  readonly word: string;
  /** Why the action needs confirmation, if not because it destroys something. */
  readonly risk?: string;
  readonly isAgreed: boolean;
  readonly isAgreedWithoutTerminal?: true;
  /** Shown before the question, on standard error. */
  readonly details: () => string;
}

export function isAsked({ context }: Pick<Invocation, 'context'>, isAgreed: boolean): boolean {
  return !isAgreed || context?.isProtected === true;
}

/** @throws CliError unless the user confirms */
export async function typedConfirmation(
  { environment, context, where }: Pick<Invocation, 'environment' | 'context' | 'where'>,
  {
    what,
    word,
    isAgreed,
    isAgreedWithoutTerminal,
    details,
    risk = 'it is destructive',
  }: Destruction,
): Promise<void> {
  const isProtected = context?.isProtected === true;
  if (!isAsked({ context }, isAgreed)) return;
  environment.stderr.write(details());
  const answer = await environment.ask(`${where}: type ${word} to continue: `);
  if (answer === word || (answer === null && isAgreedWithoutTerminal)) return;
  const why = isProtected
    ? `context ${context.name} is protected, and --yes is not enough`
    : `${risk}, and there is no terminal to ask on`;
  if (answer === null) throw usageError(`${what} needs confirmation: ${why}`, 'give --yes');
  throw new CliError({
    exit: CLI_EXIT.declined,
    what: `${what}: declined, nothing was changed`,
    why: `'${answer}' is not ${word}`,
    todo: null,
  });
}

/** Confirms a loss of messages; --yes is never enough. @param given the value of --confirm */
export async function confirmLoss(
  { environment }: Invocation,
  what: string,
  words: string,
  given: string | undefined,
  purpose = 'to give them up',
): Promise<void> {
  const answer = given ?? (await environment.ask(`Type ${words} ${purpose}: `));
  if (answer === words) return;
  if (answer === null) {
    throw usageError('There is no terminal to confirm on', `give --confirm '${words}'`);
  }
  throw new CliError({
    exit: CLI_EXIT.declined,
    what: `${what}: declined, nothing was changed`,
    why: `'${answer}' is not '${words}'`,
    todo: null,
  });
}
