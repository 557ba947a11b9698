/** Reads values from untrusted JSON. Each function checks its value or throws a CorruptionError. */
import { CorruptionError } from '../../../base/errors.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

export function refuse(what: string): never {
  throw new CorruptionError(`Invalid backup metadata: ${what}`);
}

/** @throws CorruptionError */
export function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (error) {
    // SyntaxError comes from JSON.parse, TypeError from invalid UTF-8.
    if (!(error instanceof SyntaxError) && !(error instanceof TypeError)) throw error;
    return refuse(`it is not JSON (${error.message})`);
  }
}

export function object(value: unknown, name: string): JsonObject {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    return refuse(`${name} is not an object`);
  }
  return value as JsonObject; // just checked
}

export function list(value: unknown, name: string): readonly unknown[] {
  return Array.isArray(value) ? value : refuse(`${name} is not a list`);
}

export function text(value: unknown, name: string): string {
  return typeof value === 'string' ? value : refuse(`${name} is not a string`);
}

export function count(value: unknown, name: string): number {
  const isCount = typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
  return isCount ? value : refuse(`${name} is not a whole number`);
}

export function digest(value: unknown, name: string): string {
  const digits = text(value, name);
  return /^[0-9a-f]{64}$/.test(digits) ? digits : refuse(`${name} is not a SHA-256`);
}
