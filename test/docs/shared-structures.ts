/** Gives a name to each nested list of fields that the tables of a format page would spell out more than once. */

/** A list with fewer fields is as short as its name. */
const FIELD_COUNT_MIN = 3;
/** A field's name, the words of its type, and a list in parentheses that has no further list. */
const INNERMOST = /\d+ (\w+) [a-z ]*(\(\d+ [^()]*\))/g;
/** Stands for the parentheses of a text that stays in place. */
const KEPT = { '(': '\uE000', ')': '\uE001' } as const;

export interface SharedStructures {
  readonly texts: readonly string[];
  /** By name, without the parentheses. They may use earlier names. */
  readonly structures: ReadonlyMap<string, string>;
}

export function withSharedStructures(texts: readonly string[]): SharedStructures {
  const structures = new Map<string, string>();
  let all = texts.join('\0').replaceAll(/\((?!\d)[^()]*\)/g, kept);
  for (let found = firstIn(all); found !== null; found = firstIn(all)) {
    const { name, list } = found;
    const isShared = all.split(list).length > 2 && list.split(', ').length >= FIELD_COUNT_MIN;
    if (!isShared) {
      all = all.replaceAll(list, kept);
      continue;
    }
    const title = name[0]!.toUpperCase() + name.slice(1); // a word
    let own = title;
    for (let number = 2; structures.has(own); number++) own = `${title}${number}`;
    structures.set(own, restored(list.slice(1, -1)));
    all = all.replaceAll(list, `*${own}*`);
  }
  return { texts: restored(all).split('\0'), structures };
}

function firstIn(text: string): { readonly name: string; readonly list: string } | null {
  const [first] = text.matchAll(INNERMOST);
  return first === undefined ? null : { name: first[1]!, list: first[2]! }; // both groups match
}

function kept(text: string): string {
  return KEPT['('] + text.slice(1, -1) + KEPT[')'];
}

function restored(text: string): string {
  return text.replaceAll(KEPT['('], '(').replaceAll(KEPT[')'], ')');
}
