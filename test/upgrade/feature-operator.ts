/** What an operator does during an upgrade, by the command line. */
import { deepEqual, equal } from 'node:assert/strict';
import { join } from 'node:path';
import { FIRST_RELEASE, type Release } from '../compat/releases.ts';
import { type CommandEnd, CommandProcess, jsonLines } from '../interop/helpers/dev-process.ts';
import type { Owner } from '../interop/helpers/owner.ts';
import { type TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { THIS_BUILD } from './released-program.ts';

/** Some commands move 100 MiB. */
const COMMAND_TIMEOUT_MS = 90_000;

interface FeaturesLine {
  readonly level: number;
  readonly levelMax: number;
}

export class FeatureOperator {
  readonly #owner: Owner;
  readonly #cluster: TestCluster;
  readonly #cwd: string;
  readonly #program: string;

  /** @param binFolder whose command line it uses */
  constructor(owner: Owner, cluster: TestCluster, cwd: string, binFolder = THIS_BUILD) {
    this.#owner = owner;
    this.#cluster = cluster;
    this.#cwd = cwd;
    this.#program = join(binFolder, 'mq-raft.js');
  }

  /** For a command that may fail. */
  attempt(...words: readonly string[]): Promise<CommandEnd> {
    const endpoints = this.#cluster.nodes.map(({ raft }) => raft).join(',');
    const asked = [...words, '--endpoints', endpoints, '--timeout', '30s', '-o', 'json'];
    const launcher = [process.execPath, this.#program] as const;
    return new CommandProcess(this.#owner, this.#cwd, asked, launcher).end(COMMAND_TIMEOUT_MS);
  }

  async run(...words: readonly string[]): Promise<CommandEnd> {
    const end = await this.attempt(...words);
    equal(end.code, 0, `${words.join(' ')}: ${end.stderr}`);
    return end;
  }

  async lines<Line>(...words: readonly string[]): Promise<readonly Line[]> {
    return jsonLines<Line>((await this.run(...words)).stdout);
  }

  /** A new group of a release raises its level in its first moments, but only as long as it has no message. */
  async awaitLevelOf({ level }: Release): Promise<void> {
    if (level === FIRST_RELEASE.level) return;
    await waitFor(`feature level ${level}`, async () => {
      const [shown] = await this.lines<FeaturesLine>('cluster', 'features');
      return shown?.level === level || null;
    });
  }

  /** @param level in force @param levelMax that all nodes support */
  async shows(level: number, levelMax: number): Promise<void> {
    const [shown] = await this.lines<FeaturesLine>('cluster', 'features');
    deepEqual([shown?.level, shown?.levelMax], [level, levelMax]);
  }

  async finalize(level: number): Promise<void> {
    await this.run('cluster', 'features', '--finalize', String(level), '--yes');
  }

  /** From the level that is still in force to one that all nodes support. A version may have no new level. */
  async raise(from: number, to: number): Promise<void> {
    await this.shows(from, to);
    if (from === to) return;
    await this.finalize(to);
    await this.shows(to, to);
  }
}
