/**
 * Runs a bundled program with the bytecode that V8 compiled in an earlier start (ADR-13).
 *
 * The cache file lies beside the bundle, so only those who can replace the program can replace its cache.
 */
import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** If this variable is 1, a program that found no usable cache writes one. */
export const WRITE_CACHE_VARIABLE = 'MQ_RAFT_WRITE_CODE_CACHE';
/** An event of the process, because the launcher and the bundle each have a copy of this module. */
const STARTED = Symbol.for('mq-raft.started');
const CRC_SIZE_BYTES = 4;
const WARM_UP_MS = 1_000;
const events: NodeJS.EventEmitter = process;

/** @param path an ASCII file holding one function expression, with `require` and `__dirname` as parameters */
export function runBundle(path: string): void {
  const cachePath = `${path}.${process.version}-${process.platform}-${process.arch}.cache`;
  const source = readFileSync(path);
  const sourceCrc = crc32(source, crc32(nodeBuild()));
  const cachedData = readCache(cachePath, sourceCrc);
  const script = new Script(source.toString('latin1'), { filename: path, cachedData });
  if (script.cachedDataRejected !== false && process.env[WRITE_CACHE_VARIABLE] === '1') {
    events.once(STARTED, () => writeCache(cachePath, sourceCrc, script.createCachedData()));
  }
  script.runInThisContext()(createRequire(path), dirname(path));
}

/** Caches the functions that have run so far. */
export function saveCodeCache(): void {
  events.emit(STARTED);
}

/** Servers use this, so that the cache also covers their first connections and election. */
export function saveCodeCacheSoon(): void {
  process.once('exit', (code) => {
    if (code === 0) saveCodeCache();
  });
  setTimeout(saveCodeCache, WARM_UP_MS).unref();
}

/** Bytecode refers to objects built into Node, which may differ between two builds of one version. */
function nodeBuild(): string {
  const sizeBytes = statSync(process.execPath, { throwIfNoEntry: false })?.size;
  return JSON.stringify([process.versions, sizeBytes]);
}

/** V8 compares only the length of the source and would run damaged bytecode, so one CRC covers both. */
function readCache(path: string, sourceCrc: number): Buffer | undefined {
  try {
    const file = readFileSync(path);
    const data = file.subarray(CRC_SIZE_BYTES);
    return data.length > 0 && file.readUInt32BE() === crc32(data, sourceCrc) ? data : undefined;
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return undefined;
  }
}

function writeCache(path: string, sourceCrc: number, data: Buffer): void {
  const crc = Buffer.alloc(CRC_SIZE_BYTES);
  crc.writeUInt32BE(crc32(data, sourceCrc));
  const temporary = `${path}.${process.pid}`;
  try {
    try {
      writeFileSync(temporary, Buffer.concat([crc, data]), { flag: 'wx', mode: 0o644 });
      renameSync(temporary, path);
    } finally {
      rmSync(temporary, { force: true });
    }
  } catch (error) {
    // A read-only or full installation works without a cache.
    if (!isSystemError(error)) throw error;
  }
}

function isSystemError(error: unknown): boolean {
  return error instanceof Error && 'syscall' in error;
}
