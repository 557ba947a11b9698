/** The releases whose data every build opens (docs/compatibility.md). */

export interface Release {
  readonly version: string;
  /** Also names its folder of fixtures. */
  readonly commit: string;
  /** The highest feature level that it supports. */
  readonly level: number;
}

export const FIRST_RELEASE: Release = { version: '0.1.0', commit: 'c32f520', level: 1 };
/** A rolling upgrade starts from this one, at its level. */
export const LAST_RELEASE: Release = { version: '0.6.0', commit: '677c6ccc', level: 6 };

/** Oldest first. */
export const RELEASES: readonly Release[] = [
  FIRST_RELEASE,
  { version: '0.2.0', commit: 'd51b0a7', level: 2 },
  { version: '0.3.0', commit: '3fbae404', level: 3 },
  { version: '0.4.0', commit: '9f8d17bb', level: 4 },
  { version: '0.5.0', commit: '23f37f7b', level: 5 },
  LAST_RELEASE,
];
