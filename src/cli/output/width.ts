/** How many terminal columns text takes: two for a Chinese character, none for a combining mark. */
import { eastAsianWidth } from 'get-east-asian-width';

const ASCII = /^[ -~]*$/;
const ZERO_WIDTH = /[\p{Mn}\p{Me}\p{Cf}]/u;

export function displayWidth(text: string): number {
  if (ASCII.test(text)) return text.length;
  let width = 0;
  for (const character of text) width += widthOfCharacter(character);
  return width;
}

/** The longest prefix that fits. Never splits a character. */
export function prefixWithin(text: string, columns: number): string {
  let [width, length] = [0, 0];
  for (const character of text) {
    width += widthOfCharacter(character);
    if (width > columns) break;
    length += character.length;
  }
  return text.slice(0, length);
}

/** Cuts out the middle, because long names tend to differ at their ends. */
export function shortened(text: string, columns: number): string {
  if (displayWidth(text) <= columns) return text;
  const head = prefixWithin(text, Math.floor(columns / 2));
  const tail = prefixWithin(reversed(text), columns - 1 - displayWidth(head));
  return `${head}…${reversed(tail)}`;
}

function reversed(text: string): string {
  return [...text].reverse().join('');
}

function widthOfCharacter(character: string): number {
  return ZERO_WIDTH.test(character) ? 0 : eastAsianWidth(character.codePointAt(0) ?? 0);
}
