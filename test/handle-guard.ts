/**
 * Fails a test file if it, or a program of this project that it starts, drops a file handle without closing it.
 * Node 26 ends a process when it collects such a handle. Older versions only warn, and only if a collection runs.
 *
 * The runner loads this with `--import`. It passes itself on in NODE_OPTIONS, with the path of a report to which
 * every process adds its leaks, so it does not matter who reads their output or exit code.
 *
 * A handle that is still reachable when its process ends is no leak.
 */
import type { FileHandle } from 'node:fs/promises';

// An `import` of a built-in module loads all of its lazy parts, in every process and thread.
const fs = process.getBuiltinModule('node:fs');
const { fileURLToPath } = process.getBuiltinModule('node:url');

interface Opened {
  readonly path: string;
  readonly handle: WeakRef<FileHandle>;
}

const inheritedReport = new URL(import.meta.url).searchParams.get('report');
if (inheritedReport === null) guardTestProcess();
else if (isOurProgram()) watchHandles(inheritedReport);

function guardTestProcess(): void {
  if (!process.getBuiltinModule('node:worker_threads').isMainThread) return;
  const folder = process.getBuiltinModule('node:os').tmpdir();
  const report = `${folder}/mq-raft-leaks-${crypto.randomUUID()}`;
  const option = `--import=${import.meta.url}?${new URLSearchParams({ report })}`;
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} ${option}`.trim();
  watchHandles(report);
  process.on('exit', () => {
    if (!fs.existsSync(report)) return;
    fs.writeSync(2, fs.readFileSync(report));
    fs.rmSync(report);
    process.exitCode ||= 1;
  });
}

/** This build, an installed package of it, or a test's inline script. Not npm, and no released version. */
function isOurProgram(): boolean {
  if (process.execArgv.includes('-e')) return true;
  const [, script = ''] = process.argv;
  if (!fs.existsSync(script)) return false;
  const path = fs.realpathSync(script);
  const build = fileURLToPath(new URL('..', import.meta.url));
  return path.startsWith(build) || path.includes('/node_modules/mq-raft/');
}

function watchHandles(report: string): void {
  const unclosed = new Set<Opened>();
  const reportCollected = (): void => {
    for (const opened of unclosed) {
      if (opened.handle.deref() !== undefined) continue;
      unclosed.delete(opened);
      const who = process.argv[1] ?? 'an inline script';
      fs.appendFileSync(report, `Leaked file handle: ${opened.path} was dropped open by ${who}\n`);
    }
  };
  // For a process that is killed later.
  const registry = new FinalizationRegistry<null>(reportCollected);

  const { open } = fs.promises;
  fs.promises.open = async (path, ...rest) => {
    const handle = await open(path, ...rest);
    const opened = { path: String(path), handle: new WeakRef(handle) };
    unclosed.add(opened);
    registry.register(handle, null, opened);
    // @types/node 20 does not know that a handle is an emitter.
    (handle as unknown as NodeJS.EventEmitter).once('close', () => {
      unclosed.delete(opened);
      registry.unregister(opened);
    });
    return handle;
  };
  process.getBuiltinModule('node:module').syncBuiltinESMExports();

  process.on('exit', (code) => {
    // A fatal error has just unwound the owners of handles that were in good hands until then.
    if (code === 0 && unclosed.size > 0) collectGarbage();
    reportCollected();
  });
}

function collectGarbage(): void {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  setFlagsFromString('--expose-gc');
  process.getBuiltinModule('node:vm').runInNewContext('gc()');
  // A program may still write its code cache, which is tied to the flags.
  setFlagsFromString('--no-expose-gc');
}
