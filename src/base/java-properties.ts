/** Java properties, with the line of each. */
import { Properties } from 'properties-file/parser';

export interface Property {
  readonly word: string;
  readonly value: string;
  /** The line on which the property begins; the first line is 1. */
  readonly line: number;
}

/** @returns the properties in file order, with duplicates, of which Java uses the last; or why Java refuses the text too */
export function parseProperties(text: string): readonly Property[] | string {
  try {
    return new Properties(text).getProperties().map(({ key, value, startingLineNumber }) => ({
      word: key,
      value,
      line: startingLineNumber,
    }));
  } catch (error) {
    // The library throws a plain Error, and only for a \u without four hexadecimal digits.
    if (!(error instanceof Error) || error.name !== 'Error') throw error;
    return `${error.message}; write a backslash as \\\\`;
  }
}
