/** Shortens gRPC's long connection errors to their cause. */
import { type Worded, worded } from '../protocol/failures/reasons.ts';

const WORDS: Readonly<Record<string, Worded>> = {
  ECONNREFUSED: worded('connectionRefused'),
  ECONNRESET: worded('connectionReset'),
  ENOTFOUND: worded('noSuchHost'),
  EHOSTUNREACH: worded('hostUnreachable'),
  ENETUNREACH: worded('networkUnreachable'),
  ETIMEDOUT: worded('hostSilent'),
};

/** @returns the text unchanged if it names no known cause. */
export function shortReason(text: string): Worded {
  if (text.includes('does not implement the method /mqraft.NameServer')) {
    return worded('notANameServerPort');
  }
  if (/Last error: (Protocol error|Failed to connect)/.test(text)) {
    return worded('connectionNotAccepted');
  }
  const code = /\bE[A-Z]{5,}\b/.exec(text)?.[0] ?? '';
  const words = WORDS[code];
  return words === undefined ? { message: text } : worded('withErrorCode', { cause: words, code });
}

/** The cause alone if one is known, for lists that name the node already. */
export function shortFailure({ worded: whole }: { readonly worded: Worded }): Worded {
  const short = shortReason(whole.message);
  return short.reason === undefined ? whole : short;
}
