/** Carries out a cluster file: looks at what runs, does the next step that can be done, and looks again. */

import { delay } from '../../../io/pause.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import { writeArchiver } from '../../production/archiver-machine.ts';
import { machineHostOf } from '../../production/machines.ts';
import { ADMINISTRATOR, type WrittenMachine } from '../../production/production-directory.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { ClusterFile } from './cluster-file.ts';
import { type Drift, driftOf } from './drift.ts';
import { type Folders, type Founding, NO_FOUNDING } from './folders.ts';
import { addStep, type Step } from './member-steps.ts';
import { commandOf, printEnd, printInstall, problemsError } from './output.ts';
import { type Survey, survey } from './survey.ts';

const POLL_INTERVAL_MS = 1_000;

export interface Undertaking {
  readonly invocation: Invocation;
  readonly access: ClusterAccess;
  readonly path: string;
  readonly file: ClusterFile;
  /** null if the cluster has no directory of `init --production`; `member add` then prints start lines. */
  readonly folders: Folders | null;
  readonly founding: Founding;
  readonly prunes: boolean;
  /** The step's arguments, with the operator's options. */
  readonly wordsOf: (step: Step) => readonly string[];
}

export class Applying {
  readonly #job: Undertaking;
  /** Each command runs once. If the difference stays, its effect is still on the way. */
  readonly #begun = new Set<string>();
  /** The nodes and name servers whose install line was printed. */
  readonly #announced = new Set<string>();
  #founding: Founding;

  constructor(job: Undertaking) {
    this.#job = job;
    this.#founding = job.founding;
  }

  /** @param waitMs null: the run ends when no step can run now */
  async run(first: Survey, waitMs: number | null): Promise<number> {
    const { access, file, invocation, path, prunes } = this.#job;
    const { clock } = invocation.environment;
    const deadlineAtMs = clock.monotonicMs() + (waitMs ?? 0);
    let said = '';
    for (let seen = first; ; seen = await access.with(survey)) {
      const drift = driftOf(file, seen, this.#founding.groups, prunes);
      if (drift.problems.length > 0) throw problemsError(path, CLI_EXIT.conflict, drift.problems);
      const exit = await this.#advance(drift);
      if (exit === CLI_EXIT.ok) continue;
      if (exit !== null) return exit;
      const waits = waitsOf(drift, seen);
      if (waits.length === 0) access.putContext(drift.nameServers.map(({ address }) => address));
      if (waits.length === 0 || clock.monotonicMs() >= deadlineAtMs) {
        printEnd(invocation, file.cluster, waits);
        return waits.length === 0 || waitMs === null ? CLI_EXIT.ok : CLI_EXIT.pending;
      }
      const text = `waits for ${waits.join('; ')}`;
      if (text !== said) invocation.note(text);
      said = text;
      await delay(clock, POLL_INTERVAL_MS, invocation.signal);
    }
  }

  /** @returns the exit code of the command that was run; null if nothing can run */
  async #advance(drift: Drift): Promise<number | null> {
    const { access, folders, wordsOf } = this.#job;
    if (this.#founding.groups.length > 0 && drift.absent.length === 0 && folders !== null) {
      const exit = this.#founding.isNew ? await this.#addAdministrator() : CLI_EXIT.ok;
      if (exit !== CLI_EXIT.ok) return exit;
      [this.#founding, folders.founding] = [NO_FOUNDING, NO_FOUNDING];
    }
    const exit = await this.#announce(drift);
    if (exit !== null) return exit;
    const step = drift.steps.find(
      (each) => each.awaits === null && !this.#begun.has(commandOf(each)),
    );
    if (step === undefined) return null;
    this.#begun.add(commandOf(step));
    this.#job.invocation.note(`runs ${commandOf(step)}`);
    return access.run(wordsOf(step));
  }

  async #addAdministrator(): Promise<number> {
    const { access } = this.#job;
    const users = await access.with(({ client, signal }) => client().users({ signal }));
    if (users.some(({ user }) => user === ADMINISTRATOR)) return CLI_EXIT.ok;
    return access.run(['user', 'add', ADMINISTRATOR, '--super']);
  }

  /** Adds the new nodes, and prints the lines of all machines that can be installed now. */
  async #announce(drift: Drift): Promise<number | null> {
    const { access, folders, invocation, wordsOf } = this.#job;
    const isNews = (name: string): boolean =>
      !this.#announced.has(name) && !!this.#announced.add(name);
    const adding = drift.steps.filter(({ adds, awaits }) => adds !== undefined && awaits === null);
    const joining = drift.joining.map(({ group, node }) => addStep(group, node, null));
    const machines: WrittenMachine[] = [];
    let exit: number | null = null;
    for (const step of [...adding, ...joining]) {
      if (step.adds === undefined || !isNews(step.adds.raftAddress)) continue;
      const waiting = joining.includes(step) ? folders?.waiting(step.adds) : null;
      if (!waiting && folders === null) exit = await access.run(wordsOf(step));
      else if (!waiting) exit = await access.run([...wordsOf(step), '-o', 'json'], () => {});
      if (exit !== null && exit !== CLI_EXIT.ok) break;
      machines.push(...[waiting ?? folders?.waiting(step.adds) ?? []].flat());
    }
    const groups = drift.absent.filter(
      ({ name }) => this.#founding.groups.includes(name) && isNews(name),
    );
    const alone = drift.newNameServers
      .filter(isNews)
      .filter((address) => machines.every(({ host }) => host !== machineHostOf(address)));
    const all = drift.nameServers.map(({ address }) => address);
    if (folders !== null)
      machines.unshift(...folders.write(groups, this.#founding.isNew, all, alone));
    const newArchiver = folders?.archiverToInstall(drift);
    if (folders !== null && newArchiver && isNews('the archiver'))
      machines.push(
        writeArchiver(folders.directory, invocation.environment.files, {
          ...newArchiver,
          nameServers: all,
        }),
      );
    printInstall(invocation, machines);
    return exit;
  }
}

function waitsOf(drift: Drift, { silent }: Survey): readonly string[] {
  const groups = drift.absent.map(({ name }) => {
    const error = silent.get(name);
    // The message of a timeout counts attempts, so it would be new every time.
    const isLasting = error !== undefined && 'code' in error && error.code !== 'timeout';
    return `broker group ${name} to serve${isLasting ? ` (${error.message})` : ''}`;
  });
  const nodeIds = drift.joining.map(({ node }) => node.nodeId).join(', ');
  const first = [
    ...groups,
    ...(nodeIds === '' ? [] : [`${nodeIds} to join`]),
    ...drift.newNameServers.map((address) => `name server ${address}`),
    ...(drift.newArchiver ? [`the archiver on ${drift.newArchiver.host}`] : []),
  ];
  const [step] = drift.steps;
  return first.length > 0 || step === undefined
    ? first
    : [step.awaits ?? `the effect of ${commandOf(step)}`];
}
