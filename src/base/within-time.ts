/** Puts a time limit on synchronous work. */
import { types } from 'node:util';
import { type Context, createContext, runInContext } from 'node:vm';

let context: Context | null = null;

/** @returns null after a timeout. The work is cut off at any point, so it must have no side effects. */
export function withinTime<T>(timeoutMs: number, work: () => T): T | null {
  context ??= createContext();
  context['work'] = work;
  try {
    return runInContext('work()', context, { timeout: timeoutMs }) as T;
  } catch (error) {
    // The error comes from the other context, so `instanceof Error` is false.
    const code = types.isNativeError(error) && 'code' in error ? error.code : null;
    if (code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return null;
    throw error;
  } finally {
    context['work'] = null;
  }
}
