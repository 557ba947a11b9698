/**
 * Listening to a signal that thousands of calls share, as those of a classic connection do. Node.js walks all listeners of a
 * signal to add or remove one.
 */
import { setMaxListeners } from 'node:events';

const FOLLOWERS = new WeakMap<AbortSignal, AbortSignal>();
const SHARED = new WeakMap<AbortSignal, Set<() => void>>();

/** With its signal, `onAbort` and `offAbort` cost the same for any number of listeners. */
export function sharedAbortController(): AbortController {
  const [controller, listeners] = [new AbortController(), new Set<() => void>()];
  SHARED.set(controller.signal, listeners);
  controller.signal.addEventListener('abort', () => {
    for (const listener of listeners) listener();
    listeners.clear();
  });
  return controller;
}

/** A shared signal that follows an application's, which thus gets one listener for any number of calls. */
export function sharedSignalOf(signal: AbortSignal): AbortSignal {
  const known = FOLLOWERS.get(signal);
  if (known !== undefined) return known;
  const follower = sharedAbortController();
  setMaxListeners(0, follower.signal);
  FOLLOWERS.set(signal, follower.signal).set(follower.signal, follower.signal);
  if (signal.aborted) follower.abort(signal.reason);
  else signal.addEventListener('abort', () => follower.abort(signal.reason), { once: true });
  return follower.signal;
}

/** Takes any signal. One that is already aborted never calls the listener. */
export function onAbort(signal: AbortSignal, listener: () => void): void {
  if (signal.aborted) return;
  const listeners = SHARED.get(signal);
  if (listeners === undefined) signal.addEventListener('abort', listener);
  else listeners.add(listener);
}

export function offAbort(signal: AbortSignal, listener: () => void): void {
  const listeners = SHARED.get(signal);
  if (listeners === undefined) signal.removeEventListener('abort', listener);
  else listeners.delete(listener);
}
