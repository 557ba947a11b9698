/** The actions and waits that can fill a role in a plot. A name counts as often as it is listed. */

export const RESETS = ['reset', 'reset to a message'];
export const REUSES = [...Array<string>(4).fill('topic made anew'), ...RESETS, 'group made anew'];
export const REMOVALS = [
  'purge',
  'purge in one broker group',
  'purge in one broker group',
  'retention of a topic',
];
export const MOVES = ['moves', 'moves', 'moves', 'retirement'];
export const CLOSINGS = ['conversions', 'conversions', 'retirement'];
export const ABSENCES = ['member pauses', 'members are away'];
export const MEMBERS = [
  'member starts',
  'member is replaced',
  'member seeks back',
  'member visits',
];
export const OUTAGES = ['broker group is down', 'broker group is down', 'groups cut apart'];
export const SILENCES = [...OUTAGES, 'follower reads', 'stale catalogue'];
export const ELECTIONS = ['leader killed', 'leader steps down'];

export const HELD_KINDS = [
  'classic delays',
  'grpc delays',
  'classic transactions',
  'grpc transactions',
];
export const SPECIAL_KINDS = [
  ...HELD_KINDS,
  'priorities',
  'lite topics',
  'message groups',
  'the same object',
];

/** For a client to try again, or to save its offset. */
export const RETRY_MS = [0, 700, 700, 3_500];
/** For a call to a silent broker group to time out. */
export const TIMEOUT_MS = [3_500, 3_500, 7_000];
/** For a message to use up its attempts, or for the broker to forget a member. */
export const LONG_MS = [0, 0, 0, 6_000, 65_000];
/** For the nodes of a retired broker group to be stopped, and for routes to show that. */
export const GONE_MS = [0, 0, 0, 8_000];
/** For a delayed message to fall due. */
export const DUE_MS = [1_500, 3_500, 6_000, 6_000];
