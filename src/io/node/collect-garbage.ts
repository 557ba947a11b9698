/** A full collection of the calling thread's heap that returns the freed pages to the system. */

/** Unlike gc(), it needs no flag and also shrinks the young generation. The session opens no port. */
export function collectGarbage(onDone?: () => void): void {
  // Node's permission model forbids inspector sessions.
  if (Object.hasOwn(process, 'permission')) {
    onDone?.();
    return;
  }
  const session = new (process.getBuiltinModule('node:inspector').Session)();
  session.connect();
  session.post('HeapProfiler.collectGarbage', (error) => {
    if (error !== null) process.emitWarning(error);
    // V8 is still using the session during this callback.
    setImmediate(() => {
      session.disconnect();
      onDone?.();
    });
  });
}
