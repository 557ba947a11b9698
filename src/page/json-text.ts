/**
 * Indents JSON without parsing its values: only white space between tokens changes. Large numbers, duplicate keys, the
 * order of keys and escapes stay as they were sent.
 */
export interface JsonPiece {
  readonly kind: 'key' | 'value' | 'plain';
  readonly text: string;
}

/** Deeper levels are indented no further, so the result grows in proportion to the text. */
const INDENT_LEVELS_MAX = 16;
const TOKEN = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s"{}[\],:]+/g;

/** Returns null unless the text is a complete JSON object or array. */
export function formattedJson(text: string): readonly JsonPiece[] | null {
  if (!isStructure(text)) return null;
  const tokens = text.match(TOKEN) ?? [];
  let depth = 0;
  const newLine = (): string => `\n${'  '.repeat(Math.min(depth, INDENT_LEVELS_MAX))}`;
  return tokens.map((token, at): JsonPiece => {
    const [before = '', after = ''] = [tokens[at - 1], tokens[at + 1]];
    if (opens(token)) {
      depth++;
      return { kind: 'plain', text: closes(after) ? token : token + newLine() };
    }
    if (closes(token)) {
      depth--;
      return { kind: 'plain', text: opens(before) ? token : newLine() + token };
    }
    if (token === ',') return { kind: 'plain', text: token + newLine() };
    if (token === ':') return { kind: 'plain', text: ': ' };
    if (after === ':') return { kind: 'key', text: token };
    return { kind: token.startsWith('"') ? 'plain' : 'value', text: token };
  });
}

const opens = (token: string): boolean => token === '{' || token === '[';
const closes = (token: string): boolean => token === '}' || token === ']';

function isStructure(text: string): boolean {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return false;
  }
}
