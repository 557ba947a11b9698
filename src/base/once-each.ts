/** For warnings that every message of a stream may cause. */

/** More different warnings add nothing, and would have to be remembered. */
const TEXTS_MAX = 20;

/** Passes each text on only the first time. */
export function onceEach(tell: (text: string) => void): (text: string) => void {
  const told = new Set<string>();
  return (text) => {
    if (told.has(text) || told.size >= TEXTS_MAX) return;
    told.add(text);
    tell(text);
  };
}
