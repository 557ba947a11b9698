/** Parses Java properties as java.util.Properties does: three separators, escapes, comments and continuation lines. */

import { encodingOf } from './text-encoding.ts';

export interface Property {
  readonly word: string;
  readonly value: string;
  /** The line on which the property begins; the first line is 1. */
  readonly line: number;
}

/** Decodes as UTF-16 if there is a byte order mark, else as UTF-8 if valid, else as Latin-1. The mark is removed. */
export function decodeProperties(bytes: Uint8Array): string {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return Buffer.from(bytes).toString('latin1');
  }
}

/** Returns the properties in file order, with duplicates; Java uses the last one. */
export function parseProperties(text: string): readonly Property[] {
  return logicalLines(text).map(({ text: line, at }) => {
    const wordEnd = /(?<!\\)(?:\\\\)*[=: \t\f]/.exec(line);
    const cut = wordEnd === null ? line.length : wordEnd.index + wordEnd[0].length - 1;
    const value = line.slice(cut).replace(/^[ \t\f]*[=:]?[ \t\f]*/, '');
    return { word: unescaped(line.slice(0, cut)), value: unescaped(value), line: at };
  });
}

/** Drops comments and blank lines, and joins continued lines. */
function logicalLines(text: string): readonly { readonly text: string; readonly at: number }[] {
  const lines: { text: string; at: number }[] = [];
  let open: { text: string; at: number } | null = null;
  for (const [i, natural] of text.split(/\r\n|\r|\n/).entries()) {
    const line = natural.replace(/^[ \t\f]+/, '');
    if (open === null && (line === '' || line[0] === '#' || line[0] === '!')) continue;
    const backslashes = /\\*$/.exec(line)?.[0].length ?? 0;
    const goesOn = backslashes % 2 === 1;
    const part = goesOn ? line.slice(0, -1) : line;
    open = open === null ? { text: part, at: i + 1 } : { text: open.text + part, at: open.at };
    // After an empty continued line a new logical line starts, which may be a comment.
    if (goesOn && open.text !== '') continue;
    if (open.text !== '') lines.push(open);
    open = null;
  }
  if (open !== null) lines.push(open);
  return lines;
}

const CONTROLS: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

function unescaped(text: string): string {
  return text.replace(/\\(?:u([0-9A-Fa-f]{4})|([\s\S]))/g, (_, code?: string, letter = '') =>
    code === undefined ? (CONTROLS[letter] ?? letter) : String.fromCharCode(parseInt(code, 16)),
  );
}
