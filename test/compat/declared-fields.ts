/**
 * The fields of a declaration as a tree, read from the names that their types have on the format pages. The build of a
 * release tells its nested fields in no other way.
 */
import type { Fields } from '../../src/protocol/wire/record-fields.ts';

export interface DeclaredField {
  readonly number: number;
  readonly name: string;
  readonly since: number;
  /** Its nested fields are replaced by `()`. */
  readonly type: string;
  /** Of a message or a list of them; the variants of a union. */
  readonly fields: readonly DeclaredField[];
}

const ONE_OF = 'one of ';

export function declaredFields(fields: Fields): readonly DeclaredField[] {
  return Object.entries(fields)
    .map(([name, { number, since, type }]) => ({ number, name, since, ...typeOf(type.name) }))
    .sort((a, b) => a.number - b.number);
}

function typeOf(text: string): Pick<DeclaredField, 'type' | 'fields'> {
  if (text.startsWith(ONE_OF)) {
    return { type: 'one of ()', fields: fieldsIn(text.slice(ONE_OF.length)) };
  }
  const nested = /^((?:list of )?)\((.*)\)((?: or none)?)$/.exec(text);
  if (nested === null) return { type: text, fields: [] };
  return { type: `${nested[1]}()${nested[3]}`, fields: fieldsIn(nested[2]!) };
}

/** `1 topic text, 2 queues list of (1 queueId u32) (since 2)` */
function fieldsIn(text: string): readonly DeclaredField[] {
  const parts: string[] = [];
  for (const piece of text === '' ? [] : text.split(/, (?=\d+ [a-zA-Z]\w* )/)) {
    const last = parts.at(-1) ?? '';
    const isInsideLast = last.split('(').length > last.split(')').length;
    parts.push(isInsideLast ? `${parts.pop()}, ${piece}` : piece);
  }
  return parts
    .map((part) => {
      const [, number, name, type, since = 1] = /^(\d+) (\w+) (.*?)(?: \(since (\d+)\))?$/.exec(
        part,
      )!;
      return { number: Number(number), name: name!, since: Number(since), ...typeOf(type!) };
    })
    .sort((a, b) => a.number - b.number);
}
