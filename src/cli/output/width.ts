/** How many terminal columns text takes: two for a Chinese character or an emoji, none for a combining mark. */
import { createRequire } from 'node:module';

const ASCII = /^[ -~]*$/;
/** In UTF-16 units; the longest emoji has 15. It bounds how much of a message body is segmented. */
const CHARACTER_LENGTH_MAX = 16;

let library: typeof import('string-width') | undefined;
let segmenter: Intl.Segmenter | undefined;

export function displayWidth(text: string): number {
  if (ASCII.test(text)) return text.length;
  // Loading it builds Unicode tables, which most commands do not need.
  library ??= createRequire(import.meta.url)('string-width') as typeof import('string-width');
  return library.default(text);
}

/** The longest prefix that fits. Never splits a character. */
export function prefixWithin(text: string, columns: number): string {
  const start = text.slice(0, (columns + 1) * CHARACTER_LENGTH_MAX);
  return ASCII.test(start)
    ? start.slice(0, columns)
    : fitting(charactersOf(start), columns).join('');
}

/** Cuts out the middle, because long names tend to differ at their ends. */
export function shortened(text: string, columns: number): string {
  if (displayWidth(text) <= columns) return text;
  const head = prefixWithin(text, Math.floor(columns / 2));
  const tail = fitting([...charactersOf(text)].reverse(), columns - 1 - displayWidth(head));
  return `${head}…${tail.reverse().join('')}`;
}

function* charactersOf(text: string): Generator<string> {
  segmenter ??= new Intl.Segmenter();
  for (const { segment } of segmenter.segment(text)) yield segment;
}

function fitting(characters: Iterable<string>, columns: number): string[] {
  const taken: string[] = [];
  let width = 0;
  for (const character of characters) {
    width += displayWidth(character);
    if (width > columns) break;
    taken.push(character);
  }
  return taken;
}
