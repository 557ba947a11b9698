/** Selects topics and groups by name. */

/** Without `*` the pattern matches anywhere in the name. Case does not matter. */
export function nameMatcher(pattern = ''): (name: string) => boolean {
  const wanted = pattern.trim().toLowerCase();
  const [first = '', ...middle] = (wanted.includes('*') ? wanted : `*${wanted}*`).split('*');
  const last = middle.pop() ?? '';
  return (name) => {
    const text = name.toLowerCase();
    let at = first.length;
    for (const part of middle) {
      const found = text.indexOf(part, at);
      if (found < 0) return false;
      at = found + part.length;
    }
    return text.startsWith(first) && text.endsWith(last) && at + last.length <= text.length;
  };
}

export const MATCH_OPTION = [
  '--match <pattern>',
  "only names that contain this, or match it: 'pay-*'",
] as const;
