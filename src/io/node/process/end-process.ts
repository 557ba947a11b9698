/**
 * Ends this process at once with an exit code, from any thread.
 *
 * `process.exit` waits for every worker thread, so one that hangs in a system call keeps the process alive; and in a
 * worker it ends only the worker. Node's one documented alternative is a WASI program that exits: with `returnOnExit:
 * false` that calls the C library's exit. If WASI is missing, the process kills itself, and only the exit code is lost.
 *
 * That exit frees Node's globals while other threads run. A thread that is loading its modules may then cause SIGSEGV,
 * which also loses only the exit code.
 *
 * Even that exit may hang, because it waits for Node's thread pool, where a call may hang on the same disk. The
 * watchdog (process-watchdog.ts) is notified beforehand, and then sends SIGKILL.
 */
import { createRequire } from 'node:module';
import type { WASI } from 'node:wasi';
import { loadLibc } from '../libc.ts';

const EXIT_CODE_MAX = 255;
/** How shells and container engines report an end by SIGKILL. */
const KILLED_EXIT_CODE = 137;

/** A global that Node's types lack. */
interface WasmGlobals {
  readonly WebAssembly: {
    readonly Module: new (bytes: Uint8Array) => object;
    readonly Instance: new (module: object, imports: object) => object;
  };
}

/**
 * (module
 *   (import "wasi_snapshot_preview1" "proc_exit" (func (param i32)))
 *   (memory (export "memory") 1)
 *   (func (export "_start") i32.const CODE  call 0))
 */
function programThatExits(code: number): Uint8Array {
  const text = (word: string): readonly number[] => [word.length, ...Buffer.from(word)];
  const section = (id: number, ...body: readonly number[]): readonly number[] => {
    return [id, body.length, ...body];
  };
  // A signed number of 7 bits per byte: two bytes hold every exit code.
  const leb = [(code & 0x7f) | 0x80, code >> 7];
  return new Uint8Array([
    0x00,
    0x61,
    0x73,
    0x6d,
    0x01,
    0x00,
    0x00,
    0x00,
    ...section(1, 2, 0x60, 1, 0x7f, 0, 0x60, 0, 0),
    ...section(2, 1, ...text('wasi_snapshot_preview1'), ...text('proc_exit'), 0, 0),
    ...section(3, 1, 1),
    ...section(5, 1, 0, 1),
    ...section(7, 2, ...text('memory'), 2, 0, ...text('_start'), 0, 1),
    ...section(10, 1, 4 + leb.length + 1, 0, 0x41, ...leb, 0x10, 0, 0x0b),
  ]);
}

export function endProcess(code: number): never {
  try {
    exitThroughWasi(code);
  } finally {
    // Whatever failed, the process must still end.
    killProcess();
  }
}

/** Kills the process when threads hang on the disk. A normal exit would wait for some of them and make others dump core. */
export function killProcess(): never {
  process.kill(process.pid, 'SIGKILL');
  // The kernel drops that signal for process 1 of a container (pid_namespaces(7)). `_exit` has the same effect.
  try {
    loadLibc().func('void _exit(int status)')(KILLED_EXIT_CODE);
  } finally {
    // Reached if koffi is missing. This exit waits for Node's thread pool.
    exitThroughWasi(KILLED_EXIT_CODE);
  }
  throw new Error('The process outlived SIGKILL');
}

function exitThroughWasi(code: number): void {
  if (!Number.isInteger(code) || code < 0 || code > EXIT_CODE_MAX) {
    throw new RangeError(`${code} is no exit code`);
  }
  // Loaded only now: the module announces that it is experimental.
  const wasi: { WASI: typeof WASI } = createRequire(import.meta.url)('node:wasi');
  const program = new wasi.WASI({ version: 'preview1', returnOnExit: false });
  const { Module, Instance } = (globalThis as unknown as WasmGlobals).WebAssembly;
  const module = new Module(programThatExits(code));
  program.start(new Instance(module, program.getImportObject()));
}
