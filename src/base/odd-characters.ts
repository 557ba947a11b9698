/**
 * Characters that are invisible or look like ASCII. Web pages, word processors and Chinese keyboards produce them, and a
 * message that only quotes the input does not show what is wrong with it.
 */

const NAMES: readonly (readonly [RegExp, string])[] = [
  [/[\u00a0\u2007\u202f]/, 'a no-break space'],
  [/\u3000/, 'a full-width space'],
  [/[^\P{Zs} ]/u, 'a typographic space'],
  [/\p{Cf}/u, 'an invisible character'],
  [/[\u2018-\u201f]/, 'a typographic quote'],
  [/[\u2010-\u2015\u2212]/, 'a typographic dash'],
  [/\uff1a/, 'a full-width colon'],
  [/\uff0c/, 'a full-width comma'],
  [/\uff1b/, 'a full-width semicolon'],
  [/\uff1d/, 'a full-width equals sign'],
  [/\ufffd/, 'a byte that is not UTF-8'],
];
const ODD = new RegExp(NAMES.map(([{ source }]) => source).join('|'), 'u');
/** Leaves out the punctuation that ordinary prose has between its words. */
const STRAY = /^[\u2010-\u201f\u2212]|[^\P{Zs} ]|[\p{Cf}\ufffd]/u;

/** Describes the first odd character, as in `a no-break space (U+00A0)`; null if there is none. */
export function oddCharacterIn(text: string): string | null {
  return described(ODD.exec(text)?.[0]);
}

/** Like {@link oddCharacterIn}, for free text such as a path or an argument. */
export function strayCharacterIn(text: string): string | null {
  return described(STRAY.exec(text)?.[0]);
}

/** Describes the first character that is not printable ASCII; null if there is none. */
export function nonAsciiIn(text: string): string | null {
  return described(/[^ -~]/u.exec(text)?.[0]);
}

function described(character: string | undefined): string | null {
  if (character === undefined) return null;
  const name = NAMES.find(([pattern]) => pattern.test(character))?.[1];
  const shown = /\p{C}/u.test(character) ? 'a control character' : `'${character}'`;
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  return `${name ?? shown} (U+${code})`;
}
