/** Options whose value is a list. */
import { splitList } from '../../base/split-list.ts';
import { usageError } from './cli-error.ts';

/** Refuses an empty list, which an unset shell variable leaves: for most options no list means everything. */
export function parseList(option: string, text: string): readonly string[] {
  const items = splitList(text);
  if (items.length > 0) return items;
  throw usageError(`${option} is empty`, `give a value, or leave ${option} out`);
}

/** A list of some of the known words, in any case. @param kind completes "is not" */
export function parseWords<Word extends string>(
  option: string,
  text: string,
  known: readonly Word[],
  kind: string,
): readonly Word[] {
  return parseList(option, text).map((item) => {
    const word = known.find((each) => each.toLowerCase() === item.toLowerCase());
    if (word !== undefined) return word;
    throw usageError(`${option} '${item}' is not ${kind}`, `there are ${known.join(', ')}`);
  });
}
