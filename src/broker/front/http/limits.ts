/** Limits of the page's API. */
import { KIB, MIB } from '../../../base/sizes.ts';

export const API_LIMITS = {
  /** The JSON body of a change request. */
  bodySizeBytesMax: 64 * KIB,
  /** Rows of one answer. */
  rowsMax: 100,
  /** Bytes of a message body shown as text. */
  shownBodyBytesMax: 32 * KIB,
  /** Bytes of a binary body shown in hexadecimal. */
  shownHexBytesMax: 256,
  messagesMax: 20,
  /** Log read for one message trace; the command line reads further. */
  tracedBytesMax: 128 * MIB,
  lettersMax: 50,
  /** Letters read for one page, in a dead-letter topic that consumer groups share. */
  lettersReadMax: 1_000,
  eventsMax: 50,
  lossesMax: 200,
  transactionsMax: 100,
  /** Rows of the message table, and the bytes of a body that a row shows. */
  matchesMax: 50,
  rowBodyBytesMax: 256,
  /** Concurrent search steps of the table on a node. */
  tableStepsMax: 8,
  /** Characters of a test message, so that it fits in a request. */
  sentBodyLengthMax: 10_000,
  callMs: 3_000,
  /** Timeout for a full list; only the first caller waits for it. */
  listMs: 10_000,
  /** A change to a broker group takes several log entries in sequence. */
  changeMs: 20_000,
  /** Cached answers. */
  sharedMax: 100,
  sharedMsMin: 900,
  sharedMsMax: 10_000,
  /** An expired list is served for this long while it is refreshed. */
  staleMsMax: 20_000,
  /** A list is cached for this multiple of the time it took to compute. */
  restPerWork: 10,
} as const;

export const SESSION_LIMITS = {
  /** One working day. */
  ageMsMax: 8 * 3_600_000,
  /** A visible page polls, so this ends the sessions of closed and hidden tabs. */
  idleMsMax: 30 * 60_000,
  /** The oldest session of a user or person ends first, so nobody can sign out others. */
  perUserMax: 20,
  /** Sessions of all the people who have the rights of one user. With the limit on users, it bounds the total. */
  ofAllPeopleMax: 2_000,
} as const;
