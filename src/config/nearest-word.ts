/** Suggests the known word that is closest to a misspelt one. */
import leven from 'leven';

/** A word at a greater edit distance is probably a different word. */
const DISTANCE_MAX = 3;
/** A shorter word is a substring of too many others. */
const PART_LENGTH_MIN = 4;

/** @returns null when none is near. */
export function nearestWord(word: string, known: readonly string[]): string | null {
  let nearest: string | null = null;
  let best = Math.min(DISTANCE_MAX, Math.ceil(word.length / 2));
  const given = normal(word);
  for (const each of known) {
    const distance = leven(given, normal(each), { maxDistance: DISTANCE_MAX + 1 });
    if (distance > best || (distance === best && nearest !== null)) continue;
    [nearest, best] = [each, distance];
  }
  if (nearest !== null || word.length < PART_LENGTH_MIN) return nearest;
  return known.find((each) => normal(each).includes(given) || given.includes(normal(each))) ?? null;
}

/** `segmentSizeBytes`, `segment_size_bytes` and `segment-size-bytes` are one word. */
function normal(word: string): string {
  return word.toLowerCase().replaceAll(/[-_.]/g, '');
}
