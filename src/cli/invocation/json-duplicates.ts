/** JSON.parse keeps the last of two members with the same name, and drops the first in silence. */

/** @param json valid JSON @returns the first name that one object has twice, or null */
export function duplicateMemberIn(json: string): string | null {
  const objects: Set<string>[] = [];
  let [start, end] = [0, 0];
  for (let at = 0; at < json.length; at++) {
    const character = json[at];
    if (character === '{') objects.push(new Set());
    else if (character === '}') objects.pop();
    else if (character === '"') {
      start = at++;
      while (at < json.length && json[at] !== '"') at += json[at] === '\\' ? 2 : 1;
      end = at + 1;
    } else if (character === ':') {
      const name = String(JSON.parse(json.slice(start, end)));
      if (objects.at(-1)?.has(name)) return name;
      objects.at(-1)?.add(name);
    }
  }
  return null;
}
