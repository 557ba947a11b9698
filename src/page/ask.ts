/** Requests from the browser to the broker that serves the page. */

import { useEffect, useRef, useState } from 'preact/hooks';
import type { FailureReason } from '../protocol/failure-reason.ts';
import type { Changes, ErrorBody, Questions, SignInLink } from './api.ts';

const TIMEOUT_MS = 15_000;
export const PERIOD_MS = 2_000;
/** The poll period doubles after each failure, up to this limit. */
const PERIOD_MS_MAX = 16_000;

type Name = keyof Questions;

/** The broker refused the request or did not answer. `message` is shown to the user. */
export class AskFailed extends Error {
  override readonly name = 'AskFailed';
  /** The server's error code; empty if there is none. */
  readonly code: string;
  readonly reason: FailureReason | undefined;

  constructor({ code = '', error, reason }: ErrorBody, options?: ErrorOptions) {
    super(error, options);
    this.code = code;
    this.reason = reason;
  }
}

export class Unauthenticated extends AskFailed {}

export function ask<N extends Name>(
  name: N,
  asks: Questions[N]['asks'],
  signal?: AbortSignal,
): Promise<Questions[N]['answer']> {
  const given = Object.entries(asks).filter(([, value]) => value !== undefined);
  const query = new URLSearchParams(given as [string, string][]).toString();
  return fetched(`/api/${name}${query === '' ? '' : `?${query}`}`, { signal: signal ?? null });
}

/** Fired on the window after a change, so that every view asks again. */
const CHANGED = 'mq-raft-changed';

/** Fired on the window after a change of the catalogue. Its `detail` lists the broker groups that lack it. */
export const CONFIRMED = 'mq-raft-confirmed';

export async function change<N extends keyof Changes>(
  token: string,
  name: N,
  order: Changes[N]['asks'],
): Promise<Changes[N]['answer']> {
  const headers = { 'content-type': 'application/json', 'x-mq-raft-token': token };
  const init = { method: 'POST', headers, body: JSON.stringify(order) };
  const answer = await fetched<Changes[N]['answer']>(`/api/${name}`, init);
  // `operate` and `planReset` are repeated while a plan is shown.
  if (name !== 'operate' && name !== 'planReset') dispatchEvent(new Event(CHANGED));
  if ('lacking' in answer) dispatchEvent(new CustomEvent(CONFIRMED, { detail: answer.lacking }));
  return answer;
}

/** Fired on the window when the session may have begun or ended. */
export const SESSION_CHANGED = 'mq-raft-session';

let isHeld = false;

/**
 * Stops all polling until the returned function is called. Users who replace their own secret are signed out, and the
 * sign-in form must not replace the dialog that shows the new one.
 */
export function holdSession(): () => void {
  isHeld = true;
  return () => {
    isHeld = false;
    dispatchEvent(new Event(CHANGED));
  };
}

/** `secret` is the user's secret, or a token. */
type Proof =
  | { readonly user: string; readonly secret: string }
  | (Omit<SignInLink, 'url'> & { readonly callbackUrl: string });

export async function signIn(proof: Proof): Promise<void> {
  await fetched('/api/signIn', { method: 'POST', body: JSON.stringify(proof) });
  dispatchEvent(new Event(SESSION_CHANGED));
}

export function signInLink(redirectUrl: string): Promise<SignInLink> {
  return fetched('/api/signInLink', { method: 'POST', body: JSON.stringify({ redirectUrl }) });
}

export async function signOut(): Promise<void> {
  await fetched('/api/signOut', { method: 'POST' });
  dispatchEvent(new Event(SESSION_CHANGED));
}

async function fetched<Answer>(path: string, init: RequestInit): Promise<Answer> {
  const limit = AbortSignal.timeout(TIMEOUT_MS);
  const signal = init.signal ? AbortSignal.any([init.signal, limit]) : limit;
  try {
    const response = await fetch(path, { ...init, signal });
    const answer = (await response.json()) as Answer | ErrorBody;
    if (response.ok) return answer as Answer;
    if (response.status !== 401) throw new AskFailed(answer as ErrorBody);
    dispatchEvent(new Event(SESSION_CHANGED));
    throw new Unauthenticated(answer as ErrorBody);
  } catch (error) {
    if (error instanceof AskFailed || init.signal?.aborted) throw error;
    // The frame then finds out whether the node is gone.
    if (path !== '/api/session') dispatchEvent(new Event(SESSION_CHANGED));
    // The browser's message for a network error would not help the user.
    throw new AskFailed({ error: '' }, { cause: error });
  }
}

export interface Live<Answer> {
  /** The latest answer; null before the first. */
  readonly answer: Answer | null;
  /** Why the latest request failed; null if it succeeded. */
  readonly error: AskFailed | null;
  readonly refresh: () => void;
}

/** Polls while the page is visible. When the parameters change, the old answer stays until the new one arrives. */
export function useAnswer<N extends Name>(
  name: N,
  asks: Questions[N]['asks'],
  periodMs: number = PERIOD_MS,
): Live<Questions[N]['answer']> {
  const [answer, setAnswer] = useState<Questions[N]['answer'] | null>(null);
  const [error, setError] = useState<AskFailed | null>(null);
  const askNow = useRef(() => {});
  const key = JSON.stringify([name, asks]);
  // The key covers the name and the parameters.
  useEffect(() => {
    const leaving = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let pauseMs = periodMs;
    let isAsking = false;
    let isOutdated = false;
    const again = async (): Promise<void> => {
      clearTimeout(timer);
      // A refresh during a request: the answer in flight may predate the change.
      isOutdated = isAsking;
      if (isAsking || isHeld || leaving.signal.aborted) return;
      isAsking = true;
      try {
        const next = await ask(name, asks, leaving.signal);
        setAnswer(next);
        setError(null);
        pauseMs = periodMs;
      } catch (error) {
        if (leaving.signal.aborted) return;
        if (!(error instanceof AskFailed)) throw error;
        setError(error);
        pauseMs = Math.min(pauseMs * 2, PERIOD_MS_MAX);
      } finally {
        isAsking = false;
      }
      if (!document.hidden) timer = setTimeout(again, isOutdated ? 0 : pauseMs);
    };
    const onVisible = (): void => void (document.hidden || again());
    askNow.current = () => void again();
    document.addEventListener('visibilitychange', onVisible);
    addEventListener(CHANGED, onVisible);
    void again();
    return () => {
      leaving.abort();
      clearTimeout(timer);
      removeEventListener(CHANGED, onVisible);
      document.removeEventListener('visibilitychange', onVisible);
    };
  }, [key, periodMs]);
  return { answer, error, refresh: () => askNow.current() };
}
