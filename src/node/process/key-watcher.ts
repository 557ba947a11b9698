/** The file of `access-key-file`. It is polled, so that the cluster key can be rotated without a restart. */

import { statSync } from 'node:fs';
import { FatalError } from '../../base/errors.ts';
import { SMALL_FILE_SIZE_BYTES_MAX, TextFileError } from '../../base/text-file.ts';
import type { Clock } from '../../io/clock.ts';
import { readText } from '../../io/node/read-text.ts';
import { PeriodicTask } from '../../io/periodic-task.ts';
import type { KeyFileReport } from '../../protocol/requests/security.ts';
import { KEY_REREAD_MS, parseKeyFile } from '../../protocol/security/key-file.ts';
import { KeyRing, type KeyRole, type SomeKeys } from '../../protocol/security/key-ring.ts';
import type { Logger } from './logger.ts';

interface Reading {
  readonly text: string;
  readonly keys: SomeKeys;
  readonly writtenAtMs: number;
}

/** @throws FatalError when the key cannot be used */
export function readKeyFile(path: string): Reading {
  const { text, writtenAtMs } = readFile(path);
  const file = parseKeyFile(text);
  if ('keys' in file) return { text, writtenAtMs, keys: file.keys };
  throw new FatalError('badConfiguration', `The cluster key in ${path} ${file.problem}`);
}

function readFile(path: string): Omit<Reading, 'keys'> {
  try {
    const text = readText(path, SMALL_FILE_SIZE_BYTES_MAX);
    return { text, writtenAtMs: Math.max(0, Math.floor(statSync(path).mtimeMs)) };
  } catch (error) {
    if (error instanceof TextFileError)
      throw new FatalError('badConfiguration', `The cluster key in ${path} ${error.message}`);
    if (!(error instanceof Error && 'code' in error)) throw error;
    const message = `Cannot read the cluster key: ${error.message}`;
    throw new FatalError('badConfiguration', message, { cause: error });
  }
}

export class KeyWatcher {
  readonly ring: KeyRing;
  readonly #path: string;
  readonly #logger: Pick<Logger, 'info' | 'error'>;
  readonly #rereads: PeriodicTask;
  #taken: Reading;
  /** Why the file's present text is not in use. */
  #problem: string | undefined;

  /** @throws FatalError when the key cannot be used */
  constructor(path: string, clock: Clock, logger: Pick<Logger, 'info' | 'error'>, role?: KeyRole) {
    this.#path = path;
    this.#logger = logger;
    this.#taken = readKeyFile(path);
    this.ring = new KeyRing(this.#taken.keys, role);
    this.#rereads = new PeriodicTask(clock, () => {
      this.#reread();
      return KEY_REREAD_MS;
    });
    this.#rereads.start(KEY_REREAD_MS);
  }

  report(): KeyFileReport {
    const keys = this.ring.all.map(({ id, generation = 1, madeAtMs }) => ({
      id,
      generation,
      ...(madeAtMs !== undefined && { madeAtMs }),
    }));
    const problem = this.#problem;
    return { keys, writtenAtMs: this.#taken.writtenAtMs, ...(problem && { problem }) };
  }

  close(): void {
    this.#rereads.stop();
  }

  #reread(): void {
    const why = this.#take();
    if (why !== undefined && why !== this.#problem)
      this.#logger.error(
        { event: 'access.keys_refused', why },
        'Cannot use the changed access-key-file: the previous keys stay in use until a restart',
      );
    this.#problem = why;
  }

  /** @returns why the file is refused */
  #take(): string | undefined {
    try {
      if (readFile(this.#path).text === this.#taken.text) return undefined;
      const next = readKeyFile(this.#path);
      if (!this.ring.replace(next.keys))
        return `${this.#path} lacks the key in use, ${this.ring.inUse.id}. Change keys with \`mq-raft key rotate\``;
      this.#taken = next;
      const keyIds = next.keys.map(({ id }) => id);
      this.#logger.info({ event: 'access.keys_changed', keyIds }, 'Reloaded access-key-file');
      return undefined;
    } catch (error) {
      if (!(error instanceof FatalError)) throw error;
      return error.message;
    }
  }
}
