/** Limits of the page's API. */
import { KIB, MIB } from '../../../base/sizes.ts';

/** What the page may ask for. */
export const API_LIMITS = {
  /** Of a change, as JSON. */
  bodySizeBytesMax: 64 * KIB,
  /** Rows of one answer. */
  rowsMax: 100,
  /** Of a message, as text. */
  shownBodyBytesMax: 32 * KIB,
  /** Of bytes that are no text. */
  shownHexBytesMax: 256,
  messagesMax: 20,
  /** Log read for one message trace; the command line reads further. */
  tracedBytesMax: 128 * MIB,
  lettersMax: 50,
  eventsMax: 50,
  transactionsMax: 100,
  callMs: 3_000,
  /** Of a list of everything: nobody waits for it but the first. */
  listMs: 10_000,
  /** A change of the group is several entries, one after the other. */
  changeMs: 20_000,
  /** Answers that are kept for others who ask the same. */
  sharedMax: 100,
  sharedMsMin: 900,
  sharedMsMax: 10_000,
  /** An old list is shown so long while the next one is on its way. */
  staleMsMax: 20_000,
  /** Of a long list: it holds so many times as long as it took. */
  restPerWork: 10,
} as const;

export const SESSION_LIMITS = {
  /** One working day. */
  ageMsMax: 8 * 3_600_000,
  /** A visible page polls, so this ends the sessions of closed and hidden tabs. */
  idleMsMax: 30 * 60_000,
  /** A user's oldest session ends first, so nobody can sign out other users. The user limit bounds the total. */
  perUserMax: 20,
} as const;
