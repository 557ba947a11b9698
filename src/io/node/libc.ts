/** The C library, for the calls that Node has no API for, through `koffi` (ADR-1). */
import { createRequire } from 'node:module';
import { constants } from 'node:os';

/** Named by a constant, so that the build leaves the package out of the bundle. */
const PACKAGE = 'koffi';

type Argument = number | string | number[];

interface CFunction {
  (...args: readonly Argument[]): number;
  /** Runs on Node's thread pool. `errno` is that of the call while the callback runs. */
  async(...args: readonly [...Argument[], (error: Error | null, result: number) => void]): void;
}

interface Koffi {
  load(path: null): { func(declaration: string): CFunction };
  errno(): number;
}

/** Loaded at the first call: it costs 15 ms and 3 MiB, and most commands make none. */
function koffi(): Koffi {
  return createRequire(import.meta.url)(PACKAGE);
}

export function cFunction(declaration: string): CFunction {
  return koffi().load(null).func(declaration);
}

/**
 * @param declaration of a function that returns 0, or sets `errno`
 * @returns that function, run on the thread pool. It resolves to null, or to the name of the error.
 */
export function systemCall(
  declaration: string,
): (...args: readonly Argument[]) => Promise<string | null> {
  let loaded: { readonly call: CFunction; readonly errno: () => number } | null = null;
  return (...args) =>
    new Promise((resolve, reject) => {
      loaded ??= { call: cFunction(declaration), errno: koffi().errno };
      const { call, errno } = loaded;
      call.async(...args, (error, result) => {
        if (error !== null) reject(error);
        else resolve(result === 0 ? null : nameOf(errno()));
      });
    });
}

/** `getSystemErrorName` does not know EDQUOT. Of two names for one number this gives the first: EAGAIN, ENOTSUP. */
function nameOf(errno: number): string {
  return Object.entries(constants.errno).find(([, each]) => each === errno)?.[0] ?? `${errno}`;
}
