/** Quoting for commands that are printed for an operator. */

/** Quotes the text as one shell word. */
export function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Quotes the text only if a shell needs it. */
export function shellWord(text: string): string {
  return /^[\w./:,@=-]+$/.test(text) ? text : quoted(text);
}
