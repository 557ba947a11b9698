/** Bounds of the look-up of once keys. */
export const ONCE = {
  /** Maximum keys in one request to an earlier owner. Its answer may have the properties of that many messages. */
  askedKeysMax: 64,
  /** A refusal names this many differences. */
  namedDifferencesMax: 8,
  /** Maximum concurrent look-ups that read the index or a record. Each may hold a body. */
  searchesMax: 16,
  /** An `ONCE_SINCE` further ahead has the wrong unit, and would never refuse anything. */
  sinceAheadMsMax: 24 * 60 * 60 * 1_000,
} as const;
