/** The C library, for the calls that Node has no API for. Linux only, through the optional package `koffi` (ADR-19). */
import { createRequire } from 'node:module';

/** Named by a constant, so that the build leaves the package out of the bundle. */
const PACKAGE = 'koffi';

type Argument = number | bigint;

export interface CFunction {
  (...args: readonly Argument[]): number;
  /** Runs on Node's thread pool. `errno` is that of the call while the callback runs. */
  async(...args: readonly [...Argument[], (error: Error | null, result: number) => void]): void;
}

export interface Libc {
  /** @throws Error if the library has no such function */
  func(declaration: string): CFunction;
  errno(): number;
}

interface Koffi extends Pick<Libc, 'errno'> {
  load(path: null): Pick<Libc, 'func'>;
}

/** Loading costs 3 MiB, which an idle broker should not spend. @throws Error where the package is missing */
export function loadLibc(): Libc {
  if (process.platform !== 'linux') throw new Error('This needs Linux');
  const koffi: Koffi = createRequire(import.meta.url)(PACKAGE);
  const library = koffi.load(null);
  return { func: (declaration) => library.func(declaration), errno: () => koffi.errno() };
}
