/**
 * Ends this process with an exit code, from any thread.
 *
 * The C library's `_exit` ends it at once: it waits for no thread, and runs no destructor under one that still works.
 * It runs no listener of `exit` either, so the caller first writes what must be written.
 */
import { InvariantError } from '../../../base/assert.ts';
import { cFunction } from '../libc.ts';

/** How shells and container engines report an end by SIGKILL. */
const KILLED_EXIT_CODE = 137;

export function endProcess(code: number): never {
  cFunction('void _exit(int status)')(code);
  throw new InvariantError('_exit does not return');
}

/** For when threads hang on the disk. Unlike an exit, the signal needs no file to be loaded. */
export function killProcess(): never {
  process.kill(process.pid, 'SIGKILL');
  // The kernel drops that signal for process 1 of a container (pid_namespaces(7)).
  endProcess(KILLED_EXIT_CODE);
}
