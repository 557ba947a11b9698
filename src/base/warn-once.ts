/** Suppresses repeats of warnings that every message of a stream may cause. */

/** Bounds the texts that are remembered. Further ones are dropped. */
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
