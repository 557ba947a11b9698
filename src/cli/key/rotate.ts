/** `mq-raft key rotate`: writes the key file of each step, and goes on when every server has taken it. */
import { dirname, normalize } from 'node:path';
import { delay } from '../../io/pause.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import type { FileKey } from '../../protocol/security/key-file.ts';
import { refusal } from '../cert/cluster-authority.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { jsonLine } from '../output/json.ts';
import { type KeyFiles, type Rotation, STEPS } from '../production/key-files.ts';
import { ProductionDirectory } from '../production/production-directory.ts';
import { copyText, type Destinations } from './copy-lines.ts';
import { type KeyHolders, keyHolders, labelOf, requireAllGroups } from './key-holders.ts';
import { groupsToReseal, type Laggard, laggardsOf, laggardsText } from './laggards.ts';

const POLL_INTERVAL_MS = 1_000;

const STEP_TEXTS: Readonly<Record<Rotation['step'], string>> = {
  accept: 'every server accepts the new key too',
  use: "brokers and the archiver use the new key, and users' secrets are encrypted with it",
  drop: 'every server drops the old key',
};

export interface RotateOptions extends Destinations {
  readonly files: KeyFiles;
  /** Absent: the next one, unless a rotation is under way. */
  readonly generation: number | undefined;
  /** null: the operator copies the file. */
  readonly copyWith: readonly string[] | null;
  readonly archiver: 'awaited' | 'ignored';
  /** null: the run ends at the first step that is not done. */
  readonly waitMs: number | null;
  readonly isDryRun: boolean;
  readonly isAgreed: boolean;
}

export class KeyRotation {
  readonly #invocation: Invocation;
  readonly #options: RotateOptions;
  readonly #deadlineAtMs: number;

  constructor(invocation: Invocation, options: RotateOptions) {
    this.#invocation = invocation;
    this.#options = options;
    this.#deadlineAtMs = invocation.environment.clock.monotonicMs() + (options.waitMs ?? 0);
  }

  async run(): Promise<CliExit> {
    const { files, generation = files.inUse.generation + 1, isDryRun } = this.#options;
    const { clock } = this.#invocation.environment;
    const { inUse, rotation: begun } = files;
    if (!files.isShortOf(generation)) {
      if (!isDryRun) await this.#updateFolders();
      return this.#end('alreadySo', inUse, `the key is of generation ${inUse.generation} already`);
    }
    if (begun !== null) this.#signFor(begun);
    const holders = await keyHolders(this.#invocation, [inUse.fingerprint]);
    this.#requireWholeCluster(holders);
    if (begun === null) this.#requireReady(holders, inUse);
    const steps = STEPS.slice(STEPS.indexOf(begun?.step ?? 'accept'))
      .map(stepText)
      .join('\n');
    if (isDryRun) return this.#end('planned', inUse, `${steps}\ndry run: nothing was changed`);
    if (begun === null) await this.#confirm(steps);
    let rotation = begun ?? files.begin(generation, clock.wallMs());
    for (;;) {
      await this.#updateFolders();
      const laggards = await this.#untilDone(rotation);
      if (laggards.length > 0) return this.#pending(rotation, laggards);
      const following = files.advance(rotation, clock.wallMs());
      if (following === null) break;
      rotation = following;
    }
    const exit = this.#done(rotation);
    // The rotation that was resumed may have been one to an earlier generation.
    return files.isShortOf(this.#options.generation ?? 0) ? this.run() : exit;
  }

  async #updateFolders(): Promise<void> {
    const { path } = this.#options.files;
    const directory = new ProductionDirectory(dirname(path), this.#invocation.environment);
    if (directory.keyPath === normalize(path) && directory.exists) await directory.updateCopies();
  }

  /** Credentials that rest on the old key would end with it, before the last server has been asked. */
  #signFor({ step, next }: Rotation): void {
    const { credentials, environment } = this.#invocation;
    const isKeyed = credentials !== null && ('clusterKey' in credentials || 'token' in credentials);
    if (step === 'drop' && isKeyed) environment.signAs(next.operator);
  }

  #requireWholeCluster({ seen, nameServers }: KeyHolders): void {
    if (seen.groups.length === 0) requireAllGroups(seen);
    if (this.#invocation.nameServers.length === 0 && nameServers.length > 0)
      throw usageError('--endpoints reaches only one broker group', 'give --namesrv');
  }

  #requireReady({ seen, members, nameServers }: KeyHolders, { id }: FileKey): void {
    requireAllGroups(seen);
    const silent = nameServers.find(({ said }) => 'why' in said);
    if (silent !== undefined && 'why' in silent.said)
      throw refusal(
        `name server ${silent.address} does not say which keys it has: ${silent.said.why}`,
        'start it with this version, or take it off the list of name servers',
      );
    const joiner = members.find(({ isJoining }) => isJoining);
    if (joiner !== undefined)
      throw refusal(`${labelOf(joiner)} has not joined yet`, 'start it, or remove it');
    const other = members.find(({ said }) => 'uses' in said && said.uses.keys[0]?.id !== id);
    if (other !== undefined)
      throw refusal(
        `${labelOf(other)} does not use the key in ${this.#options.files.path}`,
        'see `mq-raft key show`. If a colleague has rotated the key, get their file',
      );
  }

  #confirm(steps: string): Promise<void> {
    return typedConfirmation(this.#invocation, {
      what: 'key rotate',
      word: 'rotate',
      risk: 'it ends all tokens',
      isAgreed: this.#options.isAgreed,
      details: () => `${steps}\nAll tokens end with the old key. Users keep their secrets.\n`,
    });
  }

  /** @returns who has not done the step when the time is over */
  async #untilDone(rotation: Rotation): Promise<readonly Laggard[]> {
    const { environment, note, signal } = this.#invocation;
    this.#signFor(rotation);
    note(stepText(rotation.step));
    let [isCopied, said] = [false, ''];
    for (;;) {
      let holders = await keyHolders(this.#invocation, [rotation.next.fingerprint]);
      if (await this.#reseal(holders, rotation))
        holders = await keyHolders(this.#invocation, [rotation.next.fingerprint]);
      const laggards = laggardsOf(holders, rotation, this.#options.archiver);
      if (laggards.length === 0) return laggards;
      if (!isCopied && laggards.some(({ needsFile }) => needsFile)) {
        isCopied = true;
        await this.#copy(holders);
      }
      if (environment.clock.monotonicMs() >= this.#deadlineAtMs) return laggards;
      const text = `waiting for ${laggardsText(laggards)}`;
      if (text !== said) note(text);
      said = text;
      await delay(environment.clock, POLL_INTERVAL_MS, signal);
    }
  }

  /** @returns whether it has asked any broker group */
  async #reseal(holders: KeyHolders, rotation: Rotation): Promise<boolean> {
    const { client, note, signal } = this.#invocation;
    const request = { kind: 'secretsReseal', keyId: rotation.next.id, retiredSealKey: '' } as const;
    const groups = groupsToReseal(holders, rotation);
    for (const group of groups) {
      try {
        await client().askGroup(group, request, { signal });
      } catch (error) {
        if (!(error instanceof BrokerError) || error.code === 'forbidden') throw error;
        note(`${group} has not encrypted its secrets again: ${error.message}`);
      }
    }
    return groups.length > 0;
  }

  async #copy(holders: KeyHolders): Promise<void> {
    const { environment, note, signal } = this.#invocation;
    const { copyWith, files } = this.#options;
    if (copyWith === null) {
      // Not a note, because a wrapped line could not be pasted.
      environment.stderr.write(`${copyText(files.path, holders, this.#options)}\n`);
      return;
    }
    const words = copyWith.map((word) => word.replaceAll('{file}', () => files.path));
    note(`running ${words.join(' ')}`);
    const problem = await environment.runCommand(words, signal);
    signal.throwIfAborted();
    if (problem === null) return;
    throw new CliError({
      exit: CLI_EXIT.pending,
      what: 'key rotate: the file was not copied everywhere, and the old key is still valid',
      why: `${words.join(' ')}: ${problem}`,
      todo: 'rerun the command to resume',
    });
  }

  #pending({ step, next }: Rotation, laggards: readonly Laggard[]): CliExit {
    const text = `not finished, and the old key is still valid. Waiting for ${laggardsText(laggards)}
Rerun the command to resume. Remove a server that will not come back.`;
    const waitingFor = laggards.map(({ name, why }) => ({ name, why }));
    this.#end('pending', next, text, { step, waitingFor });
    return CLI_EXIT.pending;
  }

  #done({ old, next }: Rotation): CliExit {
    const { environment, targetFlags } = this.#invocation;
    const retiredKeyFile = this.#options.files.retiredPathFor(next);
    const endedAt = new Date(environment.clock.wallMs()).toISOString();
    const command = (words: string) => `${environment.program} ${words}${targetFlags}`;
    const since =
      old.madeAtMs === undefined ? '' : ` after ${new Date(old.madeAtMs).toISOString()} and`;
    const text = `done: the cluster has key ${next.id} of generation ${next.generation}, and refuses key ${old.id} and its tokens

Backups and points of the archive from${since} before ${endedAt} need the old key.
Keep it secret as long as you keep them. After such a restore, run:
  ${command(`key reseal ${shellWord(retiredKeyFile)}`)}

The old key still opens the users' secrets in the old log and in those backups, until they are rotated or expire.
If it was stolen, give every user a new secret now (\`user rotate\`), and look for what the thief has added:
  ${command('user list')}
  ${command('audit list')}`;
    return this.#end('done', next, text, { retiredKeyId: old.id, retiredKeyFile, endedAt });
  }

  #end(state: string, { id, generation }: FileKey, text: string, more: object = {}): CliExit {
    const { output, print } = this.#invocation;
    const result = { kind: 'keyRotation', state, keyId: id, generation, ...more };
    print(output === 'json' ? jsonLine(result) : `${text}\n`);
    return CLI_EXIT.ok;
  }
}

function stepText(step: Rotation['step']): string {
  return `step ${STEPS.indexOf(step) + 1} of ${STEPS.length}: ${STEP_TEXTS[step]}`;
}
