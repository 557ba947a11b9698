/** What an option means that is given twice, in all three programs. The parser library would keep only the last value. */
import type { Command, Option } from 'commander';

/** The parser of an option that takes one value each time, and whose values may contain commas. */
export function collected(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}

/** Whether the help shows the value as a list, as in `--action <action,...>`. */
export function isList({ flags }: Option): boolean {
  return flags.endsWith(',...>');
}

/**
 * The parser of a list gets all its values as one text. Any other option is refused if it gets a second, different value,
 * or its negation. Call this after the last option is added, for a command that parses only once.
 */
export function guardRepeats(command: Command): void {
  const firstWords = new Map<string, string>();
  for (const option of command.options) {
    if (option.variadic || option.parseArg === collected) continue;
    if (isList(option)) {
      const { parseArg } = option;
      let given = '';
      option.argParser((text, before: unknown) => {
        const all = given === '' ? text : `${given},${text}`;
        const value = parseArg === undefined ? all : parseArg(all, before);
        given = all;
        return value;
      });
      continue;
    }
    command.on(`option:${option.name()}`, (value: unknown) => {
      const words = `${option.negate} ${typeof value === 'string' ? `=${value}` : ''}`;
      const first = firstWords.get(option.attributeName()) ?? words;
      firstWords.set(option.attributeName(), first);
      // The values are not shown, because one may be a secret.
      const name = option.flags.replace(/ [<[].*/, '').replace(/^--no-/, '--');
      if (first !== words) command.error(`error: option '${name}' has two values; give it once`);
    });
  }
}
