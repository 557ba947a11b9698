/**
 * What a run must undo, written down before it is done. After a crash, the next run against the same addresses finds it.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { CliError } from '../invocation/cli-error.ts';
import { parsedJson } from '../invocation/dev-record.ts';
import type { CliEnvironment } from '../invocation/environment.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';

const OWNER_ONLY = 0o600;
const KEY_LENGTH = 16;

export interface Leftovers {
  /** Commands that end a fault. */
  readonly restores: readonly (readonly string[])[];
  /** Each but a bundle topic has a consumer group of the same name. */
  readonly topics: readonly string[];
}

export class Journal {
  readonly #environment: CliEnvironment;
  readonly #path: string;
  #left: Leftovers = { restores: [], topics: [] };

  /** @throws CliError if another run is under way */
  constructor(environment: CliEnvironment, addresses: readonly string[]) {
    const key = createHash('sha256').update(addresses.toSorted().join()).digest('hex');
    this.#environment = environment;
    this.#path = join(environment.configDirectory, 'prove', `${key.slice(0, KEY_LENGTH)}.json`);
    const text = environment.files.read(this.#path);
    if (text === null) return;
    const { pid, restores, topics } = Object(parsedJson(text));
    if (!isTexts(topics) || !Array.isArray(restores) || !restores.every(isTexts))
      throw refusal(`${this.#path} is damaged`, 'restore the machines yourself, and delete it');
    if (typeof pid === 'number' && environment.processes.runs(pid, 'prove'))
      throw refusal(`process ${pid} is testing this cluster already`, 'wait until it ends');
    this.#left = { restores, topics };
  }

  get left(): Leftovers {
    return this.#left;
  }

  note(change: Partial<Leftovers>): void {
    const { files, processes } = this.#environment;
    const left = { ...this.#left, ...change };
    files.write(this.#path, `${JSON.stringify({ pid: processes.ownId, ...left })}\n`, OWNER_ONLY);
    this.#left = left;
  }
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string');
}

export function refusal(why: string, todo: string): CliError {
  return new CliError({ exit: CLI_EXIT.refused, what: 'prove: refused', why, todo });
}
