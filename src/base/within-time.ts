/** Ends synchronous work that has no bound of its own. */
import { types } from 'node:util';
import { type Context, createContext, runInContext } from 'node:vm';

let context: Context | null = null;

/** @returns null: it was ended in the middle, so it must have no effects */
export function withinTime<T>(timeoutMs: number, work: () => T): T | null {
  context ??= createContext();
  context['work'] = work;
  try {
    return runInContext('work()', context, { timeout: timeoutMs }) as T;
  } catch (error) {
    // It belongs to the other context, and is no instance of this one's Error.
    const code = types.isNativeError(error) && 'code' in error ? error.code : null;
    if (code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return null;
    throw error;
  } finally {
    context['work'] = null;
  }
}
